package rehearse

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/apply"
	"github.com/dbbot/dbbot/ops/migrate/lint"
	"github.com/dbbot/dbbot/ops/migrate/lint/locking"
	"github.com/dbbot/dbbot/ops/migrate/lint/schema"
	"github.com/dbbot/dbbot/ops/migrate/script"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"
)

var judgeAll = flag.Bool("judge-all", false, "judge every history of testdata/judged, with rehearsals, and not one alone")

// history is a database with rows, and the migrations that run in it one after the other.
type history struct {
	name, seed string
	role       string   // that runs the files; empty for a superuser
	files      []string // the first line of each is "-- file: " and its name
}

func histories(tb testing.TB) (all []history) {
	tb.Helper()
	names, _ := filepath.Glob("testdata/judged/*.sql") // fails only for an invalid pattern
	for _, name := range names {
		all = append(all, readHistory(tb, name))
	}
	return all
}

func readHistory(tb testing.TB, path string) history {
	tb.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		tb.Fatal(err)
	}
	parts := strings.Split(string(text), "\n-- file: ")
	h := history{name: strings.TrimSuffix(filepath.Base(path), ".sql"), seed: parts[0], files: parts[1:]}
	if first, _, _ := strings.Cut(h.seed, "\n"); strings.HasPrefix(first, "-- role: ") {
		h.role = strings.TrimPrefix(first, "-- role: ")
	}
	return h
}

// TestTheAdviceAgainstAServer runs whole histories on tables with rows. It compares the linter's findings about each
// file with what the server then locked, rewrote, scanned and refused. By default it runs two histories with the rules
// alone. With -judge-all it runs all histories, also with rehearsals, and prints the counts.
func TestTheAdviceAgainstAServer(t *testing.T) {
	clustertest.SkipIfShort(t)
	t.Parallel()
	all := histories(t)
	if !*judgeAll {
		all = slices.DeleteFunc(all, func(h history) bool { return h.name != "fleet" && h.name != "rights" })
	}
	for _, way := range []string{"by the rules", "with rehearsals"} {
		if way == "with rehearsals" && !*judgeAll {
			continue
		}
		t.Run(way, func(t *testing.T) {
			var sum tally
			var adding sync.Mutex
			t.Run("histories", func(t *testing.T) {
				for _, h := range all {
					t.Run(h.name, func(t *testing.T) {
						t.Parallel()
						counts := judged(t, h, way == "with rehearsals")
						adding.Lock()
						defer adding.Unlock()
						sum.add(counts)
					})
				}
			})
			t.Log(sum)
			if sum.files < 20 || 100*sum.alarms >= sum.files || 100*sum.misses >= sum.files {
				t.Errorf("the advice is not what the server does: %s", sum)
			}
		})
	}
}

// tally counts files with a warning that the server did not confirm, and files without a warning that needed one.
type tally struct{ files, alarms, misses int }

func (t *tally) add(o tally) {
	t.files, t.alarms, t.misses = t.files+o.files, t.alarms+o.alarms, t.misses+o.misses
}

func (t tally) String() string {
	return fmt.Sprintf("%d files, %d false alarms, %d misses", t.files, t.alarms, t.misses)
}

func judged(t *testing.T, h history, rehearse bool) (sum tally) {
	t.Helper()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, h.seed, "ANALYZE")
	as := url
	if h.role != "" {
		as = clustertest.URLForRole(t, url, h.role, "k")
	}
	conn, owner, mover := unprepared(t, as), clustertest.Connect(t, named(url)), clustertest.Connect(t, named(as))
	rooms := New(quiet())
	defer rooms.Close()
	for _, text := range h.files {
		name, sql, _ := strings.Cut(text, "\n")
		step := steps(sql)
		facts := factsFor(t, as, step)
		var foreseen *Failure
		if rehearse {
			trace := rooms.Rehearse(context.Background(), beside(t, url), step)
			if trace.RefusalReason != "" || trace.StopReason != "" {
				t.Errorf("%s: not rehearsed: %s%s", name, trace.RefusalReason, trace.StopReason)
			}
			seeing(step, trace)
			foreseen = trace.Failure
		}
		found, work := lint.CheckAndEstimate(step, facts)
		var hidden []string
		var before map[string]string
		if h.role != "" {
			hidden, before = rowsHidden(t, owner, mover), readable(t, owner)
		}
		w, err := newLockTracer(t.Context(), conn, true)
		if err != nil {
			t.Fatal(err)
		}
		var truth Trace
		p := &fileRunner{lockTracer: w, updateTrace: func(change func(*Trace)) { change(&truth) }}
		if err := p.runSteps(t.Context(), step); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if err := p.exec(t.Context(), "ROLLBACK"); err != nil {
			t.Fatal(err)
		}
		clustertest.Exec(t, url, "ANALYZE")
		sum.files++
		alarms, misses := compared(facts, step[0], found, work[0], truth)
		if f := truth.Failure; f != nil && ofRehearsals(f) && rehearse && foreseen == nil {
			misses = append(misses, "it fails, and the rehearsal went through: "+f.Message)
		}
		if foreseen != nil && !foreseen.Certain {
			t.Logf("%s: %s", name, foreseen.Doubt)
		}
		if truth.Failure == nil && h.role != "" {
			about := func(rule string, is bool) {
				switch said := slices.ContainsFunc(found, func(f lint.Finding) bool { return f.Rule == rule }); {
				case said && !is:
					alarms = append(alarms, rule+", and it is not so")
				case is && !said:
					misses = append(misses, "nobody says "+rule)
				}
			}
			about("grants-missing", lessReadable(before, readable(t, owner)))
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

// named returns a URL whose sessions count as dbbot's own. Otherwise dbbot would measure how busy the tables are.
func named(url string) string {
	separator := "?"
	if strings.Contains(url, "?") {
		separator = "&"
	}
	return url + separator + "application_name=dbbot"
}

// rowsHidden returns the tables of which a role sees only some rows.
func rowsHidden(t *testing.T, owner, mover *pgx.Conn) (tables []string) {
	t.Helper()
	const count = `SELECT relname::text, (xpath('/row/n/text()', query_to_xml(format('SELECT count(*) AS n FROM %s', oid::regclass), false, true, '')))[1]::text
		FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind = 'r' AND has_table_privilege(oid, 'SELECT')`
	all := pairs(t, owner, count)
	for table, n := range pairs(t, mover, count) {
		if all[table] != n {
			tables = append(tables, table)
		}
	}
	return tables
}

// readable returns for each object whether the application may use it. For relations it includes their options, and for
// functions whether everybody may call them.
func readable(t *testing.T, owner *pgx.Conn) map[string]string {
	t.Helper()
	return pairs(t, owner, `SELECT relname::text, has_table_privilege('tenant', oid, 'SELECT') || ' ' || coalesce(reloptions::text, '')
		FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'v')
		UNION ALL SELECT oid::regprocedure::text, has_function_privilege('tenant', oid, 'EXECUTE') || ' ' || has_function_privilege('public', oid, 'EXECUTE') FROM pg_proc WHERE oid >= 16384
		UNION ALL SELECT nspname::text, has_schema_privilege('tenant', oid, 'USAGE')::text FROM pg_namespace WHERE oid >= 16384 AND nspname NOT LIKE 'pg\_%'`)
}

// lessReadable reports whether an existing object has become less readable, or a new one is not readable.
func lessReadable(before, after map[string]string) bool {
	for name, now := range after {
		was, there := before[name]
		if there && was != now && strings.HasPrefix(was, "true") || !there && strings.HasPrefix(now, "false") {
			return true
		}
	}
	return false
}

func pairs(t *testing.T, c *pgx.Conn, sql string) map[string]string {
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

func factsFor(t *testing.T, url string, step []lint.ParsedStep) schema.Facts {
	t.Helper()
	c, err := apply.Open(t.Context(), apply.Options{Name: "orders", URL: ops.Secret(url), Tool: migrate.GolangMigrate})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	names := []string{}
	for _, n := range lint.MentionedNames(step) {
		names = append(names, n.Name)
	}
	facts, err := c.ReadPlanFacts(t.Context(), names, step)
	if err != nil {
		t.Fatal(err)
	}
	return facts
}

func seeing(step []lint.ParsedStep, trace Trace) {
	for i := range step {
		step[i].Traces = make([]*lint.StatementTrace, len(step[i].Script.Statements))
		for n := range step[i].Traces {
			if s, traced := trace.StatementAt(i, n); traced {
				step[i].Traces[n] = &s.Trace
			}
		}
	}
}

// long has the rules that warn about work on many rows while others wait, and failing those that predict a failure.
var (
	long = []string{
		"index-blocks-writes", "reindex-blocks", "unique-blocks", "check-scans", "foreign-key-scans", "set-not-null-scans", "validate-in-same-transaction", "column-rewrites",
		"type-rewrites", "type-rebuilds-indexes", "table-rewrites", "attach-scans", "default-partition-scans", "rewritten-in-place", "refresh-closes-view", "lock-held",
		"change-without-where", "many-rows", "drop-locks-referenced", "seen-in-rehearsal",
	}
	failing = []string{"not-null-without-default", "needs-superuser", "cannot-run", "not-understood", "lacks-right", "rows-in-the-way", "events-pending"}
)

// ofRehearsals has failures that follow from the schema alone and that no rule predicts.
func ofRehearsals(f *Failure) bool {
	return slices.Contains(schemaErrorCodes, f.Code) && f.Code != pgerrcode.InsufficientPrivilege
}

// compared lists the warnings that the server did not confirm, and the effects without a warning. Work on tables below
// 10,000 rows is fast.
func compared(facts schema.Facts, step lint.ParsedStep, found []lint.Finding, work []lint.StatementWork, truth Trace) (alarms, misses []string) {
	says := func(rules []string, statement int) string {
		for _, f := range found {
			if f.Statement == statement && f.Severity != lint.Note && slices.Contains(rules, f.Rule) {
				return f.Rule
			}
		}
		return ""
	}
	large := func(relation string) bool { return facts.Tables[relation].Rows >= 10_000 }
	shut := false             // an earlier statement has locked a table that others use
	held := map[string]bool{} // tables for which others wait because of an earlier statement
	for n, s := range truth.Steps[0].Statements {
		if !s.Traced {
			continue
		}
		tag := fmt.Sprintf("statement %d, %s", n+1, step.Script.Statements[n].Tag)
		if step.Script.Statements[n].Node.GetTruncateStmt() != nil { // later statements have no rows to work on
			large = func(string) bool { return false }
		}
		heavy, blocks := false, shut
		for _, l := range s.Trace.Locks {
			heavy = heavy || large(l.Relation) && (l.Rewrite || l.Scan)
			held[l.Relation] = held[l.Relation] || l.BlockedAccess() != ""
			blocks = blocks || held[l.Relation] && facts.Tables[l.Relation].Rows != 0
			shut = shut || l.Mode == locking.AccessExclusive && facts.Tables[l.Relation].Rows != 0
		}
		said := says(long, n)
		changes := said == "change-without-where" || said == "many-rows" // these rules warn about many locked rows, whatever the statement is
		switch {
		case heavy && blocks && said == "":
			misses = append(misses, fmt.Sprintf("%s works on many rows behind a closed door, and nobody warns: %s", tag, listed(s.Trace.Locks)))
		case said != "" && !changes && (!heavy || !blocks):
			alarms = append(alarms, fmt.Sprintf("%s: %s, and it is over at once: %s", tag, said, listed(s.Trace.Locks)))
		}
		if failed := says(failing, n); failed != "" {
			alarms = append(alarms, fmt.Sprintf("%s: %s, and it went through", tag, failed))
		}
		misses = append(misses, differing(tag, large, work[n].Locks, s.Trace)...)
	}
	if f := truth.Failure; f != nil && !ofRehearsals(f) && says(failing, f.Statement)+says(failing, -1) == "" {
		misses = append(misses, fmt.Sprintf("statement %d fails, and nobody says so: %s", f.Statement+1, f.Message))
	}
	return alarms, misses
}

// differing returns the findings about waiting sessions that differ from what the server did to large tables.
func differing(tag string, large func(string) bool, said []locking.Lock, seen lint.StatementTrace) (all []string) {
	for _, l := range seen.Locks {
		i := slices.IndexFunc(said, func(s locking.Lock) bool { return s.Relation == l.Relation })
		if !large(l.Relation) || l.Mode == "" {
			continue
		}
		if i < 0 && l.BlockedAccess() != "" || i >= 0 && (said[i].Rewrite != l.Rewrite || said[i].BlockedAccess() != l.BlockedAccess() && seen.HeldModes[l.Relation] == "") {
			all = append(all, fmt.Sprintf("%s: said %s, did %s", tag, listed(said), listed(seen.Locks)))
		}
	}
	return all
}
