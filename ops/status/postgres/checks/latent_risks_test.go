package checks

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// criticalStates are states of a server that a report calls critical, or that would mislead people who look elsewhere. Each has the
// words with which a status names it.
var criticalStates = []struct {
	make, repairSQL string
	topic           string
	severity        ops.Severity
	wantText        string
}{
	{"CREATE TABLE places (id serial PRIMARY KEY); SELECT setval('places_id_seq', 2147483647)", "DROP TABLE places", SequencesTopic.Title, ops.Critical, "places_id_seq has used 100%"},
	{
		"CREATE TABLE up (id bigserial PRIMARY KEY); CREATE TABLE cover (up int REFERENCES up); SELECT setval('up_id_seq', 2147483000)", "DROP TABLE up, cover",
		SequencesTopic.Title, ops.Critical, "the values that public.cover.up can hold",
	},
	{"CREATE TABLE notes (id int PRIMARY KEY); CREATE POLICY p ON notes USING (true)", "DROP TABLE notes", "Row security", ops.Critical, "off for tables that have policies (public.notes)"},
	{"CREATE TABLE loose (n int); CREATE PUBLICATION news FOR TABLE loose", "DROP TABLE loose; DROP PUBLICATION news", PublishedTablesTopic.Title, ops.Critical, "UPDATE and DELETE fail for public.loose"},
	{
		"DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET default_transaction_read_only = on', current_database()); END $$",
		"SET default_transaction_read_only = off; DO $$ BEGIN EXECUTE format('ALTER DATABASE %I RESET default_transaction_read_only', current_database()); END $$",
		WritesTopic.Title, ops.Critical, "the database is set to read-only",
	},
	{
		"UPDATE pg_extension SET extversion = '1.0' WHERE extname = 'pg_stat_statements'", "UPDATE pg_extension SET extversion = (SELECT default_version FROM pg_available_extensions WHERE name = extname) WHERE extname = 'pg_stat_statements'",
		ExtensionVersionsTopic.Title, ops.Warning, "pg_stat_statements: older than the files",
	},
	{"CREATE SUBSCRIPTION far CONNECTION 'host=127.0.0.1 port=1 dbname=x' PUBLICATION x WITH (connect = false, slot_name = NONE)", "DROP SUBSCRIPTION far", SubscriptionsTopic.Title, ops.Warning, "subscription far is disabled"},
	{ageDatabaseSQL, "VACUUM", WraparoundTopic.Title, ops.Critical, "of the transaction ids are used"},
}

// readOtherFindings returns the findings of all reports except the status.
func readOtherFindings(t *testing.T, r *postgres.Reader) []ops.Finding {
	ctx := t.Context()
	ready := r.Readiness(ctx, "orders")
	all := slices.Concat(ReadinessFindings(ready, ready.At), ConnectionFindings(r.Connections(ctx, "orders")), ActivityFindings(r.Activity(ctx, "orders")),
		ReplicationFindings(r.Replication(ctx, "orders")), VacuumFindings(r.VacuumState(ctx, "orders")), SettingsFindings(r.Settings(ctx, "orders")))
	for _, g := range IndexFindingsByProblem(r.FindIndexProblems(ctx, "orders")) {
		all = append(all, ops.Finding{Topic: ops.Topic{Title: string(g.Problem)}, Severity: g.Severity, Summary: g.Why})
	}
	return all
}

// A status shows everything that any other report calls critical.
func TestStatusIncludesCriticalFindingsOfOtherReports(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersionOnOwnServer(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		super := clustertest.Connect(t, url)
		read := func() map[string]ops.Finding {
			// a setting of the database applies to new connections
			s := readStatus(t, newTestReader(t, postgres.Database{URL: ops.Secret(url)}))
			found := map[string]ops.Finding{}
			for _, f := range StatusFindings(s, s.Thresholds) {
				found[f.Title] = f
			}
			return found
		}
		before := read()
		for _, state := range criticalStates {
			if f, readFinding := before[state.topic]; readFinding && f.Severity != ops.OK {
				t.Errorf("finding before the fault = %+v, want OK", f)
			}
			pgtest.ExecSQL(t, super, state.make)
		}
		now := read()
		r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
		for _, f := range readOtherFindings(t, r) {
			known := slices.ContainsFunc(slices.Collect(maps.Values(now)), func(s ops.Finding) bool {
				return s.Severity == ops.Critical && (s.Title == f.Title || strings.Contains(s.Summary, f.Summary))
			})
			if f.Severity == ops.Critical && !known {
				t.Errorf("another report has %+v, want it critical in the status too", f)
			}
		}
		for _, state := range slices.Backward(criticalStates) {
			if f := now[state.topic]; f.Severity != state.severity || !strings.Contains(f.Summary, state.wantText) || f.Fix.Verbatim() == "" {
				t.Errorf("%s: finding = %+v, want %s with %q and a fix", state.make, f, state.severity, state.wantText)
			}
			pgtest.ExecSQL(t, super, state.repairSQL)
		}
	})
}
