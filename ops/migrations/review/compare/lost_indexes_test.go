package compare

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/testkit"
)

const visitsSQL = `
	CREATE TABLE sites (id int PRIMARY KEY, name text UNIQUE);
	CREATE TABLE "Visit" (id int PRIMARY KEY, "siteId" int, day int, path varchar(99), tags text[], gone date);
	CREATE VIEW recent AS SELECT id, day FROM "Visit";
	CREATE TABLE parts (id int, day int) PARTITION BY LIST (id);
	CREATE TABLE one PARTITION OF parts FOR VALUES IN (1);
	CREATE TABLE two PARTITION OF parts FOR VALUES IN (2);
	CREATE INDEX of_parts ON parts (day);`

func TestPlansShowWhichIndexesStatementsLose(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")

	const (
		drop     = "DROP INDEX old"
		replace  = `DROP INDEX old; CREATE INDEX new ON "Visit" `
		all      = `SELECT id FROM "Visit" `
		byDay    = all + "WHERE day = $1"
		ofPrisma = all + `WHERE ("public"."Visit"."path" = $1 AND $2 = $3) ORDER BY id LIMIT $4 OFFSET $5`
		join     = `SELECT v.path FROM sites s JOIN "Visit" v ON v."siteId" = s.id `
	)
	for _, tt := range []struct{ index, statement, migration, want string }{
		{"(day)", byDay, drop, "old"},
		{"(day, path)", byDay, `ALTER TABLE "Visit" DROP path, ADD path int`, "old"},
		{"(day, path)", byDay, replace + "(path, day)", "old"},
		{"(day)", byDay, replace + "(day) WHERE gone IS NULL", "old"},
		{"(day)", byDay + " AND path = $2", replace + "(day) WHERE path = '/'", "old new"},
		{"(day)", byDay + " AND gone IS NULL", replace + "(path) WHERE gone IS NULL", "old"},
		{"(day)", byDay + " OR id = $2", drop, "old"},
		{"(day)", all + "ORDER BY day DESC LIMIT $1", drop, "old"},
		{"(day)", all + "WHERE day > $1", replace + "USING hash (day)", "old"},
		{"(day)", `SELECT max(day) FROM "Visit"`, drop, "old"},
		{"(day)", `DELETE FROM "Visit" WHERE day < $1`, drop, "old"},
		{"(day)", "SELECT id FROM recent WHERE day = $1", drop, "old"},
		{"(path)", ofPrisma, drop, "old"},
		{"(lower(path))", all + "WHERE lower(path) = $1", replace + "(path)", "old"},
		{"USING gin (tags)", all + "WHERE tags @> $1", drop, "old"},
		{"(id) WHERE gone IS NULL", all + "WHERE gone IS NULL", drop, "old"},
		{`("siteId")`, join + "WHERE s.name = $1", drop, "old"},
		{"(day)", "SELECT id FROM parts WHERE day = $1", "DROP INDEX of_parts", "one_day_idx"},

		{"(day)", byDay, replace + "(day, path)", ""},
		{"(day)", byDay, replace + "USING hash (day)", ""},
		{"(day)", byDay, "ALTER INDEX old RENAME TO new", ""},
		{"(day)", byDay + " AND id = $2", drop, ""},
		{"(day)", byDay + " AND gone IS NULL", replace + "(day) WHERE gone IS NULL", ""},
		{"(day)", `SELECT count(*) FROM "Visit"`, drop, ""},
		{"(day)", `SELECT day FROM "Visit" LIMIT $1`, drop, ""},
		{"(path, day)", byDay, drop, ""},
		{"(path, id)", ofPrisma, replace + "(path)", ""},
		{"(path)", ofPrisma, `ALTER TABLE "Visit" ALTER path TYPE text`, ""},
		{"(path)", ofPrisma, `ALTER TABLE "Visit" DROP path`, ""}, // the statement fails
		{`("siteId")`, join, drop, ""},
	} {
		schemaSQL := visitsSQL + `CREATE INDEX old ON "Visit" ` + tt.index
		application := newRepeatingApplication(tt.migration, tt.statement)
		report := compareMigration(t, owner, application, schemaSQL, tt.migration)

		got := formatAll(report.LostIndexes, func(l lint.LostIndex) string {
			return strings.TrimSpace(l.Name + " " + l.PartialName)
		})
		if got != tt.want || report.Statements.Checked != 1 {
			t.Errorf("%+v: got %q after checking %d statements", tt, got, report.Statements.Checked)
		}
	}
}

func TestStatementThatRanOnceNeedsNoIndex(t *testing.T) {
	t.Parallel()
	const migration = "DROP INDEX of_parts"
	application := newRepeatingApplication(migration,
		"SELECT id FROM parts WHERE day = $1", "DELETE FROM parts WHERE day = $1")
	application.Workload.Statements[1].Calls = 1

	lost := compareMigration(t, connectAs(t, startServer(t), "app"), application, visitsSQL, migration).LostIndexes
	if len(lost) != 1 || lost[0].StatementCount != 1 || lost[0].Table != "public.parts" {
		t.Errorf("got %+v, want one index of parts with one statement", lost)
	}
}

func TestPlanOfRuleWithNotifyHasItsScans(t *testing.T) {
	const plan = `["Notify", {"Plan": {"Node Type": "Seq Scan", "Schema": "public", "Relation Name": "sites"}}]`
	scans, err := parseScans([]byte(plan))
	if err != nil || len(scans) != 1 || scans[0].relation != "public.sites" {
		t.Errorf("got %+v and %v, want the scan of sites", scans, err)
	}
}
