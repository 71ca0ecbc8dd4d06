package main

import (
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
)

// The direction of imports is cmd → bot → commands → ops. These tests parse the sources: Go would answer a test that runs
// `go list` from its test cache, and miss a new import.

// layers are our packages from the bottom up. A package may only import packages of its own layer and of lower ones.
var layers = map[string]int{"ops": 1, "commands": 2, "bot": 3, "cmd": 4}

func TestImportsGoDownwards(t *testing.T) {
	t.Parallel()
	for file, imports := range importsOfAll(t) {
		from := filepath.ToSlash(filepath.Dir(file))
		for _, path := range imports {
			if ours, own := strings.CutPrefix(path, "github.com/dbbot/dbbot/"); own {
				if fault := inside(from, ours, strings.HasSuffix(file, "_test.go")); fault != "" {
					t.Errorf("%s imports %s: %s", file, path, fault)
				}
			} else if fault := outside(from, path); fault != "" {
				t.Errorf("%s imports %s: %s", file, path, fault)
			}
		}
	}
}

// subjects are the packages of commands from the bottom up. Each may import those before it. Package commands itself lists all commands.
var subjects = []string{
	"commands/answer", "commands/command", "commands/parse", "commands/databases", "commands/requests", "commands/backups", "commands/migrations",
	"commands/releases", "commands/incidents", "commands/overview", "commands",
}

// engines are pure. All packages under ops may import them.
var engines = []string{"ops/policy", "ops/approval", "ops/audit", "ops/trend", "ops/alarm", "ops/sqltree"}

// ways are the connections of adapters, which all adapters may import: connect opens connections to PostgreSQL, scratchdb creates
// temporary databases there, pgtools runs PostgreSQL's own programs, redis parses addresses and limits connections, amazon signs
// requests with dbbot's login, and rest calls web APIs. tablerows uses the connections of migrations. migrate opens no connection: it knows the history tables and locks of the
// migration tools, which backups and the status of a database need, too.
var ways = []string{"ops/postgres/connect", "ops/postgres/scratchdb", "ops/pgtools", "ops/redis", "ops/amazon", "ops/platform/rest", "ops/migrate", "ops/tablerows"}

// leaf has no dependency on dbbot. Every package may import it.
const leaf = "ops/lazyregexp"

// testkit has the test doubles of ops. Except for the demo, no released program uses it.
const testkit = "ops/testkit"

// inside checks an import of one of our own packages.
func inside(from, to string, test bool) string {
	test = test || strings.HasPrefix(from, "cmd/") && strings.HasSuffix(from, "test")
	switch {
	case from == "bot/workspace":
		return "the local workspace imports nothing of ours, so that it cannot share our mistakes"
	case to == leaf:
		return ""
	case from == "ops":
		return "ops imports nothing of ours"
	case to == "bot/workspace" && !test && !strings.HasPrefix(from, "cmd/"):
		return "only commands of cmd and tests may stand on the local workspace"
	case family(from) == testkit && top(to) == "ops":
		return ""
	case family(to) == testkit && !test && (top(from) != "cmd" || strings.HasSuffix(to, "test")):
		return "test doubles stay in tests, and the emulated services in the demo"
	case strings.HasSuffix(to, "test") && !test:
		return "test code stays in tests"
	case layers[top(to)] > layers[top(from)]:
		return "imports go down: cmd, bot, commands, ops"
	case top(from) == "commands" && top(to) == "commands" && slices.Index(subjects, to) >= slices.Index(subjects, from) && !test:
		return "the packages of commands import only those that stand before them in subjects"
	case slices.Contains(engines, family(from)) && to != "ops" && family(from) != family(to) && !test:
		return "an engine is pure: it imports ops alone"
	case top(from) == "ops" && to != "ops" && family(from) != family(to) && !slices.Contains(engines, to) && !slices.Contains(ways, to) && !test:
		return "adapters under ops do not import one another"
	}
	return ""
}

// outside checks an import of another module's package.
func outside(from, path string) string {
	switch {
	case strings.HasPrefix(path, "github.com/slack-go/") && from != "bot/slack" && from != "bot/blockkit":
		return "only bot/slack and bot/blockkit know slack-go"
	case strings.HasPrefix(path, "github.com/jackc/") && top(from) != "ops" && top(from) != "cmd":
		return "only ops knows the database driver"
	}
	return ""
}

func top(path string) string { first, _, _ := strings.Cut(path, "/"); return first }

// family returns the adapter to which a package belongs: ops/postgres/privateserver belongs to ops/postgres.
func family(path string) string {
	parts := strings.Split(path, "/")
	return strings.Join(parts[:min(2, len(parts))], "/")
}

func importsOfAll(t *testing.T) map[string][]string {
	t.Helper()
	found := map[string][]string{}
	err := filepath.WalkDir(programtest.Root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, _ := filepath.Rel(programtest.Root, path)
		switch {
		case entry.IsDir() && (entry.Name() == "testdata" || entry.Name() == "node_modules" || strings.HasPrefix(name, ".") && name != "."):
			return filepath.SkipDir
		case !strings.HasSuffix(path, ".go"):
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		found[name] = []string{}
		for _, spec := range file.Imports {
			unquoted, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				return err
			}
			found[name] = append(found[name], unquoted)
		}
		return nil
	})
	if err != nil || len(found) < 20 {
		t.Fatalf("read %d files, %v", len(found), err)
	}
	return found
}

func TestTheRulesOfDirectionCatchWhatTheyShould(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		from, to string
		test     bool
		refused  bool
	}{
		{"commands", "ops/postgres", false, false},
		{"commands", "bot", false, true},
		{"commands", "commands/overview", false, false},
		{"commands/migrations", "commands/backups", false, false},
		{"commands/backups", "commands/migrations", false, true},
		{"commands/unlisted", "commands/answer", false, true},
		{"ops/policy", "ops", false, false},
		{"ops/policy", "commands", false, true},
		{"ops/postgres", "ops/coordination", false, true},
		{"ops/coordination", "ops/redis", false, false},
		{"ops/statedb", "ops/postgres/connect", false, false},
		{"ops/statedb", "ops/postgres", false, true},
		{"ops/redis", "ops/coordination", false, true},
		{"ops/postgres", "ops/migrate", false, false},
		{"ops/postgres", "ops/migrate/apply", false, true},
		{"ops/statedb", "ops/approval", false, false},
		{"ops/statedb", "ops/job", false, true},
		{"ops/approval", "ops/policy", false, true},
		{"ops/testkit/clustertest", "ops/postgres/privateserver", false, false},
		{"ops/postgres", "ops/testkit/clustertest", false, true},
		{"ops/migrate", "ops/testkit/clustertest", true, false},
		{"ops", "ops/policy", false, true},
		{"bot/workspace", "ops", true, true},
		{"bot/slack", "bot/workspace", false, true},
		{"bot/slack", "bot/workspace", true, false},
		{"cmd/dbbot", "bot/workspace", false, false},
	} {
		if fault := inside(tt.from, tt.to, tt.test); (fault != "") != tt.refused {
			t.Errorf("%s → %s (test: %v): got %q, want refused %v", tt.from, tt.to, tt.test, fault, tt.refused)
		}
	}
}

func TestVisibleTopLevelStaysAsDesigned(t *testing.T) {
	t.Parallel()
	want := []string{"README.md", "bot", "cmd", "commands", "go.mod", "go.sum", "manifest.yml", "ops", "dist"} // .package/build creates dist, and git ignores it
	found, err := filepath.Glob(filepath.Join(programtest.Root, "[^.]*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range found {
		if !slices.Contains(want, filepath.Base(path)) {
			t.Errorf("%s is new at the top level; the design's map has no place for it", filepath.Base(path))
		}
	}
}
