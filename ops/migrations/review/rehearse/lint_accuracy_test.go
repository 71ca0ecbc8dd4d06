package rehearse

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/migrations/review/livefacts"
	"github.com/dbbot/dbbot/ops/testkit"
)

var judgeAll = flag.Bool("judge-all", false, "judge every history of testdata/judged, with rehearsals, and not one alone")

// sampleHistory is a database with rows, and the migrations that run in it one after the other.
type sampleHistory struct {
	name, seed string
	role       string   // that runs the files; empty for a superuser
	files      []string // the first line of each is "-- file: " and its name
}

func readHistories(tb testing.TB) (all []sampleHistory) {
	tb.Helper()
	names, _ := filepath.Glob("testdata/judged/*.sql") // fails only for an invalid pattern
	for _, name := range names {
		all = append(all, readHistory(tb, name))
	}
	return all
}

func readHistory(tb testing.TB, path string) sampleHistory {
	tb.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		tb.Fatal(err)
	}
	parts := strings.Split(string(text), "\n-- file: ")
	h := sampleHistory{name: strings.TrimSuffix(filepath.Base(path), ".sql"), seed: parts[0], files: parts[1:]}
	if first, _, _ := strings.Cut(h.seed, "\n"); strings.HasPrefix(first, "-- role: ") {
		h.role = strings.TrimPrefix(first, "-- role: ")
	}
	return h
}

// TestLintFindingsMatchServerBehaviorInOver99PercentOfFiles runs whole histories on tables with rows. It compares the linter's findings about each
// file with what the server then locked, rewrote, scanned and refused. By default it runs two histories with the rules
// alone. With -judge-all it runs all histories, also with rehearsals, and prints the counts.
func TestLintFindingsMatchServerBehaviorInOver99PercentOfFiles(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	all := readHistories(t)
	if !*judgeAll {
		all = slices.DeleteFunc(all, func(h sampleHistory) bool { return h.name != "fleet" && h.name != "rights" })
	}
	for _, way := range []string{"by the rules", "with rehearsals"} {
		if way == "with rehearsals" && !*judgeAll {
			continue
		}
		t.Run(way, func(t *testing.T) {
			var sum accuracyCounts
			var adding sync.Mutex
			t.Run("histories", func(t *testing.T) {
				for _, h := range all {
					t.Run(h.name, func(t *testing.T) {
						t.Parallel()
						counts := measureAccuracy(t, h, way == "with rehearsals")
						adding.Lock()
						defer adding.Unlock()
						sum.add(counts)
					})
				}
			})
			t.Log(sum)
			if sum.files < 20 || 100*sum.alarms >= sum.files || 100*sum.misses >= sum.files {
				t.Errorf("got %s, want at least 20 files, and under 1 %% of false alarms and of misses", sum)
			}
		})
	}
}

// accuracyCounts counts files with a warning that the server did not confirm, and files without a warning that needed one.
type accuracyCounts struct{ files, alarms, misses int }

func (a *accuracyCounts) add(o accuracyCounts) {
	a.files, a.alarms, a.misses = a.files+o.files, a.alarms+o.alarms, a.misses+o.misses
}

func (a accuracyCounts) String() string {
	return fmt.Sprintf("%d files, %d false alarms, %d misses", a.files, a.alarms, a.misses)
}

func measureAccuracy(t *testing.T, h sampleHistory, rehearse bool) (sum accuracyCounts) {
	t.Helper()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, h.seed, "ANALYZE")
	as := url
	if h.role != "" {
		as = clustertest.URLForRole(t, url, h.role, "k")
	}
	conn, owner, migrator := connectUnprepared(t, as), clustertest.Connect(t, withApplicationName(url)), clustertest.Connect(t, withApplicationName(as))
	planner := openForPlans(t, as)
	rehearser := New(discardLogger())
	defer rehearser.Close()
	for _, text := range h.files {
		name, sql, _ := strings.Cut(text, "\n")
		step := parseSteps(sql)
		facts := readPlanFacts(t, planner, step)
		var rehearsedFailure *Failure
		if rehearse {
			trace := rehearseSteps(t, rehearser, sameServerOptions(t, url), step)
			if trace.refusalText() != "" || trace.stopText() != "" {
				t.Errorf("%s: got %s%s, want a complete rehearsal", name, trace.refusalText(), trace.stopText())
			}
			trace.AddToSteps(step)
			rehearsedFailure = trace.Failure
		}
		found, work := lint.CheckAndEstimate(step, facts)
		var hidden []string
		var before map[string]string
		if h.role != "" {
			hidden, before = findTablesWithHiddenRows(t, owner, migrator), readPrivileges(t, owner)
		}
		w, err := newLockTracer(t.Context(), conn, true)
		if err != nil {
			t.Fatal(err)
		}
		var actual Observation
		p := &fileRunner{lockTracer: w, trace: &actual}
		if err := p.runSteps(t.Context(), step); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if err := p.exec(t.Context(), "ROLLBACK"); err != nil {
			t.Fatal(err)
		}
		clustertest.Exec(t, url, "ANALYZE")
		sum.files++
		alarms, misses := compareWithTrace(facts, step[0], found, work[0], actual)
		if f := actual.Failure; f != nil && isSchemaFailure(f) && rehearse && rehearsedFailure == nil {
			misses = append(misses, "it fails, and the rehearsal went through: "+f.Message)
		}
		if rehearsedFailure != nil && !rehearsedFailure.Certain {
			t.Logf("%s: %s", name, rehearsedFailure.Doubt.String())
		}
		if actual.Failure == nil && h.role != "" {
			about := func(rule string, is bool) {
				switch reported := slices.ContainsFunc(found, func(f lint.Finding) bool { return f.Rule == rule }); {
				case reported && !is:
					alarms = append(alarms, rule+", and it is not so")
				case is && !reported:
					misses = append(misses, "nobody says "+rule)
				}
			}
			about("grants-missing", hasLostPrivileges(before, readPrivileges(t, owner)))
			about("rows-hidden", slices.ContainsFunc(step[0].Script.Statements, func(s script.Statement) bool {
				return (s.Tag == "UPDATE" || s.Node.GetCreateTableAsStmt() != nil) && slices.ContainsFunc(hidden, func(table string) bool { return strings.Contains(s.Text, table) })
			}) && !strings.Contains(sql, "NO FORCE") && !strings.Contains(sql, "USING (true)"))
		}
		if len(alarms) > 0 {
			sum.alarms++
		}
		if len(misses) > 0 {
			sum.misses++
		}
		for _, a := range append(alarms, misses...) {
			t.Logf("%s: %s", name, a)
		}
	}
	return sum
}

// withApplicationName returns a URL whose sessions count as dbbot's own. Otherwise dbbot would measure how busy the tables are.
func withApplicationName(url string) string {
	separator := "?"
	if strings.Contains(url, "?") {
		separator = "&"
	}
	return url + separator + "application_name=dbbot"
}

// findTablesWithHiddenRows returns the tables of which a role sees only some rows.
func findTablesWithHiddenRows(t *testing.T, owner, migrator *pgx.Conn) (tables []string) {
	t.Helper()
	const count = `SELECT relname::text, (xpath('/row/n/text()', query_to_xml(format('SELECT count(*) AS n FROM %s', oid::regclass), false, true, '')))[1]::text
		FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind = 'r' AND has_table_privilege(oid, 'SELECT')`
	all := queryMap(t, owner, count)
	for table, n := range queryMap(t, migrator, count) {
		if all[table] != n {
			tables = append(tables, table)
		}
	}
	return tables
}

// readPrivileges returns for each object whether the application may use it. For relations it includes their options, and for
// functions whether everybody may call them.
func readPrivileges(t *testing.T, owner *pgx.Conn) map[string]string {
	t.Helper()
	return queryMap(t, owner, `SELECT relname::text, has_table_privilege('tenant', oid, 'SELECT') || ' ' || coalesce(reloptions::text, '')
		FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'v')
		UNION ALL SELECT oid::regprocedure::text, has_function_privilege('tenant', oid, 'EXECUTE') || ' ' || has_function_privilege('public', oid, 'EXECUTE') FROM pg_proc WHERE oid >= 16384
		UNION ALL SELECT nspname::text, has_schema_privilege('tenant', oid, 'USAGE')::text FROM pg_namespace WHERE oid >= 16384 AND nspname NOT LIKE 'pg\_%'`)
}

// hasLostPrivileges reports whether an existing object has become less readable, or a new one is not readable.
func hasLostPrivileges(before, after map[string]string) bool {
	for name, now := range after {
		was, there := before[name]
		if there && was != now && strings.HasPrefix(was, "true") || !there && strings.HasPrefix(now, "false") {
			return true
		}
	}
	return false
}

func queryMap(t *testing.T, c *pgx.Conn, sql string) map[string]string {
	t.Helper()
	rows, err := c.Query(t.Context(), sql)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]string{}
	var key, value string
	if _, err := pgx.ForEachRow(rows, []any{&key, &value}, func() error { all[key] = value; return nil }); err != nil {
		t.Fatal(err)
	}
	return all
}

func openForPlans(t *testing.T, url string) *apply.Conn {
	t.Helper()
	c, err := apply.Open(t.Context(), apply.Options{Alias: "orders", URL: ops.Secret(url), Tool: planner.GolangMigrate})
	testkit.FailOnError(t, err)
	t.Cleanup(c.Close)
	return c
}

func readPlanFacts(t *testing.T, c *apply.Conn, step []lint.ParsedStep) schema.Facts {
	t.Helper()
	names := []string{}
	for _, n := range lint.MentionedNames(step) {
		names = append(names, n.Name)
	}
	facts, err := livefacts.NewReader(c).ReadPlanFacts(t.Context(), names, step)
	if err != nil {
		t.Fatal(err)
	}
	return facts
}

// longWorkRules has the rules that warn about work on many rows while others wait, and failing those that predict a failure.
var (
	longWorkRules = []string{
		"index-blocks-writes", "reindex-blocks", "unique-blocks", "check-scans", "foreign-key-scans", "set-not-null-scans", "validate-in-same-transaction", "column-rewrites",
		"type-rewrites", "type-rebuilds-indexes", "table-rewrites", "attach-scans", "default-partition-scans", "rewritten-in-place", "refresh-closes-view", "lock-held",
		"change-without-where", "many-rows", "drop-locks-referenced", "seen-in-rehearsal",
	}
	failureRules = []string{"not-null-without-default", "needs-superuser", "cannot-run", "not-understood", "lacks-right", "rows-in-the-way", "events-pending"}
)

// isSchemaFailure has failures that follow from the schema alone and that no rule predicts.
func isSchemaFailure(f *Failure) bool {
	return slices.Contains(schemaErrorCodes, f.Code) && f.Code != pgerrcode.InsufficientPrivilege
}

// compareWithTrace lists the warnings that the server did not confirm, and the effects without a warning. Work on tables below
// 10,000 rows is fast. For larger ones, a note with an estimated time counts as a warning, because only that time decides the level.
func compareWithTrace(
	facts schema.Facts, step lint.ParsedStep, found []lint.Finding, work []lint.StatementWork, actual Observation,
) (alarms, misses []string) {
	findRule := func(rules []string, statement int) string {
		for _, f := range found {
			isTimed := f.IsAboutLock && f.Statement >= 0 && work[f.Statement].Duration > 0 && facts.TableWithPartitions(f.Table).Rows >= 10_000
			if f.Statement == statement && (f.Level != lint.Note || isTimed) && slices.Contains(rules, f.Rule) {
				return f.Rule
			}
		}
		return ""
	}
	large := func(relation string) bool { return facts.Tables[relation].Rows >= 10_000 }
	isTableLocked := false    // an earlier statement has locked a table that others use
	held := map[string]bool{} // tables for which others wait because of an earlier statement
	for n, s := range actual.Steps[0].Statements {
		if !s.Traced {
			continue
		}
		tag := fmt.Sprintf("statement %d, %s", n+1, step.Script.Statements[n].Tag)
		if step.Script.Statements[n].Node.GetTruncateStmt() != nil { // later statements have no rows to work on
			large = func(string) bool { return false }
		}
		heavy, blocks := false, isTableLocked
		for _, l := range s.Trace.Locks {
			heavy = heavy || large(l.Relation) && (l.Rewrite || l.Scan)
			held[l.Relation] = held[l.Relation] || l.BlockedAccess() != ""
			blocks = blocks || held[l.Relation] && facts.Tables[l.Relation].Rows != 0
			isTableLocked = isTableLocked || l.Mode == locking.AccessExclusive && facts.Tables[l.Relation].Rows != 0
		}
		reported := findRule(longWorkRules, n)
		changes := reported == "change-without-where" || reported == "many-rows" // these rules warn about many locked rows, whatever the statement is
		switch {
		case heavy && blocks && reported == "":
			misses = append(misses, fmt.Sprintf("%s works on many rows behind a closed door, and nobody warns: %s", tag, formatLocks(s.Trace.Locks)))
		case reported != "" && !changes && (!heavy || !blocks):
			alarms = append(alarms, fmt.Sprintf("%s: %s, and it is over at once: %s", tag, reported, formatLocks(s.Trace.Locks)))
		}
		if failed := findRule(failureRules, n); failed != "" {
			alarms = append(alarms, fmt.Sprintf("%s: %s, and it went through", tag, failed))
		}
		misses = append(misses, listLockDifferences(tag, large, work[n].Locks, s.Trace)...)
	}
	if f := actual.Failure; f != nil && !isSchemaFailure(f) && findRule(failureRules, f.Statement)+findRule(failureRules, -1) == "" {
		misses = append(misses, fmt.Sprintf("statement %d fails, and nobody says so: %s", f.Statement+1, f.Message))
	}
	return alarms, misses
}

// listLockDifferences returns the findings about waiting sessions that differ from what the server did to large tables.
func listLockDifferences(tag string, large func(string) bool, reported []locking.Lock, seen lint.StatementTrace) (all []string) {
	for _, l := range seen.Locks {
		i := slices.IndexFunc(reported, func(s locking.Lock) bool { return s.Relation == l.Relation })
		if !large(l.Relation) || l.Mode == "" {
			continue
		}
		if i < 0 && l.BlockedAccess() != "" || i >= 0 && (reported[i].Rewrite != l.Rewrite || reported[i].BlockedAccess() != l.BlockedAccess() && seen.HeldModes[l.Relation] == "") {
			all = append(all, fmt.Sprintf("%s: said %s, did %s", tag, formatLocks(reported), formatLocks(seen.Locks)))
		}
	}
	return all
}
