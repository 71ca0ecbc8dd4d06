package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
)

// The direction of imports is cmd → bot → commands → ops. These tests parse the sources: Go would answer a test that
// runs `go list` from its test cache, and miss a new import.

// layers are our packages from the bottom up. A package may only import packages of its own layer and of lower ones.
var layers = map[string]int{"ops": 1, "commands": 2, "bot": 3, "cmd": 4}

func TestAllImportsFollowLayerRules(t *testing.T) {
	t.Parallel()
	for file, imports := range importsOfAll(t) {
		from := filepath.ToSlash(filepath.Dir(file))
		for _, path := range imports {
			violation := checkExternalImport(from, path)
			if to, isInternal := strings.CutPrefix(path, "github.com/dbbot/dbbot/"); isInternal {
				violation = checkInternalImport(from, to, strings.HasSuffix(file, "_test.go"))
			}
			if violation != "" {
				t.Errorf("%s imports %s: %s", file, path, violation)
			}
		}
	}
}

// listOwnImports returns the imports of each of our packages among ours, without those of tests.
func listOwnImports(t *testing.T) map[string][]string {
	t.Helper()
	importsByPackage := map[string][]string{}
	for file, imports := range importsOfAll(t) {
		from := filepath.ToSlash(filepath.Dir(file))
		for _, path := range imports {
			to, isInternal := strings.CutPrefix(path, "github.com/dbbot/dbbot/")
			if isInternal && !strings.HasSuffix(file, "_test.go") {
				importsByPackage[from] = append(importsByPackage[from], to)
			}
		}
	}
	return importsByPackage
}

func TestFoldersOfOpsImportOneWay(t *testing.T) {
	t.Parallel()
	importsByFolder := map[string][]string{}
	for from, imports := range listOwnImports(t) {
		for _, to := range imports {
			if layerOf(from) == "ops" && folderOf(from) != folderOf(to) {
				importsByFolder[folderOf(from)] = append(importsByFolder[folderOf(from)], folderOf(to))
			}
		}
	}
	if !slices.Contains(importsByFolder["ops/review"], "ops/migrate") {
		t.Fatalf("imports = %q, want those of ops/review among them", importsByFolder)
	}

	for from := range importsByFolder {
		for _, dependency := range listDependencies(importsByFolder, from) {
			if slices.Contains(importsByFolder[dependency], from) {
				t.Errorf("%s imports %s, which depends on it", dependency, from)
			}
		}
	}
}

// folderOf is groupOf, except for the rules of ownership. They import no adapter, and all adapters need them.
func folderOf(path string) string {
	if path == "ops/catalog/ownership" {
		return path
	}
	return groupOf(path)
}

func TestConfigDependsOnNoClientOfSlackProvidersOrStores(t *testing.T) {
	t.Parallel()
	clients := []string{
		"ops/backup/store", "ops/platform/neon", "ops/platform/rds", "ops/platform/sentry", "ops/platform/supabase",
		"ops/platform/vercel",
	}

	for _, to := range listDependencies(listOwnImports(t), "cmd/dbbot/config") {
		if layerOf(to) == "bot" || slices.Contains(clients, to) {
			t.Errorf("config depends on %s, but only reads and validates: create clients in cmd/dbbot/services", to)
		}
	}
}

func TestBlockKitDependsOnlyOnTypesOfMessages(t *testing.T) {
	t.Parallel()
	want := []string{"bot/blockkit", "bot/chat", "commands/answer", "ops", "ops/lazyregexp"}

	got := listDependencies(listOwnImports(t), "bot/blockkit")
	slices.Sort(got)

	if !slices.Equal(got, want) {
		t.Errorf("dependencies = %q, want %q", got, want)
	}
}

// Package checks judges what ops/postgres has read.
func TestPostgresDoesNotDependOnItsChecks(t *testing.T) {
	t.Parallel()
	if slices.Contains(listDependencies(listOwnImports(t), "ops/postgres"), "ops/postgres/checks") {
		t.Error("ops/postgres depends on ops/postgres/checks, which builds on it")
	}
}

// listDependencies returns a package, and all packages that it imports directly or indirectly.
func listDependencies(importsByPackage map[string][]string, from string) []string {
	found := []string{from}
	for i := 0; i < len(found); i++ {
		for _, to := range importsByPackage[found[i]] {
			if !slices.Contains(found, to) {
				found = append(found, to)
			}
		}
	}
	return found
}

// commandPackages are the packages of commands from the bottom up. Each may import those before it. Package commands
// itself lists all commands.
var commandPackages = []string{
	"commands/answer", "commands/command", "commands/parse", "commands/databases", "commands/requests",
	"commands/backups", "commands/restores", "commands/migrations", "commands/rows", "commands/releases",
	"commands/problems",
	"commands/incidents", "commands/causes/errorfacts", "commands/causes", "commands/limits", "commands/weekly",
	"commands/losses", "commands/queries", "commands/overview", "commands",
}

// sharedCommandPackages are the packages of commands that are no subject.
var sharedCommandPackages = commandPackages[:3]

// purePackages contact no other system. All packages under ops may import them.
var purePackages = []string{
	"ops/policy", "ops/approval", "ops/audit", "ops/trend", "ops/problem", "ops/alarm", "ops/sql/sqltree",
	"ops/hostvar", "ops/markdown", "ops/secrets", "ops/shell", "ops/task", "ops/toolhistory",
}

// sharedAdapters are the adapters that all other adapters may import.
var sharedAdapters = []string{
	"ops/sql/script",             // parses SQL, and opens no connection
	"ops/sql/effects",            // says what statements do, and opens no connection
	"ops/postgres/sideeffects",   // checks SQL over the connection of its caller
	"ops/postgres/connect",       // opens connections to PostgreSQL
	"ops/postgres/scratchdb",     // creates temporary databases
	"ops/postgres/scratchserver", // chooses and starts the server for them
	"ops/catalog",                // has the model of a schema and its queries, and opens no connection
	"ops/catalog/ownership",      // defines the application's objects, and opens no connection
	"ops/pgtools",                // runs PostgreSQL's own programs
	"ops/redis",                  // parses addresses and limits connections
	"ops/amazon",                 // signs requests with dbbot's login
	"ops/platform/rest",          // calls web APIs
	"ops/migrate",                // knows the history tables and locks of migration tools, and opens no connection
	"ops/migrate/history",        // reads a migration history over the connection of its caller
	"ops/archive",                // reads pg_dump's archives, and loads them over the connection of its caller
	"ops/loss",                   // decides about lost data, and opens no connection
}

// foldersBelow has the folders of ops on which a folder builds. It may import all their packages.
var foldersBelow = map[string][]string{
	"ops/alarm":    {"ops/problem"},
	"ops/reverse":  {"ops/tablerows"},
	"ops/review":   {"ops/migrate", "ops/reverse"},
	"ops/release":  {"ops/migrate", "ops/review"},
	"ops/migrator": {"ops/migrate", "ops/reverse", "ops/review", "ops/tablerows"},
}

const (
	leafPackage      = "ops/lazyregexp" // has no dependency on dbbot, so that other packages may import it
	testkitPackage   = "ops/testkit"    // the test doubles of ops; except for the demo, no released program uses them
	workspacePackage = "bot/workspace"  // the local Slack workspace
)

// checkInternalImport returns the rule that an import of one of our own packages violates, or "".
func checkInternalImport(from, to string, isTest bool) string {
	fromLayer, toLayer := layerOf(from), layerOf(to)
	fromGroup, toGroup := groupOf(from), groupOf(to)
	isTestHelper := (fromLayer == "cmd" || fromLayer == "commands") && strings.HasSuffix(from, "test")
	isTest = isTest || isTestHelper

	switch {
	case fromGroup == workspacePackage && toGroup == workspacePackage:
		return ""
	case fromGroup == workspacePackage:
		return "the local workspace imports nothing else of ours, so that it cannot share our mistakes"
	case to == leafPackage:
		return ""
	case from == "ops":
		return "ops imports nothing of ours"
	case toGroup == workspacePackage && !isTest && fromLayer != "cmd":
		return "only cmd and tests may import the local workspace"
	case from == "commands/commandtest" && toLayer == "commands" && !slices.Contains(sharedCommandPackages, to):
		return "commandtest imports no subject, so that the tests of one subject do not compile the others"
	case fromGroup == testkitPackage && toLayer == "ops":
		return ""
	case toGroup == testkitPackage && !isTest && (fromLayer != "cmd" || strings.HasSuffix(to, "test")):
		return "test doubles stay in tests, and the emulated services in the demo"
	case strings.HasSuffix(to, "test") && !isTest:
		return "test code stays in tests"
	case layers[toLayer] > layers[fromLayer]:
		return "imports go down: cmd, bot, commands, ops"
	case isTest:
		return ""
	}
	return checkImportWithinLayer(from, to)
}

// checkImportWithinLayer returns the rule within commands or ops that an import violates, or "". Tests are exempt.
func checkImportWithinLayer(from, to string) string {
	isWithinCommands := layerOf(from) == "commands" && layerOf(to) == "commands"
	isOtherGroup := to != "ops" && groupOf(from) != groupOf(to)
	isShared := slices.Contains(purePackages, to) || slices.Contains(sharedAdapters, to)
	switch {
	case isWithinCommands && slices.Index(commandPackages, to) >= slices.Index(commandPackages, from):
		return "the packages of commands import only those before them in commandPackages"
	case slices.Contains(foldersBelow[groupOf(from)], groupOf(to)):
		return ""
	case slices.Contains(purePackages, groupOf(from)) && isOtherGroup:
		return "a pure package imports only ops"
	case layerOf(from) == "ops" && isOtherGroup && !isShared:
		return "adapters under ops do not import one another"
	}
	return ""
}

// checkExternalImport returns the rule that an import of another module's package violates, or "".
func checkExternalImport(from, path string) string {
	switch {
	case strings.HasPrefix(path, "github.com/slack-go/") && from != "bot/slack" && from != "bot/blockkit":
		return "only bot/slack and bot/blockkit know slack-go"
	case strings.HasPrefix(path, "github.com/jackc/") && layerOf(from) != "ops" && layerOf(from) != "cmd":
		return "only ops knows the database driver"
	case strings.Contains(path, "/go-redis/") && from != "ops/redis" && from != "ops/coordination":
		return "only ops/redis and ops/coordination know the Redis client, which is slow to compile"
	case strings.Contains(path, "/toxiproxy/") && from == "ops/testkit/clustertest":
		return "most test programs link clustertest, so toxiproxy stays in proxytest"
	}
	return ""
}

// layerOf returns the top-level folder of a package.
func layerOf(path string) string {
	layer, _, _ := strings.Cut(path, "/")
	return layer
}

// groupOf returns the first two folders of a package: ops/postgres/privateserver belongs to ops/postgres.
func groupOf(path string) string {
	parts := strings.Split(path, "/")
	return strings.Join(parts[:min(2, len(parts))], "/")
}

// importsOfAll returns the import paths of each Go file in the repository.
func importsOfAll(t *testing.T) map[string][]string {
	t.Helper()
	found := map[string][]string{}
	err := filepath.WalkDir(programtest.Root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, _ := filepath.Rel(programtest.Root, path)
		isHidden := strings.HasPrefix(name, ".") && name != "."
		switch {
		case entry.IsDir() && (entry.Name() == "testdata" || entry.Name() == "node_modules" || isHidden):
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
		t.Fatalf("read %d files, error = %v; want at least 20 files", len(found), err)
	}
	return found
}

func TestImportRulesRefuseOnlyForbiddenImports(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		from, to    string
		isTest      bool
		wantRefused bool
	}{
		{"commands", "ops/postgres", false, false},
		{"commands", "bot", false, true},
		{"commands", "commands/overview", false, false},
		{"commands/migrations", "commands/backups", false, false},
		{"commands/backups", "commands/migrations", false, true},
		{"commands/unlisted", "commands/answer", false, true},
		{"commands/commandtest", "commands/parse", false, false},
		{"commands/commandtest", "commands/backups", false, true},
		{"commands/commandtest", "commands", false, true},
		{"commands/wiredtest", "commands", false, false},
		{"commands/commandtest", "bot", false, true},
		{"commands/backups", "commands/commandtest", false, true},
		{"ops/policy", "ops", false, false},
		{"ops/policy", "commands", false, true},
		{"ops/postgres", "ops/coordination", false, true},
		{"ops/coordination", "ops/redis", false, false},
		{"ops/statedb", "ops/postgres/connect", false, false},
		{"ops/statedb", "ops/postgres", false, true},
		{"ops/redis", "ops/coordination", false, true},
		{"ops/migrator", "ops/review/rehearse", false, false},
		{"ops/migrate/apply", "ops/review/lint", false, true},
		{"ops/migrate/apply", "ops/reverse", false, true},
		{"ops/reverse", "ops/review/rehearse", false, true},
		{"ops/tablerows", "ops/reverse", false, true},
		{"ops/review/rehearse", "ops/backup/restore", false, true},
		{"ops/backup", "ops/migrate", false, false},
		{"ops/postgres", "ops/migrate/apply", false, true},
		{"ops/statedb", "ops/approval", false, false},
		{"ops/statedb", "ops/job", false, true},
		{"ops/approval", "ops/policy", false, true},
		{"ops/testkit/clustertest", "ops/postgres/privateserver", false, false},
		{"ops/postgres", "ops/testkit/clustertest", false, true},
		{"ops/migrate", "ops/testkit/clustertest", true, false},
		{"ops", "ops/policy", false, true},
		{"bot/workspace", "ops", true, true},
		{"bot/workspace", "ops/lazyregexp", false, true},
		{"bot/workspace", "bot/workspace/validator", false, false},
		{"bot/workspace/validator", "ops", true, true},
		{"bot/workspace/validator", "ops/lazyregexp", false, true},
		{"bot/workspace/validator", "bot/blockkit", false, true},
		{"bot/blockkit", "bot/workspace/validator", false, true},
		{"bot/slack", "bot/workspace", false, true},
		{"bot/slack", "bot/workspace", true, false},
		{"cmd/dbbot", "bot/workspace", false, false},
	} {
		violation := checkInternalImport(tt.from, tt.to, tt.isTest)
		if (violation != "") != tt.wantRefused {
			t.Errorf("%s → %s (test: %v): got %q, want refused %v", tt.from, tt.to, tt.isTest, violation, tt.wantRefused)
		}
	}
}

func TestNoSubjectHasTheToolsOfAnother(t *testing.T) {
	t.Parallel()
	for name := range importsOfAll(t) {
		isSubject := strings.HasPrefix(filepath.ToSlash(filepath.Dir(name)), "commands/")
		if !isSubject || strings.HasSuffix(name, "_test.go") {
			continue
		}

		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(programtest.Root, name), nil, 0)
		testkit.FailOnError(t, err)
		for _, subject := range listForeignToolFields(file) {
			t.Errorf("%s has a field with %s.Tools: declare an interface with the methods that it uses", name, subject)
		}
	}
}

// listForeignToolFields returns the other packages whose Tools are in the type of a field.
func listForeignToolFields(file *ast.File) (subjects []string) {
	for node := range ast.Preorder(file) {
		structure, isStruct := node.(*ast.StructType)
		if !isStruct {
			continue
		}

		for part := range ast.Preorder(structure) {
			if name, isQualified := part.(*ast.SelectorExpr); isQualified && name.Sel.Name == "Tools" {
				subjects = append(subjects, fmt.Sprint(name.X))
			}
		}
	}
	return subjects
}
