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
func FindDrizzleConfig(migrationsDir string) (c DrizzleConfig, err error) {
	const maxLevels = 4
	dir := migrationsDir
	for range maxLevels {
		for _, extension := range []string{"ts", "js", "mts", "mjs", "json"} {
			c.Path = filepath.Join(dir, "drizzle.config."+extension)
			text, err := os.ReadFile(c.Path)
			if err == nil {
				c.readSettings(text)
				return c, nil
			}
			if !errors.Is(err, fs.ErrNotExist) {
				return DrizzleConfig{}, err
			}
		}
		dir = filepath.Dir(dir)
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
