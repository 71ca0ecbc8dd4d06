package lint

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/safersql"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

// sampleFacts describes a database with tables of all sizes.
func sampleFacts() schema.Facts {
	columns := []schema.Column{
		{Name: "id", Type: "bigint", NotNull: true, HasDefault: true},
		{Name: "note", Type: "character varying(20)"},
		{Name: "total", Type: "integer"},
		{Name: "price", Type: "numeric(10,2)"},
		{Name: "at", Type: "timestamp without time zone"},
		{Name: "customer", Type: "bigint"},
	}
	table := func(rows int64) schema.Table {
		return schema.Table{Kind: schema.OrdinaryTable, Rows: rows, Bytes: rows * 100, Columns: columns}
	}
	big := table(2_400_000)
	big.Indexes = []schema.Index{{Name: "big_pkey", Columns: []string{"id"}, Unique: true, Valid: true}, {Name: "big_note", Columns: []string{"note"}, TypeOrderedColumns: []string{"note"}, Valid: true}, {Name: "big_broken", Columns: []string{"total"}}, {Name: "big_partial", Columns: []string{"customer"}, Partial: true, Valid: true}}
	big.Constraints = []schema.Constraint{
		{Name: "big_customer_fkey", Kind: schema.ForeignKey, Columns: []string{"customer"}, ReferencedTable: "public.customers", Valid: true},
		{Name: "price_there", Kind: schema.CheckConstraint, Columns: []string{"price"}, Definition: "CHECK ((price IS NOT NULL))", Valid: true},
		{Name: "total_there", Kind: schema.CheckConstraint, Columns: []string{"total"}, Definition: "CHECK ((total IS NOT NULL)) NOT VALID"},
	}
	customers := table(50_000)
	busy := table(500)
	busy.WritesPerSecond = 400
	held := table(900)
	held.Indexes = []schema.Index{{Name: "held_note", Columns: []string{"note"}, Valid: true}}
	held.Holders = []schema.Holder{{PID: 42, User: "ana", Application: "psql", State: "idle in transaction", Modes: []string{locking.AccessShare, locking.RowExclusive}, TransactionAge: 3 * time.Minute}}
	serial := table(900)
	serial.Columns = []schema.Column{{Name: "id", Type: "integer", NarrowSequence: "public.counted_id_seq"}, {Name: "note", Type: "text"}}
	serial.Indexes = []schema.Index{{Name: "counted_used", Columns: []string{"note"}, Valid: true, UseCount: 3000}, {Name: "counted_idle", Columns: []string{"id"}, Valid: true, UseCount: 2}}
	touched := map[string]int64{"UPDATE big SET total = 1 WHERE id > 7": 12_000, "DELETE FROM big WHERE id > 7": 900}
	of := func(owner string, grants ...schema.Grant) schema.Table {
		t := table(900)
		t.Access = schema.Access{Owner: owner, Grants: grants}
		return t
	}
	bills := of("app")
	bills.Constraints = []schema.Constraint{
		{Name: "bills_customer_fkey", Kind: schema.ForeignKey, Columns: []string{"customer"}, ReferencedTable: "public.paid", Valid: true, Deferrable: true, Deferred: true},
		{Name: "watched", Kind: schema.ConstraintTrigger, Definition: "CREATE CONSTRAINT TRIGGER watched AFTER UPDATE ON public.bills", Deferrable: true},
	}
	paid := of("app")
	theirs := of("admin", schema.Grant{Role: "web", Right: "SELECT"}, schema.Grant{Role: "app", Right: "INSERT"}, schema.Grant{Role: "staff", Right: "UPDATE"}, schema.Grant{Role: "", Right: "TRIGGER"})
	tenants := of("app", schema.Grant{Role: "web", Right: "SELECT"})
	tenants.HasRowSecurity, tenants.ForcesRowSecurity = true, true
	tenants.Policies = []schema.Policy{{Name: "staff", Command: "DELETE", Roles: []string{"staff"}, Using: "true"}, {Name: "any", Command: "SELECT", Roles: []string{""}, Using: "true"}}
	report := of("app", schema.Grant{Role: "web", Right: "SELECT"}, schema.Grant{Role: "", Right: "SELECT"})
	report.Kind, report.Options = schema.View, []string{"security_invoker"}
	viewed := table(900)
	viewed.Dependents = []schema.Dependent{{Column: "note", Description: "rule _RETURN on view report", BelongsTo: "report"}}
	viewed.Indexes = []schema.Index{{Name: "viewed_key", Columns: []string{"id"}, Unique: true, Valid: true, IsRequired: true}}
	counted := map[string]int64{
		"SELECT count(*) FROM (SELECT * FROM public.small WHERE at::time <> '00:00' LIMIT 1000) r":                        7,
		"SELECT count(*) FROM (SELECT * FROM public.small WHERE price::numeric <> round(price::numeric, 0) LIMIT 1000) r": 5,
		"SELECT count(*) FROM (SELECT * FROM public.small WHERE price::numeric <> round(price::numeric, 1) LIMIT 1000) r": 0,

		"SELECT count(*) FROM (SELECT * FROM public.small WHERE note IS NULL LIMIT 1000) r":  3,
		"SELECT count(*) FROM (SELECT * FROM public.big WHERE total IS NULL LIMIT 1000) r":   CountTimedOut,
		"SELECT count(*) FROM (SELECT * FROM public.small WHERE total IS NULL LIMIT 1000) r": 0,
		"SELECT count(*) FROM (SELECT * FROM public.big WHERE NOT (total > 0) LIMIT 1000) r": maxCountedRows,
	}
	given := []schema.Grant{{Role: "web", Right: "EXECUTE"}, {Role: "", Right: "EXECUTE"}}
	objects := map[string]schema.Access{
		"function public.total(int4,_text)": {Owner: "app", Grants: given, Dependents: []schema.Dependent{{Column: "", Description: "trigger tr on table big", BelongsTo: "big"}}}, "function public.secret()": {Owner: "app", Grants: given[:1]},
		"function public.lent()": {Owner: "admin", ImplicitGrants: []schema.Grant{{Role: "app", Right: "DROP"}}}, "type public.mood": {Owner: "admin"},
		"schema shut": {Owner: "admin", Grants: []schema.Grant{{Role: "app", Right: "USAGE"}}}, "schema crm": {Owner: "app", Grants: []schema.Grant{{Role: "web", Right: "USAGE"}}},
		"function crm.f()": {Owner: "app", Grants: given[:1]},
	}
	return schema.Facts{Version: 15, SearchPath: []string{"public"}, ExposesNewTables: true, EstimatedRows: touched, CountedRows: counted, BinaryCoercible: binaryCoercibleTypes, Casts: casts, Role: "app", Members: map[string][]string{"staff": {"app"}}, CommonGrants: map[string][]schema.Grant{
		"shop": {{Role: "web", Right: "SELECT"}, {Role: "web", Right: "INSERT"}, {Role: "app", Right: "SELECT"}}, "function strict": {{Role: "web", Right: "EXECUTE"}}, "schema ": {{Role: "web", Right: "USAGE"}},
	}, DefaultGrants: []schema.DefaultGrants{{Role: "app", Schema: "easy", Grants: []schema.Grant{{Role: "web", Right: "SELECT"}}}, {Role: "app", Schema: "public", Grants: []schema.Grant{{Role: "anon", Right: "SELECT"}}}}, Objects: objects, Tables: map[string]schema.Table{
		"public.stamped": addTouchTrigger(table(900)),

		"public.bills": bills, "public.paid": paid, "public.theirs": theirs, "public.tenants": tenants, "public.report": report, "public.viewed": viewed, "easy.report": report,
		"public.big": big, "public.middling": table(200_000), "public.small": table(900), "public.empty": table(0), "public.held": held, "public.busy": busy, "public.counted": serial,
		"public.customers": customers, "public.events": {Kind: schema.PartitionedTable, Partitions: []string{"public.events_1", "public.events_rest"}},
		"public.events_1":    {Kind: schema.OrdinaryTable, Rows: 3_000_000, Bytes: 300_000_000, Parent: "public.events"},
		"public.events_rest": {Kind: schema.OrdinaryTable, Rows: 20_000, Bytes: 2_000_000, Parent: "public.events", IsDefaultPartition: true},
		"public.totals":      {Kind: schema.MaterialisedView, Rows: 50_000, Bytes: 5_000_000}, "public.shown": {Kind: schema.View, Columns: columns[:2]},
		"public.schema_migrations": table(1),
		"public.moods":             {Kind: schema.OrdinaryTable, Rows: 3, Columns: []schema.Column{{Name: "mood", Type: "mood", TypeKey: "public.mood"}}},
	}}
}

// binaryCoercibleTypes is the value of Facts.BinaryCoercible for a server with the extension citext.
var binaryCoercibleTypes = map[string]map[string]bool{
	"pg_catalog.varchar": {"pg_catalog.text": true, "pg_catalog.bpchar": false, "public.citext": false},
	"pg_catalog.text":    {"pg_catalog.varchar": true, "pg_catalog.bpchar": false, "public.citext": false},
	"public.citext":      {"pg_catalog.varchar": false, "pg_catalog.text": false},
	"pg_catalog.cidr":    {"pg_catalog.inet": true},
	"pg_catalog.bit":     {"pg_catalog.varbit": false},
}

var casts = map[string][]string{"pg_catalog.int4": {"pg_catalog.int8"}, "pg_catalog.varchar": {"public.citext"}, "pg_catalog.text": {}, "pg_catalog.int8": {"pg_catalog.int4"}}

func parseStep(sql string) ParsedStep {
	file := &planner.File{Path: "0002_x.up.sql", SQL: []byte(sql)}
	return ParsedStep{Step: planner.Step{Migration: planner.Migration{Name: "0002_x", Version: 2, Up: file}}, Script: script.Parse(file.SQL)}
}

func checkFiles(f schema.Facts, files ...string) []Finding {
	var all []ParsedStep
	for _, sql := range files {
		all = append(all, parseStep(sql))
	}
	return Check(all, f)
}

func findingsOfRule(name string, all []Finding) []Finding {
	var found []Finding
	for _, f := range all {
		if f.Rule == name {
			found = append(found, f)
		}
	}
	return found
}

// formatFindings formats findings, for comparisons and for people.
func formatFindings(all []Finding) string {
	var b strings.Builder
	for _, f := range all {
		fmt.Fprintf(&b, "%d.%d line %d %s %s [%s] loses=%v allowed=%q\n  %s %s\n", f.Step, f.Statement, f.Line, f.Level, f.Rule, f.Table, f.LosesData, f.AllowReason, f.Message, f.Why)
		for line := range strings.Lines(f.SaferSQL) {
			b.WriteString("    " + strings.TrimSpace(line) + "\n")
		}
	}
	return b.String()
}

func TestLintSeverityGrowsWithEstimatedTime(t *testing.T) {
	longer := sampleFacts()
	old := longer.Tables["public.middling"]
	old.LongestTransaction = 2 * time.Minute
	longer.Tables["public.middling"] = old
	uncounted := sampleFacts()
	uncounted.Tables["public.big"] = schema.Table{Kind: schema.OrdinaryTable, Rows: -1, Bytes: 500 << 20}
	stale := sampleFacts()
	stale.Tables["public.big"] = schema.Table{Kind: schema.OrdinaryTable, Rows: 0, Bytes: 500 << 20}
	for _, c := range []struct {
		facts schema.Facts
		table string
		want  Level
	}{
		{sampleFacts(), "big", Warning},
		{sampleFacts(), "middling", Note},
		{sampleFacts(), "small", Note},
		{sampleFacts(), "empty", ""},
		{sampleFacts(), "busy", Note},
		{sampleFacts(), "absent", ""},
		{longer, "middling", Warning},
		{uncounted, "big", Severe},
		{stale, "big", Severe},
		{schema.Facts{}, "big", Warning},
	} {
		found := findingsOfRule("index-blocks-writes", checkFiles(c.facts, "CREATE INDEX i ON "+c.table+" (note)"))
		if got := WorstUnallowedLevel(found); got != c.want {
			t.Errorf("%s: %q, want %q", c.table, got, c.want)
		}
	}
}

// TestPartitionedTableSizeIsSumOfPartitions ignores the parent's own figures, since they contain those of the partitions, or are 0.
func TestPartitionedTableSizeIsSumOfPartitions(t *testing.T) {
	f := sampleFacts()
	events := f.Tables["public.events"]
	events.Rows = 3_020_000
	events.Partitions = append(events.Partitions, "public.below")
	f.Tables["public.events"] = events
	f.Tables["public.below"] = schema.Table{Kind: schema.PartitionedTable, Rows: 900_000}
	if found := findingsOfRule("drop-table", checkFiles(f, "DROP TABLE events")); len(found) != 1 || found[0].Message != "events is dropped (about 3.0 million rows, 288 MB)." {
		t.Errorf("got %v, want one finding with the size of the partitions", formatFindings(found))
	}
	if found := findingsOfRule("set-not-null-scans", checkFiles(f, "ALTER TABLE events ALTER id SET NOT NULL")); WorstUnallowedLevel(found) != Warning {
		t.Errorf("got %v, want a warning", formatFindings(found))
	}
}

// TestLintFindingAboutTableAppearsOncePerFile expects a finding about a whole table only once in a file.
func TestLintFindingAboutTableAppearsOncePerFile(t *testing.T) {
	all := checkFiles(sampleFacts(), "ALTER TABLE big ADD a int; ALTER TABLE big ADD b int; ALTER TABLE big ADD c int; ALTER TABLE busy ADD a int", "ALTER TABLE big ADD d int")
	if found := findingsOfRule("closes-for-a-moment", all); len(found) != 3 || found[1].Table != "public.busy" || found[2].Step != 1 {
		t.Errorf("got %v, want one finding for each table and file", formatFindings(found))
	}
}

func TestWorstSeverityIgnoresAllowedFindings(t *testing.T) {
	all := []Finding{{Level: Severe, AllowReason: "we close the shop"}, {Level: Note}}
	if got := WorstUnallowedLevel(all); got != Note {
		t.Errorf("got %v, want note", got)
	}
}

func TestAllowCommentNeedsReasonAndMatchingFinding(t *testing.T) {
	const drop = "ALTER TABLE big DROP COLUMN note;"
	for _, c := range []struct{ name, sql, allowed, fault string }{
		{"with a reason", "-- dbbot:allow drop-column nobody reads it since May\n" + drop, "nobody reads it since May", ""},
		{"without a reason", "-- dbbot:allow drop-column\n" + drop, "", "dbbot:allow drop-column in line 1 gives no reason."},
		{
			"an unused comment before a used one",
			"SELECT 1; -- dbbot:allow drop-column gone\n-- dbbot:allow drop-column gone\n" + drop,
			"gone",
			"dbbot:allow drop-column in line 1: the rule finds nothing there.",
		},
		{"a rule that does not exist", "-- dbbot:allow drop-colunm gone\n" + drop, "", "dbbot:allow in line 1 names a rule that does not exist: drop-colunm."},
		{"about another statement", "SELECT 1; -- dbbot:allow drop-column gone\n" + drop, "", "dbbot:allow drop-column in line 1: the rule finds nothing there."},
		{"in a string", "SELECT '-- dbbot:allow drop-column gone';\n" + drop, "", ""},
	} {
		all := checkFiles(sampleFacts(), c.sql)
		dropped, faults := findingsOfRule("drop-column", all), findingsOfRule("allow", all)
		if len(dropped) != 1 || dropped[0].AllowReason != c.allowed {
			t.Errorf("%s: got %s, want one finding allowed with %q", c.name, formatFindings(all), c.allowed)
		}
		if fault := strings.Join(findingMessages(faults), "|"); fault != c.fault {
			t.Errorf("%s: %q, want %q", c.name, fault, c.fault)
		}
	}
}

func findingMessages(all []Finding) []string {
	var s []string
	for _, f := range all {
		s = append(s, f.Message)
	}
	return s
}

func TestLintFindingHasStepStatementLineAndTable(t *testing.T) {
	all := Check([]ParsedStep{parseStep("SELECT 1;"), parseStep("SELECT 1;\n\n-- gone\nDROP TABLE big;")}, sampleFacts())
	found := findingsOfRule("drop-table", all)
	if len(found) != 1 || found[0].Step != 1 || found[0].Statement != 1 || found[0].Line != 4 || found[0].Table != "public.big" || !found[0].LosesData {
		t.Errorf("got %v, want one loss of data in step 1, statement 1, line 4", formatFindings(found))
	}
	if want := "big is dropped (about 2.4 million rows, 229 MB)."; found[0].Message != want {
		t.Errorf("got %v, want %s", found[0].Message, want)
	}
}

func TestDroppingEmptyTableIsNoDataLoss(t *testing.T) {
	for sql, loses := range map[string]bool{
		"DROP TABLE empty": false, "DROP TABLE small": true, "ALTER TABLE empty DROP COLUMN note": false, "ALTER TABLE small DROP COLUMN note": true,
		"TRUNCATE empty": false, "TRUNCATE small": true, "DROP TABLE unknown": true, "DROP MATERIALIZED VIEW totals": false,
	} {
		all := checkFiles(sampleFacts(), sql)
		if slices.ContainsFunc(all, func(f Finding) bool { return f.LosesData }) != loses || (WorstUnallowedLevel(all) == Severe) != loses {
			t.Errorf("%s: got\n%swant severe loss of data = %t", sql, formatFindings(all), loses)
		}
	}
}

func TestSuperuserAndRowSecurityRulesAreSilentWhereIrrelevant(t *testing.T) {
	superuser := sampleFacts()
	superuser.Superuser, superuser.ExposesNewTables = true, false
	for _, f := range []schema.Facts{superuser, {}} {
		if found := findingsOfRule("needs-superuser", checkFiles(f, "CREATE EXTENSION postgis")); len(found) > 0 {
			t.Errorf("got %v, want no finding", formatFindings(found))
		}
		if found := findingsOfRule("no-row-security", checkFiles(f, "CREATE TABLE t (id bigint)")); len(found) > 0 {
			t.Errorf("got %v, want no finding", formatFindings(found))
		}
	}
}

// TestLintAdviceOmitsFeaturesThatOldServerLacks expects no advice that the server's version does not support.
func TestLintAdviceOmitsFeaturesThatOldServerLacks(t *testing.T) {
	old := sampleFacts()
	old.Version = 11
	if found := findingsOfRule("detach-closes-parent", checkFiles(old, "ALTER TABLE events DETACH PARTITION events_1")); len(found) > 0 {
		t.Errorf("got %v, want no finding", formatFindings(found))
	}
	if found := findingsOfRule("set-not-null-scans", checkFiles(old, "ALTER TABLE big ALTER price SET NOT NULL")); len(found) != 1 || found[0].SaferSQL != "" {
		t.Errorf("got %v, want one finding without safer SQL", formatFindings(found))
	}
}

func TestChangeToTimestamptzInUTCNeedsNoRewrite(t *testing.T) {
	f := sampleFacts()
	f.UTC = true
	if found := findingsOfRule("type-rewrites", checkFiles(f, "ALTER TABLE big ALTER at TYPE timestamptz")); len(found) > 0 {
		t.Errorf("got %v, want no finding", formatFindings(found))
	}
}

func TestLintFindingsFollowSearchPathAndTableRenames(t *testing.T) {
	f := sampleFacts()
	f.Tables["app.big"] = schema.Table{Kind: schema.OrdinaryTable}
	for sql, tables := range map[string]string{
		"SET LOCAL search_path = app, public; DROP TABLE big":   "app.big",
		"SET LOCAL search_path = app, public; DROP TABLE small": "public.small",
		"DROP TABLE app.big": "app.big",
		"ALTER TABLE big RENAME TO big_old; CREATE TABLE big (id bigint); DROP TABLE big": "",
		"CREATE TABLE t (a int); DROP TABLE t; ALTER TABLE big RENAME TO t; DROP TABLE t": "public.t",
		"ALTER TABLE big RENAME TO big_old; DROP TABLE big_old":                           "public.big_old",
	} {
		var got []string
		for _, found := range findingsOfRule("drop-table", checkFiles(f, sql)) {
			got = append(got, found.Table)
		}
		if strings.Join(got, " ") != tables {
			t.Errorf("%s: %v, want %s", sql, got, tables)
		}
	}
}

func TestSaferSQLQuotesRelationNamesOnlyIfNeeded(t *testing.T) {
	for key, want := range map[string]string{
		"public.orders": "orders", "app.orders": "app.orders", "public.Order": `"Order"`, "public.order": `"order"`, `app.a"b`: `app."a""b"`, "public.two words": `"two words"`,
	} {
		if got := safersql.Relation(key); got != want {
			t.Errorf("%s: %s, want %s", key, got, want)
		}
	}
}

// TestTypeChangePredictsRewriteAndRebuiltIndexes has a plain index, an index on an expression and an index with a condition for each column. PostgreSQL 14 to 18
// behaved as expected here.
func TestTypeChangePredictsRewriteAndRebuiltIndexes(t *testing.T) {
	facts := schema.Facts{UTC: true, SearchPath: []string{"public"}, BinaryCoercible: binaryCoercibleTypes, Domains: map[string]schema.Domain{
		"public.short": {BaseType: "pg_catalog.varchar", Type: "character varying(20)"}, "public.filled": {BaseType: "pg_catalog.text", Type: "text", HasConstraints: true},
	}}
	for _, c := range []struct{ from, to, want string }{
		{"character varying(20)", "varchar(20)", "expression condition"},
		{"character varying(20)", "varchar(30)", "expression condition"},
		{"character varying(20)", "varchar(19)", "rewrites"},
		{"character varying(20)", "varchar", "expression condition"},
		{"character varying", "varchar(20)", "rewrites"},
		{"character varying(20)", "text", "expression condition"},
		{"character varying(20)", "citext", "plain expression condition"},
		{"character varying(20)", "public.citext", "plain expression condition"},
		{"character varying(20)", "bpchar", "plain expression condition"},
		{"character varying(20)", "char(30)", "rewrites"},
		{"character varying(20)", "short", "expression condition"},
		{"character varying(20)", "filled", "rewrites"},
		{"short", "varchar(20)", "rewrites"}, // of a domain PostgreSQL forgets the length
		{"short", "varchar", "expression condition"},
		{"short", "text", "expression condition"},
		{"short", "short", "expression condition"},
		{"citext", "text", "plain expression condition"},
		{"character(10)", "char(20)", "rewrites"},
		{"bit varying(3)", "varbit(4)", "expression condition"},
		{"bit(4)", "varbit", "plain expression condition"},
		{"bit(4)", "varbit(9)", "rewrites"},
		{"numeric(10,2)", "numeric(12,2)", "expression condition"},
		{"numeric(10,2)", "numeric(12)", "rewrites"},
		{"numeric(10,2)", "numeric", "expression condition"},
		{"timestamp(3) without time zone", "timestamp(6)", "expression condition"},
		{"timestamp without time zone", "timestamp(3)", "rewrites"},
		{"timestamp without time zone", "timestamptz", "plain expression condition"},
		{"timestamp without time zone", "timestamp(6)", "expression condition"},
		{"timestamp without time zone", "timestamp(6) with time zone", "plain expression condition"},
		{"integer", "int8", "rewrites"},
		{"integer[]", "int4[]", "expression condition"},
		{"character varying(20)[]", "varchar(30)[]", "rewrites"},
		{"text[]", "varchar[]", "rewrites"},
		{"text", "varchar", "expression condition"},
		{"text", "varchar(20)", "rewrites"},
		{"text", "text COLLATE \"C\"", "plain expression condition"},
	} {
		column := schema.Column{Name: "a", Type: c.from}
		if c.from == "short" || c.from == "citext" {
			column.TypeKey = "public." + c.from
		}
		facts.Tables = map[string]schema.Table{"public.t": {Columns: []schema.Column{column}, Indexes: []schema.Index{
			{Name: "plain", Columns: []string{"a"}, TypeOrderedColumns: []string{"a"}},
			{Name: "of_another_order", Columns: []string{"a"}},
			{Name: "expression", Columns: []string{""}, ExpressionColumns: []string{"a"}},
			{Name: "condition", Columns: []string{"b"}, TypeOrderedColumns: []string{"b"}, ExpressionColumns: []string{"a"}},
		}}}
		change := script.Parse([]byte("ALTER TABLE t ALTER a TYPE " + c.to)).Statements[0].Node.GetAlterTableStmt().GetCmds()[0].GetAlterTableCmd()
		got := facts.PredictTypeChange("public.t", change)
		effect := strings.Join(got.RebuiltIndexes, " ")
		if got.RewritesRows {
			effect = "rewrites"
		}
		if effect != c.want {
			t.Errorf("%s to %s: got %s, want %s", c.from, c.to, effect, c.want)
		}
	}
}
