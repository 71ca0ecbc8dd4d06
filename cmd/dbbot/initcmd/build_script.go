package initcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// buildMigration is a command with which the application's build changes the database.
type buildMigration struct {
	file    string
	script  string // the script or setting with which the build starts
	command string
}

func (s *setupRun) warnAboutMigratingBuilds(context.Context) error {
	found := s.buildMigrations
	if len(found) == 0 {
		found = findBuildMigrations(".", listLocalPackages())
	}
	for _, m := range found {
		fmt.Fprintf(s.process.Stderr, "\nWarning: “%s” in %s runs %s. This bypasses every approval.\n"+
			"Remove that command from the build. dbbot runs the migrations after a lead has approved them.\n",
			m.script, ops.PrintableName(m.file), m.command)
	}
	return nil
}

// findBuildMigrations reads what Vercel runs for each package: the installation, and then the first of buildCommand in vercel.json,
// the script vercel-build and the script build (https://vercel.com/docs/builds/configure-a-build).
func findBuildMigrations(root string, packages []string) (found []buildMigration) {
	for _, dir := range packages {
		var manifest struct{ Scripts packageScripts }
		var settings struct{ BuildCommand string }
		manifestFile, settingsFile := filepath.Join(dir, "package.json"), filepath.Join(dir, "vercel.json")
		readJSONFile(filepath.Join(root, manifestFile), &manifest)
		readJSONFile(filepath.Join(root, settingsFile), &settings)

		add := func(file, script, command string) {
			if command != "" {
				found = append(found, buildMigration{file, script, command})
			}
		}
		scripts, visited := manifest.Scripts, map[string]bool{}
		add(manifestFile, "postinstall", scripts.searchScript("postinstall", visited))
		switch {
		case settings.BuildCommand != "":
			add(settingsFile, "buildCommand", scripts.searchLine(settings.BuildCommand, visited))
		case scripts["vercel-build"] != "":
			add(manifestFile, "vercel-build", scripts.searchScript("vercel-build", visited))
		default:
			add(manifestFile, "build", scripts.searchScript("build", visited))
		}
	}
	return found
}

const maxJSONFileBytes = 1 << 20

// readJSONFile leaves out what it cannot read, because init works without the application's files.
func readJSONFile(path string, value any) {
	file, err := os.Open(path)
	if err != nil {
		return
	}
	defer file.Close()
	_ = json.NewDecoder(io.LimitReader(file, maxJSONFileBytes)).Decode(value)
}

// packageScripts are the command lines of a package.json, by name.
type packageScripts map[string]string

// searchScript returns the first migration command of a script, including those that npm runs before and after it.
func (ps packageScripts) searchScript(name string, visited map[string]bool) string {
	if ps[name] == "" || visited[name] {
		return ""
	}
	visited[name] = true
	return ps.searchLine(ps["pre"+name]+";"+ps[name]+";"+ps["post"+name], visited)
}

// scriptRunnerPattern matches a program that runs other scripts. Its group has the arguments.
var scriptRunnerPattern = lazyregexp.New(`\b(?:npm|pnpm|yarn|bun|turbo|run-s|run-p|npm-run-all)\s([^&|;]*)`)

// searchLine also searches the scripts that the line runs.
func (ps packageScripts) searchLine(line string, visited map[string]bool) string {
	command := vercel.FindMigrationCommand(line)
	for _, match := range scriptRunnerPattern.FindAllStringSubmatch(line, -1) {
		for name := range strings.FieldsSeq(match[1]) {
			command = cmp.Or(command, ps.searchScript(name, visited))
		}
	}
	return command
}
