package compare

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
)

const (
	ticketsSQL = `
		CREATE TABLE teams (id int PRIMARY KEY);
		CREATE TABLE tickets (id int, team int, day int, code varchar(99), tags text[], gone date);`
	oldIndexSQL = "CREATE INDEX old ON tickets "
	replaceSQL  = "DROP INDEX old; CREATE INDEX new ON tickets "
)

func TestCatalogueShowsWhichIndexIsReplaced(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")

	const add = "DROP INDEX old; ALTER TABLE tickets ADD "
	for _, tt := range []struct {
		index, migration string
		want             bool
	}{
		{"(code)", add + "UNIQUE (code)", true},
		{"(id)", add + "PRIMARY KEY (id)", true},
		{"(code); CREATE INDEX wide ON tickets (code, day)", "DROP INDEX old", true},
		{"(code)", "DROP INDEX old; DO $$ BEGIN EXECUTE 'CREATE INDEX ON tickets (code)'; END $$", true},
		{"(code varchar_ops)", add + "UNIQUE (code)", true},
		{"USING hash (code)", add + "UNIQUE (code)", true},
		{"(code) WHERE gone IS NULL", add + "UNIQUE (code)", true},
		{"(code) WHERE gone IS NULL", replaceSQL + "(code, day) WHERE gone IS NULL", true},
		{"(lower(code))", replaceSQL + "(lower(code), day)", true},
		{"(code text_pattern_ops)", replaceSQL + "(code text_pattern_ops, day)", true},

		{"(code)", "DROP INDEX old", false},
		{"(code)", add + "UNIQUE (team, code)", false},
		{"(code, day)", add + "UNIQUE (code) INCLUDE (day)", false},
		{"(code)", replaceSQL + "(code) WHERE gone IS NULL", false},
		{"(code) WHERE day = 1", replaceSQL + "(code) WHERE day = 2", false},
		{"(code)", replaceSQL + "USING hash (code)", false},
		{"(code)", replaceSQL + "(lower(code))", false},
		{"(lower(code))", replaceSQL + "(upper(code))", false},
		{"(code text_pattern_ops)", add + "UNIQUE (code)", false},
		{`(code COLLATE "C")`, add + "UNIQUE (code)", false},
		{"USING gin (tags)", add + "UNIQUE (tags)", false},
	} {
		t.Run(tt.index+" "+tt.migration, func(t *testing.T) {
			report := compareMigration(t, owner, Application{}, ticketsSQL+oldIndexSQL+tt.index, tt.migration)
			if got := slices.Contains(report.ReplacedIndexes, "public.old"); got != tt.want {
				t.Errorf("replaced = %t, want %t", got, tt.want)
			}
		})
	}
}

func TestOnlyCompletePlansShowThatIndexIsReplaced(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")

	const (
		byCode     = "SELECT id FROM tickets WHERE code = $1"
		byBoth     = byCode + " AND team = $2"
		present    = byCode + " AND gone IS NULL"
		byPattern  = "DELETE FROM tickets WHERE code LIKE $1"
		insert     = "INSERT INTO tickets (id) VALUES ($1)"
		newest     = "SELECT id FROM tickets WHERE team = $1 ORDER BY day DESC LIMIT $2"
		noPlan     = "SELECT left(code, $1) FROM tickets GROUP BY left(code, $2)"
		function   = "; CREATE FUNCTION find(c text) RETURNS int LANGUAGE sql AS 'SELECT id FROM tickets WHERE code=c'"
		foreignKey = "; ALTER TABLE tickets ADD FOREIGN KEY (team) REFERENCES teams"
	)
	for name, tt := range map[string]struct {
		old, replacement string
		statements       []string
		hiddenCount      int
		want             bool
	}{
		"all give the new first column": {"(code)", "(team, code)", []string{byBoth, insert}, 0, true},
		"all have the condition":        {"(code)", "(code) WHERE gone IS NULL", []string{present}, 0, true},

		"no statement":             {"(code)", "(team, code)", nil, 0, false},
		"no statement used it":     {"(code)", "(team, code)", []string{insert}, 0, false},
		"one lacks the column":     {"(code)", "(team, code)", []string{byBoth, byCode}, 0, false},
		"one has a pattern":        {"(code)", "(team, code)", []string{byBoth, byPattern}, 0, false},
		"one has no plan":          {"(code)", "(team, code)", []string{byBoth, noPlan}, 0, false},
		"some are hidden":          {"(code)", "(team, code)", []string{byBoth}, 1, false},
		"a function may use it":    {"(code)" + function, "(team, code)", []string{byBoth}, 0, false},
		"a foreign key needs it":   {"(team)" + foreignKey, "(code, team)", []string{byBoth}, 0, false},
		"the new one finds more":   {"(code)", "(team)", []string{byBoth}, 0, false},
		"a column lies in between": {"(code)", "(team, day, code)", []string{byBoth}, 0, false},
		"rows must be sorted":      {"(team, day)", "(team)", []string{newest}, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			migration := replaceSQL + tt.replacement
			application := newRepeatingApplication(migration, tt.statements...)
			application.Workload.HiddenCount = tt.hiddenCount

			report := compareMigration(t, owner, application, ticketsSQL+oldIndexSQL+tt.old, migration)
			if got := slices.Contains(report.ReplacedIndexes, "public.old"); got != tt.want {
				t.Errorf("replaced = %t, want %t", got, tt.want)
			}
		})
	}
}

func TestPlansShowReplacedIndexIfNamesAreKeywords(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")

	for _, name := range []string{`"row"`, `"position"`, `"timestamp"`, `"order"`, `"seatId"`, "name"} {
		t.Run(name, func(t *testing.T) {
			before := "CREATE TABLE seats (hall int, " + name + " int); CREATE INDEX old ON seats (" + name + ", hall)"
			migration := "DROP INDEX old; CREATE INDEX new ON seats (hall, " + name + ")"
			byName := `SELECT * FROM seats AS "values" WHERE ` + name + " = $1"

			for statement, want := range map[string]bool{byName + " AND hall = $2": true, byName: false} {
				report := compareMigration(t, owner, newRepeatingApplication(migration, statement), before, migration)
				isReplaced := slices.Contains(report.ReplacedIndexes, "public.old")
				if isReplaced != want || (len(report.LostIndexes) == 0) != want {
					t.Errorf("%s: replaced = %t, lost = %v", statement, isReplaced, report.LostIndexes)
				}
			}
		})
	}
}
