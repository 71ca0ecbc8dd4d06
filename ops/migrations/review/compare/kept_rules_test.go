package compare

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit"
)

const keptRulesSchemaSQL = `
	CREATE TABLE teams (id int PRIMARY KEY);
	CREATE TABLE files (
		id int PRIMARY KEY, owner text, state text, size int, name text, team int,
		CONSTRAINT valid_state CHECK (state IN ('new', 'done')),
		CONSTRAINT one_name UNIQUE (name),
		CONSTRAINT its_team FOREIGN KEY (team) REFERENCES teams);
	ALTER TABLE files ENABLE ROW LEVEL SECURITY;
	GRANT ALL ON files TO web, anon;
	CREATE POLICY "All files" ON files FOR SELECT TO web USING (true);
	CREATE POLICY "New files" ON files FOR DELETE TO web USING (state = 'new');`

func TestDropThatFoundNothingWarnsIfOlderRuleStaysInForce(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")

	const (
		replace      = "ALTER TABLE files DROP CONSTRAINT IF EXISTS rule; ALTER TABLE files ADD CONSTRAINT rule "
		threeStates  = "CHECK (state IN ('new', 'done', 'lost'));"
		createPolicy = "CREATE POLICY own ON files "
		dropPolicy   = "DROP POLICY IF EXISTS own ON public.files;"
		ownRows      = "FOR SELECT TO web USING (owner = current_user);"
	)
	for _, c := range []struct{ sql, wantKept string }{
		{replace + threeStates, "valid_state"},
		{replace + "UNIQUE (team, name)", "one_name"},
		{replace + "FOREIGN KEY (team) REFERENCES teams ON DELETE CASCADE", "its_team"},
		{"ALTER TABLE public.files DROP CONSTRAINT IF EXISTS x, ADD " + threeStates, "valid_state"},
		{"DO $$ BEGIN " + replace + threeStates + " END $$", "valid_state"},
		{dropPolicy + createPolicy + ownRows, "All files"},
		{dropPolicy + createPolicy + "FOR DELETE TO web USING (state = 'new' AND size = 0)", "New files"},

		{"ALTER TABLE files DROP CONSTRAINT IF EXISTS valid_state, ADD CONSTRAINT rule " + threeStates, ""},
		{"ALTER TABLE files ADD CONSTRAINT rule " + threeStates, ""},
		{"ALTER TABLE files ADD CONSTRAINT rule CHECK (size > 0);" + replace + "CHECK (state <> '')", ""},
		{"ALTER TABLE teams DROP CONSTRAINT IF EXISTS rule; ALTER TABLE files ADD " + threeStates, ""},
		{replace + "CHECK (size > 0)", ""},
		{replace + "CHECK (state = 'new' OR size > 0)", ""},
		{replace + "CHECK (state IN ('new', 'done')) NOT VALID", ""},
		{replace + "UNIQUE (id, team)", ""},
		{`DROP POLICY IF EXISTS "All files" ON files;` + dropPolicy + createPolicy + ownRows, ""},
		{dropPolicy + createPolicy + "FOR ALL TO web USING (owner = current_user)", ""},
		{dropPolicy + createPolicy + "FOR SELECT TO anon USING (size = 0)", ""},
		{dropPolicy + createPolicy + "FOR DELETE TO web USING (size = 0)", ""},
		{dropPolicy + createPolicy + "AS RESTRICTIVE " + ownRows, ""},
		{"-- dbbot:allow old-rule-kept both apply\n" + replace + threeStates, ""},
	} {
		application := Application{Migration: script.Parse([]byte(c.sql)).Statements}
		findings := lintMigrationOf(t, owner, application, keptRulesSchemaSQL, c.sql)

		kept := ops.Filter(findings, func(f lint.Finding) bool { return f.Rule == lint.OldRuleKeptRule })
		got := formatMessages(kept)
		if len(kept) > 1 || (got == "") != (c.wantKept == "") || !strings.Contains(got, c.wantKept) {
			t.Errorf("%s: got %q, want the old rule %q", c.sql, got, c.wantKept)
		}
	}
}
