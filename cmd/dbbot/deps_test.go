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

func TestFoldersWithinGroupImportOneWay(t *testing.T) {
	t.Parallel()
	importsByFolder := map[string][]string{}
	for from, imports := range listOwnImports(t) {
		for _, to := range imports {
			if layerOf(from) == "ops" && folderOf(from) != folderOf(to) {
				importsByFolder[folderOf(from)] = append(importsByFolder[folderOf(from)], folderOf(to))
			}
		}
	}
	if !slices.Contains(importsByFolder["ops/migrations/review"], "ops/migrations/planner") {
		t.Fatalf("imports = %q, want those of ops/migrations/review among them", importsByFolder)
	}

	for from := range importsByFolder {
		for _, dependency := range listDependencies(importsByFolder, from) {
			if slices.Contains(importsByFolder[dependency], from) {
				t.Errorf("%s imports %s, which depends on it", dependency, from)
			}
		}
	}
}

// Tables can test a decision only if it needs no server.
func TestDecisionsDependOnNoConnection(t *testing.T) {
	t.Parallel()
	importsByPackage := listOwnImports(t)
	connections := []string{"ops/pg/connect", "ops/platform/rest", "ops/status/redis", "ops/status/endpoint"}

	for _, from := range []string{
		"ops/status/alarm", "ops/status/problem", "ops/status/trend", "ops/pg/sqltree", "ops/pg/toolhistory",
	} {
		for _, to := range listDependencies(importsByPackage, from) {
			if slices.Contains(connections, to) {
				t.Errorf("%s depends on %s: let its caller read the facts", from, to)
			}
		}
	}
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

func TestPostgresDoesNotDependOnItsChecks(t *testing.T) {
	t.Parallel()
	if slices.Contains(listDependencies(listOwnImports(t), "ops/status/postgres"), "ops/status/postgres/checks") {
		t.Error("ops/status/postgres depends on ops/status/postgres/checks, which builds on it")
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
	"commands/savedrows",
	"commands/backups", "commands/restores",
	"commands/migrations/wording", "commands/migrations/proposal", "commands/migrations/render",
	"commands/migrations/recovery", "commands/migrations",
	"commands/rows", "commands/releases",
	"commands/problems",
	"commands/incidents", "commands/causes/errorfacts", "commands/causes", "commands/limits", "commands/weekly",
	"commands/losses", "commands/queries", "commands/overview", "commands",
}

// sharedCommandPackages are the packages of commands that are no subject.
var sharedCommandPackages = commandPackages[:3]

// opsGroups are the folders of ops from the bottom up. Each may import those before it.
var opsGroups = []string{
	leafPackage,
	"ops",
	"ops/text",
	"ops/rules",
	"ops/pg",
	"ops/platform",
	"ops/rows",
	"ops/status",
	"ops/state",
	"ops/migrations",
	"ops/backup",
	testkitPackage,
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
	switch {
	case isWithinCommands && slices.Index(commandPackages, to) >= slices.Index(commandPackages, from):
		return "the packages of commands import only those before them in commandPackages"
	case layerOf(to) == "ops" && !slices.Contains(opsGroups, groupOf(to)):
		return "each package of ops belongs to a group in opsGroups"
	case layerOf(from) == "ops" && slices.Index(opsGroups, groupOf(to)) > slices.Index(opsGroups, groupOf(from)):
		return "the groups of ops import only those before them in opsGroups"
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
	case strings.Contains(path, "/go-redis/") && from != "ops/status/redis" && from != "ops/state/coordination":
		return "only ops/status/redis and ops/state/coordination know the Redis client, which is slow to compile"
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

// groupOf returns the first two folders of a package: ops/pg/connect belongs to ops/pg.
func groupOf(path string) string {
	parts := strings.Split(path, "/")
	return strings.Join(parts[:min(2, len(parts))], "/")
}

// folderOf returns the first three folders of a package: ops/pg/catalog/ownership belongs to ops/pg/catalog.
func folderOf(path string) string {
	parts := strings.Split(path, "/")
	return strings.Join(parts[:min(3, len(parts))], "/")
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
		{"commands", "ops/status/postgres", false, false},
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
		{"ops/rules/policy", "commands", false, true},
		{"ops/rules/policy", "ops", false, false},
		{"ops/status/postgres", "ops/state/coordination", false, true},
		{"ops/state/coordination", "ops/status/redis", false, false},
		{"ops/state/storage", "ops/pg/connect", false, false},
		{"ops/pg/connect", "ops/status/postgres", false, true},
		{"ops/status/redis", "ops/state/coordination", false, true},
		{"ops/migrations/runner", "ops/migrations/review/rehearse", false, false},
		{"ops/rows/saved", "ops/migrations/reverse", false, true},
		{"ops/migrations/review/rehearse", "ops/backup/restore", false, true},
		{"ops/backup", "ops/migrations/planner", false, false},
		{"ops/status/postgres", "ops/migrations/apply", false, true},
		{"ops/state/storage", "ops/rules/approval", false, false},
		{"ops/rules/approval", "ops/state/job", false, true},
		{"ops/text/hostvar", "ops/rules/policy", false, true},
		{"ops/unlisted", "ops/text/shell", false, true},
		{"ops/backup", "ops/unlisted", false, true},
		{"ops/testkit/clustertest", "ops/pg/privateserver", false, false},
		{"ops/status/postgres", "ops/testkit/clustertest", false, true},
		{"ops/migrations/planner", "ops/testkit/clustertest", true, false},
		{"ops", "ops/rules/policy", false, true},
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
