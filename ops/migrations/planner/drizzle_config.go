package planner

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// DrizzleConfig has what dbbot needs of a drizzle.config file. The file is a program, so that dbbot reads only plain strings in it.
type DrizzleConfig struct {
	Path            string // empty if there is no such file
	Table           string // the history table, if it is not the usual one, with its schema
	HasSchemaFilter bool   // without it, drizzle-kit push 1.0 drops all schemas that schema.ts does not have
}

var (
	drizzleMigrationSettings = lazyregexp.New(`(?s)\bmigrations["']?\s*:\s*\{(.*?)\}`)
	drizzleTableSetting      = lazyregexp.New(`\btable["']?\s*:\s*["'` + "`" + `]([^"'` + "`" + `]+)`)
	drizzleSchemaSetting     = lazyregexp.New(`\bschema["']?\s*:\s*["'` + "`" + `]([^"'` + "`" + `]+)`)
	drizzleSchemaFilter      = lazyregexp.New(`(?m)^[^/\n]*\bschemaFilter["']?\s*:`)
)

// FindDrizzleConfig looks for the file in the folder of the migrations and in the folders above it.
func FindDrizzleConfig(migrationsDir string) (DrizzleConfig, error) {
	return ReadDrizzleConfig(migrationsDir, os.ReadFile)
}

// ListDrizzleConfigPaths returns the places of the file, the nearest first.
func ListDrizzleConfigPaths(migrationsDir string) (paths []string) {
	const maxLevels = 4
	dir := migrationsDir
	for range maxLevels {
		for _, extension := range []string{"ts", "js", "mts", "mjs", "json"} {
			paths = append(paths, filepath.Join(dir, "drizzle.config."+extension))
		}
		dir = filepath.Dir(dir)
	}
	return paths
}

// ReadDrizzleConfig is FindDrizzleConfig for files of any origin.
func ReadDrizzleConfig(migrationsDir string, readFile func(path string) ([]byte, error)) (DrizzleConfig, error) {
	for _, path := range ListDrizzleConfigPaths(migrationsDir) {
		text, err := readFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return DrizzleConfig{}, err
		}

		config := DrizzleConfig{Path: path}
		config.readSettings(text)
		return config, nil
	}
	return DrizzleConfig{}, nil
}

func (d *DrizzleConfig) readSettings(text []byte) {
	d.HasSchemaFilter = drizzleSchemaFilter.Match(text)
	settings := drizzleMigrationSettings.FindSubmatch(text)
	if settings == nil {
		return
	}
	table, schema := drizzleDefinition.HistoryTable.Name, drizzleDefinition.HistoryTable.Schema
	if match := drizzleTableSetting.FindSubmatch(settings[1]); match != nil {
		table = string(match[1])
	}
	if match := drizzleSchemaSetting.FindSubmatch(settings[1]); match != nil {
		schema = string(match[1])
	}
	if (HistoryTable{Schema: schema, Name: table}) != drizzleDefinition.HistoryTable {
		d.Table = schema + "." + table
	}
}
