package lint

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// factsWithCount answers each count of the files with the same number.
func factsWithCount(count int64, files ...string) schema.Facts {
	facts := sampleFacts()
	facts.CountedRows = map[string]int64{}
	var steps []ParsedStep
	for _, sql := range files {
		steps = append(steps, parseStep(sql))
	}
	for _, query := range ListFactQueries(steps, facts).RowCounts {
		facts.CountedRows[query] = count
	}
	return facts
}

func TestDroppedColumnSaysHowManyValuesAreLost(t *testing.T) {
	for _, tt := range []struct {
		sql       string
		count     int64
		want      string
		losesData bool
	}{
		{"ALTER TABLE small DROP note", 99, "Deletes 99 values of small.note.", true},
		{"ALTER TABLE small DROP note", 0, "It has no values now.", false},
		{"ALTER TABLE small DROP note", CountTimedOut, "The column note of small is dropped.", true},
		{"ALTER TABLE big DROP note", 2_400_000, "Deletes the values of big.note in about 2.4 million rows.", true},
		{"ALTER TABLE big DROP note", 0, "The column note of big is dropped.", true}, // an estimate proves nothing
		{"ALTER TABLE small RENAME note TO old; ALTER TABLE small RENAME total TO note; ALTER TABLE small DROP note", 0, "is dropped.", true},
		{"TRUNCATE small; ALTER TABLE small DROP note", 99, "The column note of small is dropped.", false},
		{"SELECT move_values(); ALTER TABLE small DROP note", 0, "is dropped.", true},
	} {
		findings := findingsOfRule("drop-column", checkFiles(factsWithCount(tt.count, tt.sql), tt.sql))
		if len(findings) != 1 || !strings.Contains(formatFindings(findings), tt.want) || findings[0].LosesData != tt.losesData {
			t.Errorf("%s with %d values: got\n%s\nwant %q and lost data: %t", tt.sql, tt.count, formatFindings(findings), tt.want, tt.losesData)
		}
	}
}

func TestDroppedColumnBesideSimilarNewOneSuggestsRename(t *testing.T) {
	for sql, want := range map[string]string{
		"ALTER TABLE small DROP note, ADD remark varchar(20)":                                      "remark",
		`ALTER TABLE small ADD "giftNote" varchar(50), ADD x varchar; ALTER TABLE small DROP note`: "giftNote",
		"ALTER TABLE small DROP note, ADD a varchar, ADD b varchar":                                "",
		"ALTER TABLE small DROP note, ADD remark int":                                              "",
		"ALTER TABLE small DROP note; ALTER TABLE big ADD remark varchar":                          "",
		"ALTER TABLE small ADD x varchar; UPDATE small SET x = note; ALTER TABLE small DROP note":  "",
	} {
		got := ""
		if rename := findingsOfRule("drop-column", checkFiles(sampleFacts(), sql))[0].Rename; rename != nil {
			got = rename.NewName
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func TestOldRowsAreCountedAfterInsert(t *testing.T) {
	files := []string{"INSERT INTO small (id) VALUES (9)", "CREATE UNIQUE INDEX ON small (total)"}
	for count, want := range map[int64]string{2: "2 rows of small conflict", 0: "dbbot could not count the conflicting rows"} {
		findings := findingsOfRule("rows-in-the-way", checkFiles(factsWithCount(count, files...), files...))
		if got := formatFindings(findings); !strings.Contains(got, want) {
			t.Errorf("%d duplicates: got %q, want %q", count, got, want)
		}
	}
}

func TestTemporaryNamesOfTypesAreNotReported(t *testing.T) {
	const swap = `CREATE TYPE r_new AS ENUM ('a'); ALTER TYPE r RENAME TO r_old; ALTER TYPE r_new RENAME TO r; DROP TYPE r_old`
	if got := formatFindings(checkFiles(schema.Facts{}, swap)); strings.Contains(got, "r_old") || strings.Contains(got, "renamed") {
		t.Errorf("got\n%s\nwant nothing about the temporary names", got)
	}
	if got := findingsOfRule("rename", checkFiles(schema.Facts{}, "ALTER TYPE r RENAME TO r_old; DROP TYPE r_old")); len(got) != 1 {
		t.Errorf("got %+v, want that r is gone", got)
	}
}

func TestExecuteOfConstantIsCheckedLikeItsStatement(t *testing.T) {
	for body, want := range map[string]string{
		`EXECUTE 'CREATE TYPE weather AS ENUM (''sad'')'`: "",
		`EXECUTE $q$DROP TABLE big$q$`:                    "drop-table",
		`EXECUTE 'DROP TABLE ' || 'big'`:                  "unseen-code",
		`EXECUTE 'SELECT 1; DROP TABLE big'`:              "unseen-code",
	} {
		got := ""
		for _, f := range checkFiles(sampleFacts(), "DO $$ BEGIN "+body+"; END $$") {
			if f.Level == Severe {
				got = f.Rule
			}
		}
		if got != want {
			t.Errorf("%s: severe finding = %q, want %q", body, got, want)
		}
	}
}

func TestEmptyTableWithoutStatisticsDoesNotLoseEveryRow(t *testing.T) {
	for rows, want := range map[int64]int{0: 0, 40: 1} {
		facts := sampleFacts()
		facts.Tables["public.fresh"] = schema.Table{Kind: schema.OrdinaryTable, Rows: -1, Bytes: 8192}
		facts.CountedRows["SELECT count(*) FROM (SELECT 1 FROM public.fresh LIMIT 1000) r"] = rows
		facts.CountedRows["SELECT count(*) FROM (SELECT 1 FROM public.fresh WHERE (id = 7) IS NOT TRUE LIMIT 1000) r"] = 0

		if got := findingsOfRule("change-without-where", checkFiles(facts, "DELETE FROM fresh WHERE id = 7")); len(got) != want {
			t.Errorf("%d rows: got %+v, want %d findings", rows, got, want)
		}
		if got := findingsOfRule("delete-rows", checkFiles(facts, "DELETE FROM fresh WHERE id = 7")); len(got)+want > 1 {
			t.Errorf("%d rows: got %+v, want the loss only once", rows, got)
		}
	}
}

func TestRequiredColumnWithoutDefaultFailsIfPostgreSQLFindsRow(t *testing.T) {
	const add = "ALTER TABLE small ADD slug text NOT NULL"
	for _, tt := range []struct {
		sql   string
		count int64
		fails bool
	}{
		{add, 1, true},
		{add, 0, false},
		{add, CountTimedOut, false},
		{"DELETE FROM small WHERE total < 9; " + add, 1, false},
		{"TRUNCATE small; " + add, 1, false},
		{"ALTER TABLE small ADD IF NOT EXISTS note text NOT NULL", 1, false},
	} {
		findings := findingsOfRule("not-null-without-default", checkFiles(factsWithCount(tt.count, tt.sql), tt.sql))
		if got := len(findings) > 0 && findings[0].PredictsRefusal(); got != tt.fails {
			t.Errorf("%s with %d rows: predicts a refusal = %t, want %t", tt.sql, tt.count, got, tt.fails)
		}
	}
}

func TestPrismasEnumReplacementHasNoWarningOnNewDatabase(t *testing.T) {
	const create = `CREATE TYPE "Role" AS ENUM ('USER', 'GUEST', 'ADMIN'); CREATE TABLE "User" (role "Role");`
	const replace = `BEGIN;
		CREATE TYPE "Role_new" AS ENUM ('USER');
		ALTER TABLE "User" ALTER COLUMN role TYPE "Role_new" USING (role::text::"Role_new");
		ALTER TYPE "Role" RENAME TO "Role_old";
		ALTER TYPE "Role_new" RENAME TO "Role";
		DROP TYPE "public"."Role_old";
		COMMIT;`
	empty := schema.Facts{Tables: map[string]schema.Table{}, SearchPath: []string{"public"}}

	for _, f := range checkFiles(empty, create, replace, replace) {
		if f.Level != Note || f.Rule == "enum-replaced" {
			t.Errorf("got the finding %s: %s", f.Rule, f.Message)
		}
	}

	if got := findingsOfRule("enum-replaced", checkFiles(sampleFacts(), replace, replace)); len(got) != 2 {
		t.Errorf("findings for an existing enum = %+v, want one for each file", got)
	}
}

func TestEmptyColumnThatIsAddedAgainIsNoteIfLiveStatementsAreKnown(t *testing.T) {
	const replace = "ALTER TABLE small DROP note, ADD note int"
	withStatements := &Comparison{Traffic: access.Traffic{ActiveRoles: []string{"web"}}}

	for name, tt := range map[string]struct {
		sql        string
		count      int64
		comparison *Comparison
		want       Level
	}{
		"one statement":      {replace, 0, withStatements, Note},
		"two statements":     {"ALTER TABLE small DROP note; ALTER TABLE small ADD note int", 0, withStatements, Note},
		"another column":     {"ALTER TABLE small DROP note, ADD remark int", 0, withStatements, Warning},
		"another table":      {"ALTER TABLE small DROP note; ALTER TABLE big ADD note int", 0, withStatements, Warning},
		"dropped again":      {replace + "; ALTER TABLE small DROP note", 0, withStatements, Warning},
		"filled first":       {"UPDATE small SET note = 'a'; " + replace, 0, withStatements, Warning},
		"values":             {replace, 99, withStatements, Severe},
		"not counted":        {replace, CountTimedOut, withStatements, Severe},
		"unknown statements": {replace, 0, &Comparison{}, Warning},
		"no rehearsal":       {replace, 0, nil, Warning},
	} {
		step := parseStep(tt.sql)
		step.Rehearsal.Comparison = tt.comparison

		findings := findingsOfRule("drop-column", Check([]ParsedStep{step}, factsWithCount(tt.count, tt.sql)))
		if got := WorstUnallowedLevel(findings); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
