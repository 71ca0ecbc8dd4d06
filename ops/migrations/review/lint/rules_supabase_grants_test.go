package lint

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// factsWithOldDefaults describes a project at Supabase of which dbbot knows that it grants new tables to its API.
func factsWithOldDefaults() schema.Facts {
	facts := schema.FolderFacts(true)
	facts.AssumedGrants = nil
	return facts
}

func checkAfterHistory(facts schema.Facts, history, sql string) []Finding {
	return CheckHistory([]ParsedStep{parseStep(history)}, [][]ParsedStep{{parseStep(sql)}}, facts)
}

// listMissingGrants returns the level and the statements of the advice for each finding.
func listMissingGrants(facts schema.Facts, history, sql string) string {
	findings := checkAfterHistory(facts, history, sql)
	return strings.Join(ops.Map(findingsOfRule("grants-missing", findings), func(f Finding) string {
		isStatement := func(line string) bool { return line != "" && !strings.HasPrefix(line, "--") }
		statements := ops.Filter(strings.Split(f.SaferSQL, "\n"), isStatement)
		return strings.Join(slices.Insert(statements, 0, string(f.Level)), " ")
	}), ", ")
}

const (
	ownRows     = "USING (user_id = auth.uid())"
	grantServer = "GRANT ALL ON t TO service_role;"
	warnsOfAll  = "warning GRANT SELECT, INSERT, UPDATE, DELETE ON t TO authenticated;"
)

func createWithPolicies(policies ...string) string {
	return createProtected("t", "user_id uuid NOT NULL, body text", policies...)
}

func TestOnlyPoliciesLeadToAdviceOfGrant(t *testing.T) {
	const warnsOfSelect = "warning GRANT SELECT ON t TO authenticated;"
	own := createWithPolicies("TO authenticated "+ownRows) + grantServer

	for _, tt := range []struct{ name, sql, want string }{
		{"forgotten", own, warnsOfAll},
		{"granted", own + "GRANT ALL ON t TO authenticated", ""},
		{"granted to PUBLIC", own + "GRANT ALL ON t TO PUBLIC", ""},
		{"granted with the schema", own + "GRANT ALL ON ALL TABLES IN SCHEMA public TO authenticated", ""},
		{"granted by default", "ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO authenticated;" + own, ""},
		{"granted by a block", own + "DO $$ BEGIN EXECUTE format('GRANT ALL ON %I TO authenticated', 't'); END $$", ""},
		{"only some writes", own + "GRANT SELECT, UPDATE (body) ON t TO authenticated", "note"},
		{
			"no writes",
			own + "GRANT SELECT ON t TO authenticated",
			"warning GRANT INSERT, UPDATE, DELETE ON t TO authenticated;",
		},
		{"revoked", own + "REVOKE ALL ON t FROM authenticated", "note"},
		{"one command", createWithPolicies("FOR SELECT TO authenticated " + ownRows), warnsOfSelect},
		{"without TO", createWithPolicies(ownRows), warnsOfAll},
		{"anon has no id", createWithPolicies("TO anon, authenticated " + ownRows), warnsOfAll},
		{"for visitors", createWithPolicies("FOR SELECT TO anon USING (true)"), "warning GRANT SELECT ON t TO anon;"},
		{"list without TO", createWithPolicies("FOR SELECT USING (true)"), "note, " + warnsOfSelect},
		{
			"form",
			createProtected("t", "email text", "FOR INSERT TO anon WITH CHECK (true)"),
			"warning GRANT INSERT ON t TO anon;",
		},
		{
			"no row security",
			"CREATE TABLE t (user_id uuid); CREATE POLICY p ON t FOR SELECT " + ownRows,
			"warning ALTER TABLE t ENABLE ROW LEVEL SECURITY; GRANT SELECT ON t TO authenticated;",
		},

		{"open to writes", createWithPolicies("TO authenticated USING (true)"), "warning"},
		{"private column", createProtected("t", "token text", "FOR SELECT TO anon USING (true)"), "warning"},
		{"open policy of the server", createWithPolicies("USING (true)") + grantServer, "note, note"},
		{"denies all", createWithPolicies("TO anon, authenticated USING (false)") + grantServer, ""},
		{"restrictive", createWithPolicies("AS RESTRICTIVE TO authenticated "+ownRows) + grantServer, ""},
		{"asks for the server", createWithPolicies("USING (auth.jwt() ->> 'role' = 'service_role')") + grantServer, ""},
		{
			"server forgotten",
			createWithPolicies("FOR SELECT USING (auth.role() = 'service_role')"),
			"warning GRANT SELECT ON t TO service_role;",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := listMissingGrants(schema.FolderFacts(true), "", tt.sql); got != tt.want {
				t.Errorf("new defaults: got %q, want %q", got, tt.want)
			}
			if got := listMissingGrants(factsWithOldDefaults(), "", tt.sql); strings.Contains(got, "warning") {
				t.Errorf("old defaults: got %q, want no warning", got)
			}
		})
	}
}

func TestNewObjectThatAPICannotUseIsReportedWithoutGrant(t *testing.T) {
	const fill = "CREATE FUNCTION fill() RETURNS trigger SECURITY DEFINER LANGUAGE plpgsql " +
		"AS $$ BEGIN INSERT INTO public.t DEFAULT VALUES; END $$"
	table := createWithPolicies()

	for _, tt := range []struct{ name, sql, want string }{
		{"table", table, "warning"},
		{"view", "CREATE VIEW v WITH (security_invoker) AS SELECT * FROM old", "warning"},
		{"recreated view", "DROP VIEW report; CREATE VIEW report AS SELECT * FROM old", "warning"},
		{"closed only to users", table + "REVOKE ALL ON t FROM anon, authenticated", "warning"},
		{"copy", "CREATE TABLE t AS TABLE old", "note"},
		{"for an own role", table + "GRANT SELECT ON t TO analyst", "note"},
		{"also for a trigger", table + fill, "warning"},
		{"only for users", table + "GRANT SELECT ON t TO authenticated", "note"},
		{"for the server", table + grantServer, ""},
		{"closed", table + "REVOKE ALL ON t FROM anon, authenticated, service_role", ""},
		{"other schema", "CREATE TABLE private.t ()", ""},
		{"sequence", "CREATE SEQUENCE s", ""},
		{"replaced view", "CREATE OR REPLACE VIEW report AS SELECT * FROM old", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			const history = "CREATE TABLE old (id int); CREATE VIEW report AS SELECT * FROM old"
			if got := listMissingGrants(schema.FolderFacts(true), history, tt.sql); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestExistingTableNeedsGrantOnlyForNewPolicy(t *testing.T) {
	const revoke = "REVOKE ALL ON t FROM anon, authenticated;"
	const add = "CREATE POLICY pa ON t TO authenticated " + ownRows
	own := createWithPolicies("TO authenticated " + ownRows)

	for _, tt := range []struct{ name, history, sql, want string }{
		{"may have the old defaults", createWithPolicies(), add, ""},
		{"closed", createWithPolicies() + revoke, add, warnsOfAll},
		{"rewritten policy", own + revoke, "DROP POLICY pa ON t;" + add, ""},
		{"Supabase's table", "", "CREATE POLICY p ON realtime.messages TO authenticated " + ownRows, ""},
		{"recreated", own + "GRANT SELECT ON t TO anon;", "DROP TABLE t;" + own, warnsOfAll},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := listMissingGrants(schema.FolderFacts(true), tt.history, tt.sql); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestLintDoesNotClaimThatNewTableHasOldDefaultGrants(t *testing.T) {
	const table = "CREATE TABLE t (id int);"
	for grant, want := range map[string]string{
		grantServer:                 "The new table t has no row security.",
		"GRANT SELECT ON t TO anon": "can read and write all rows of the new table t.",
	} {
		findings := findingsOfRule("no-row-security", checkFiles(schema.FolderFacts(true), table+grant))
		if len(findings) != 1 || !strings.Contains(findings[0].Message, want) {
			t.Fatalf("%s: got %s, want %q", grant, formatFindings(findings), want)
		}
		if isConditional := strings.Contains(findings[0].Why, "still grants"); isConditional != (grant == grantServer) {
			t.Errorf("%s: got the reason %q", grant, findings[0].Why)
		}
	}
}
