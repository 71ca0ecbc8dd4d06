package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
)

// updateReaders are the packages that may inspect the syntax tree of an UPDATE, each with its reason. To learn which
// tables or columns a statement changes, ask ops/pg/effects instead.
var updateReaders = map[string]string{
	"ops/pg/effects": "says what statements do",
	"ops/pg/script":  "classifies statements, and finds secrets in their values",
	"ops/pg/sqltree": "returns conditions and assigned values",

	"commands/migrations":                 "parses the values that somebody gives for an Undo",
	"commands/rows":                       "chooses the verb for one statement",
	"ops/migrations/apply":                "builds the query that finds locked rows",
	"ops/status/postgres/explain":         "rewrites a statement for its plan",
	"ops/rows/query":                      "refuses every write",
	"ops/migrations/review/compare":       "finds the privileges that live statements need",
	"ops/migrations/review/lint":          "builds queries from conditions and assigned values",
	"ops/migrations/review/lint/locking":  "predicts locks from conditions",
	"ops/migrations/review/lint/safersql": "rewrites a statement in batches",
	"ops/migrations/review/rehearse":      "rewrites statements to probe rows",
	"ops/rows/fix":                        "rewrites a statement to save its rows",
	"ops/rows/fromcopy":                   "parses the values that somebody gives for a restore",
}

func TestOnlyListedPackagesInspectUpdates(t *testing.T) {
	t.Parallel()
	isFound := map[string]bool{}
	for file := range importsOfAll(t) {
		source, err := os.ReadFile(filepath.Join(programtest.Root, file))
		testkit.FailOnError(t, err)
		if strings.HasSuffix(file, "_test.go") || !strings.Contains(string(source), "UpdateStmt") {
			continue
		}

		folder := filepath.ToSlash(filepath.Dir(file))
		isFound[folder] = true
		if updateReaders[folder] == "" {
			t.Errorf("%s inspects UpdateStmt: ask ops/pg/effects what a statement changes", file)
		}
	}

	for _, folder := range slices.Sorted(maps.Keys(updateReaders)) {
		if !isFound[folder] {
			t.Errorf("%s no longer inspects UpdateStmt: remove it from updateReaders", folder)
		}
	}
}
