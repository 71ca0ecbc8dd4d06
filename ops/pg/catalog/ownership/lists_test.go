package ownership

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/testkit"
)

var (
	namesOfHistories = listNamesOfHistories()
	namesOfSchemas   = []string{
		AuthSchema, StorageSchema, realtimeSchema, ExtensionsSchema, VaultSchema, QueueSchema, CronSchema, RecordSchema,
		LogSchema, "graphql", "graphql_public", "pgsodium", "supabase_functions", "neon_auth",
		"pgboss", "graphile_worker",
	}
)

// listNamesOfHistories omits common words, such as "migrations".
func listNamesOfHistories() []string {
	names := []string{supabaseHistorySchema, toolhistory.Prisma8CandidateSchema}
	for _, tool := range toolhistory.Tools {
		if toolhistory.IsRecordByName("public", tool.Table, toolhistory.TableName{}) {
			names = append(names, tool.Table)
		}
	}
	return names
}

// hasOwnList reports whether a line names a history table, or two schemas that are not the application's.
func hasOwnList(line string) bool {
	isText := strings.Contains(line, "Hint:") || strings.HasPrefix(strings.TrimSpace(line), "//")
	if isText || !strings.ContainsAny(line, "\"'`") {
		return false
	}

	items := strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune("\"'`{},()|", r) })
	isNamed := func(name string) bool { return slices.Contains(items, name) }
	return slices.ContainsFunc(namesOfHistories, isNamed) || len(ops.Filter(namesOfSchemas, isNamed)) > 1
}

func TestListsAreRecognizedInGoAndSQL(t *testing.T) {
	for line, want := range map[string]bool{
		`names := []string{"_prisma_migrations"}`:         true,
		`relname <> ALL ('{schema_migrations,versions}')`: true,
		`nspname NOT IN ('auth', 'storage')`:              true,
		`nspname !~ '^(auth|realtime)$'`:                  true,
		`Hint: "Write, for example, schema_migrations."`:  false,
		`(nspname, relname) = ('auth', 'users')`:          false,
	} {
		if got := hasOwnList(line); got != want {
			t.Errorf("hasOwnList(%s) = %t", line, got)
		}
	}
}

func TestNoOtherPackageListsHistoriesOrSchemasOfProviders(t *testing.T) {
	// The state database has a history of its own, and the others create what tools and providers would create.
	skippedFolders := []string{"ownership", "toolhistory", "storage", "testkit", "testdata", "node_modules"}
	root := os.DirFS("../../../..")

	checkFile := func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		isSkipped := slices.Contains(skippedFolders, entry.Name()) || strings.HasSuffix(name, "test")
		if entry.IsDir() && isSkipped {
			return fs.SkipDir
		}
		isSource := path.Ext(name) == ".go" || path.Ext(name) == ".sql"
		if !isSource || strings.HasSuffix(name, "_test.go") {
			return nil
		}

		source, err := fs.ReadFile(root, name)
		for i, line := range strings.Split(string(source), "\n") {
			if hasOwnList(line) {
				t.Errorf("%s:%d has its own list: ask ops/pg/catalog/ownership or ops/pg/toolhistory", name, i+1)
			}
		}
		return err
	}

	for _, folder := range []string{"bot", "cmd", "commands", "ops"} {
		testkit.FailOnError(t, fs.WalkDir(root, folder, checkFile))
	}
}
