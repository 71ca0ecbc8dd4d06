package lint

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// squawkCounterparts maps the rules of squawk 2.74 to the rules here.
// A rule that is in neither of these lists is new in squawk.
var squawkCounterparts = map[string][]string{
	"require-concurrent-index-creation": {"index-blocks-writes"}, "require-concurrent-index-deletion": {"drop-index-blocks"}, "require-concurrent-reindex": {"reindex-blocks"},
	"disallowed-unique-constraint": {"unique-blocks"}, "constraint-missing-not-valid": {"check-scans", "foreign-key-scans", "unique-blocks"},
	"adding-foreign-key-constraint": {"foreign-key-scans", "reference-locks"}, "adding-not-nullable-field": {"set-not-null-scans"}, "adding-required-field": {"not-null-without-default"},
	"adding-field-with-default": {"column-rewrites"}, "adding-serial-primary-key-field": {"column-rewrites", "unique-blocks"}, "changing-column-type": {"type-rewrites"},
	"ban-drop-column": {"drop-column"}, "ban-drop-table": {"drop-table"}, "ban-drop-database": {"drop-everything"}, "ban-drop-schema": {"drop-everything"}, "ban-drop-not-null": {"drop-not-null"},
	"ban-truncate-cascade": {"truncate"}, "renaming-column": {"rename-column"}, "renaming-table": {"rename"}, "require-concurrent-partition-detach": {"detach-closes-parent"},
	"prefer-repack": {"rewritten-in-place"}, "ban-alter-domain-with-add-constraint": {"domain-constraint"}, "transaction-nesting": {"own-transaction"},
	"ban-concurrent-index-creation-in-transaction": {"cannot-run"},
	"syntax-error": {"not-understood", "cannot-run"}, "require-concurrent-refresh-matview": {"refresh-closes-view"},

	"ban-drop-function": {"function-dropped"},
	"ban-drop-view":     {"drop-table"},
	"ban-drop-default":  {"default-changed", "required-column"},
	"renaming-object":   {"rename", "rename-column"},
	"ban-set-schema":    {"rename"},
}

// squawkOnlyRules are the rules of squawk without a counterpart.
var squawkOnlyRules = map[string]string{
	"prefer-robust-stmts": "IF NOT EXISTS is not wanted: a file runs once, whole or not at all", "require-lock-timeout": "dbbot sets it", "require-statement-timeout": "dbbot sets it", "require-timeout-settings": "dbbot sets them",
	"prefer-bigint-over-int": "/db status shows sequences near their end", "prefer-bigint-over-smallint": "/db status shows sequences near their end",
	"identifier-too-long": "a matter of taste", "ban-char-field": "a matter of taste", "prefer-timestamp-tz": "a matter of taste",
	"prefer-identity": "a matter of taste; the width of keys is told", "prefer-text-field": "a longer varchar has been free since 9.2", "ban-uncommitted-transaction": "the splitting of the file tells it", "require-enum-value-ordering": "a matter of taste",
	"ban-duplicate-column-assignments":  "PostgreSQL refuses it, and so does a rehearsal",
	"ban-create-domain-with-constraint": "a new domain has no rows to check", "require-table-schema": "the search path of the database is followed",

	"ban-drop-constraint": "a rehearsal reports the live statements that need the constraint",
	"ban-drop-type":       "PostgreSQL refuses it while a column has the type, and the rule cascade reports CASCADE",
	"ban-alter-identity":  "only some changes do harm, which the rules about sequences and a rehearsal report",
}

// differenceReasons explains the findings that only one of the tools has, by tool and rule.
var differenceReasons = map[string]string{
	"only dbbot: check-scans":                           "a CHECK of a new column or of a new type reads the table too, as measured",
	"only dbbot: column-rewrites":                       "a domain with a CHECK goes through every row",
	"only dbbot: drop-everything":                       "squawk has no rule for DROP OWNED",
	"only dbbot: not-null-without-default":              "DEFAULT NULL is none",
	"only dbbot: not-understood":                        "syntax of PostgreSQL 18, newer than the parser here: treated as risky",
	"only dbbot: own-transaction":                       "squawk takes a file for one without a transaction around it, unless told otherwise; dbbot makes one itself",
	"only dbbot: reference-locks":                       "a new table that refers to another locks that one, as measured",
	"only dbbot: refresh-closes-view":                   "squawk has the rule, switched off",
	"only dbbot: rewritten-in-place":                    "squawk has the rule, switched off",
	"only dbbot: truncate":                              "squawk speaks of CASCADE only",
	"only squawk: adding-field-with-default":            "a stable default rewrites no row, or the table is empty",
	"only squawk: adding-foreign-key-constraint":        "the table is empty",
	"only squawk: adding-not-nullable-field":            "the column is NOT NULL already, a CHECK proves it, or the table is empty",
	"only squawk: adding-required-field":                "bigserial has a default; or the table is empty or new",
	"only squawk: ban-alter-domain-with-add-constraint": "NOT VALID reads nothing",
	"only squawk: ban-drop-column":                      "the table is new, or the column does not exist",
	"only squawk: ban-drop-not-null":                    "NULL is allowed, the table is new, or it is a domain",
	"only squawk: ban-drop-table":                       "the table is new, or does not exist",
	"only squawk: changing-column-type":                 "the bytes stay as they are, as measured, or the table is empty",
	"only squawk: constraint-missing-not-valid":         "the table is empty or new",
	"only squawk: disallowed-unique-constraint":         "the table is empty or new",
	"only squawk: renaming-column":                      "the table is new, or the file removes the column",
	"only squawk: renaming-table":                       "the table is new, or another one gets its name",
	"only squawk: require-concurrent-index-creation":    "the table is empty or new, or the index is there",
	"only squawk: require-concurrent-index-deletion":    "the table is new",
	"only squawk: require-concurrent-reindex":           "the table is empty",
	"only squawk: syntax-error":                         "squawk does not know GRANT and REVOKE of roles",

	"only dbbot: cannot-run":         "squawk accepts the commands of psql",
	"only dbbot: default-changed":    "squawk reports only a dropped default",
	"only dbbot: required-column":    "a column also becomes required by NOT NULL, or without its identity",
	"only dbbot: unique-blocks":      "an exclusion constraint builds an index too",
	"only squawk: ban-drop-default":  "the column gets another default or may be NULL, or the table is new",
	"only squawk: ban-drop-function": "the function is new, is created again, or does not exist",
	"only squawk: ban-drop-view":     "a view has no rows, and a rehearsal reports the live statements that use it",
	"only squawk: renaming-object":   "the object is an index or a constraint, or is new",
}

// TestDifferencesFromSquawkOnExamplesAreExplained compares the rules with those of squawk on all examples. It runs only if squawk is installed (npm install
// squawk-cli@2.74.0) and on the PATH, or if the environment variable SQUAWK names it.
func TestDifferencesFromSquawkOnExamplesAreExplained(t *testing.T) {
	program, err := exec.LookPath(os.Getenv("SQUAWK"))
	if err != nil {
		program, err = exec.LookPath("squawk")
	}
	if err != nil {
		t.Skip("squawk is not installed")
	}
	files, names := writeExampleFiles(t)
	theirs := runSquawk(t, program, names)
	var b strings.Builder
	needed := map[string]bool{}
	for i, sql := range files {
		ours := findingRules(checkFiles(sampleFacts(), sql))
		for _, line := range listDifferences(t, ours, theirs[names[i]]) {
			fmt.Fprintf(&b, "%s\n    %s\n    (%s)\n", line, strings.Join(strings.Fields(sql), " "), differenceReasons[line])
			needed[line] = true
			if differenceReasons[line] == "" {
				t.Errorf("%s: got no reason for %s, want one", line, sql)
			}
		}
	}
	for line := range differenceReasons {
		if !needed[line] {
			t.Errorf("got a reason for %s, want none without a difference", line)
		}
	}
	assertGolden(t, "squawk.golden", b.String())
}

func writeExampleFiles(t *testing.T) (files, names []string) {
	dir := t.TempDir()
	for _, e := range examples {
		for _, sql := range slices.Concat(e.reported, e.accepted) {
			if strings.Contains(sql, "---") || slices.Contains(files, sql) {
				continue
			}
			name := filepath.Join(dir, fmt.Sprintf("%04d.sql", len(files)))
			if err := os.WriteFile(name, []byte(sql+";\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			files, names = append(files, sql), append(names, name)
		}
	}
	return files, names
}

// runSquawk returns the names of squawk's rules that have findings, by file.
func runSquawk(t *testing.T, program string, names []string) map[string][]string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), program, append([]string{"--pg-version=15.0", "--reporter=json"}, names...)...).Output()
	if len(out) == 0 {
		t.Fatal(err) // it ends with 1 where it found something
	}
	var all []struct {
		File string
		Rule string `json:"rule_name"`
	}
	if err := json.Unmarshal(out, &all); err != nil {
		t.Fatal(err)
	}
	byFile := map[string][]string{}
	for _, f := range all {
		byFile[f.File] = append(byFile[f.File], f.Rule)
	}
	return byFile
}

func findingRules(all []Finding) []string {
	var names []string
	for _, f := range all {
		names = append(names, f.Rule)
	}
	return names
}

func listDifferences(t *testing.T, ours, theirs []string) []string {
	t.Helper()
	both := func(mine []string) bool {
		return slices.ContainsFunc(mine, func(m string) bool { return slices.Contains(ours, m) })
	}
	var lines []string
	met := []string{}
	for _, r := range theirs {
		mine, known := squawkCounterparts[r]
		if _, other := squawkOnlyRules[r]; !known && !other {
			t.Errorf("squawk's rule %s is in no list, want it in one", r)
		}
		if known && !both(mine) {
			lines = append(lines, "only squawk: "+r)
		}
		met = append(met, mine...)
	}
	for _, m := range ours {
		if hasSquawkCounterpart(m) && !slices.Contains(met, m) {
			lines = append(lines, "only dbbot: "+m)
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

// shared reports whether squawk has a rule for the same problem.

func hasSquawkCounterpart(rule string) bool {
	for _, mine := range squawkCounterparts {
		if slices.Contains(mine, rule) {
			return true
		}
	}
	return false
}
