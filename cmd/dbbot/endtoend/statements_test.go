package endtoend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// statementRunner runs statements for /db run like an approved request. It has its own server, because statements about roles affect
// a whole server.
type statementRunner struct {
	commands parse.CommandSet
	url      string
	shop     *pgx.Conn
	requests map[approval.RequestID]approval.Request
}

func (s *statementRunner) FindRequest(_ context.Context, id approval.RequestID) (approval.Request, error) {
	return s.requests[id], nil
}

func (s *statementRunner) ListRequests(context.Context, approval.Filter) ([]approval.Request, error) {
	return nil, nil
}

func (s *statementRunner) ReadCardLinks(context.Context, []approval.RequestID) (map[approval.RequestID]string, error) {
	return nil, nil
}

func newStatementRunner(t *testing.T, schema string) *statementRunner {
	t.Helper()
	server := clustertest.Start(t, nil)
	clustertest.Exec(t, server.URL("postgres"), "CREATE DATABASE orders")
	c := &statementRunner{url: server.URL("orders"), requests: map[approval.RequestID]approval.Request{}}
	clustertest.Exec(t, c.url, schema)
	c.shop = clustertest.Connect(t, c.url)
	c.commands = c.commandsFor(c.url)
	return c
}

// commandsFor returns the commands for a configuration whose migrate_url has another role.
func (s *statementRunner) commandsFor(url string) parse.CommandSet {
	d := config.Database{Name: "orders", Environment: "staging", URL: ops.Secret(url)}
	kinds := policy.StatementKinds{"rows", "upkeep", "rights", "schema"}
	migrator := services.NewMigrations(
		config.Config{Databases: []config.Database{d}}, nil, nil, nil,
	)
	tools := wiredtest.Tools{
		Policy:  policy.Policy{Entries: []policy.Entry{{Environments: []string{"*"}, Run: kinds}}},
		Targets: []ops.Target{d.Target()}, Databases: map[string]command.Database{d.Name: {Provider: fakeProvider{}}},
		Requests: s, Statements: migrator.ForStatements(),
	}
	return tools.CommandSet()
}

// planLine plans a typed command, and returns a function that runs the plan.
func (s *statementRunner) planLine(ctx context.Context, line string) (run func(context.Context) (answer.View, error), err error) {
	call, err := s.commands.ParseLine(line)
	if err != nil {
		return nil, err
	}
	return s.planCall(ctx, call)
}

func (s *statementRunner) planCall(ctx context.Context, call command.BoundCall) (func(context.Context) (answer.View, error), error) {
	planned, err := call.Change.Plan(ctx)
	if err != nil {
		return nil, err
	}
	r := approval.Request{ID: approval.RequestID(len(s.requests) + 1), RequestedAt: time.Now().UTC().Truncate(time.Microsecond), Command: call.Path, Target: call.Targets[0]}
	s.requests[r.ID] = r
	return func(ctx context.Context) (answer.View, error) {
		return call.Change.Run(ctx, r, planned.Plan, func(string, int64, int64) {})
	}, nil
}

func (s *statementRunner) runLine(t *testing.T, line string) answer.View {
	t.Helper()
	run, err := s.planLine(t.Context(), line)
	if err != nil {
		t.Fatalf("%s: %s", line, ops.ErrorMessageWithHint(err, err.Error()))
	}
	view, err := run(t.Context())
	if err != nil {
		t.Fatalf("%s: %s", line, ops.ErrorMessageWithHint(err, err.Error()))
	}
	return view
}

// pressUndo presses the undo button of a result.
func (s *statementRunner) pressUndo(t *testing.T, view answer.View) {
	t.Helper()
	for _, part := range view.Parts {
		if part.Section != nil && len(part.Section.Buttons) > 0 {
			s.runLine(t, command.FormatCall(part.Section.Buttons[0].Call))
			return
		}
	}
	t.Errorf("%s has no undo button", view.Title)
}

const statementsSchemaSQL = `
CREATE TABLE orders (id int PRIMARY KEY, note text, total int, state text, customer int);
INSERT INTO orders SELECT n, 'note ' || n, n FROM generate_series(1, 1000) n;
CREATE INDEX orders_note ON orders (note);
CREATE INDEX orders_customer_2 ON orders (customer);
CREATE INDEX orders_state ON orders (state);
CREATE SEQUENCE bills AS int;
CREATE MATERIALIZED VIEW sums AS SELECT sum(total) FROM orders;
CREATE ROLE web;
CREATE ROLE dbbot;`

// Every kind of statement runs once, is recorded, has the announced effect, and can be undone if that is possible.
func TestEachStatementKindRunsOnceAndIsRecorded(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c := newStatementRunner(t, statementsSchemaSQL)
	for _, tt := range []struct {
		sql, wantText, before, after string
		undo                         bool
	}{
		{"UPDATE orders SET total = 0 WHERE id < 4", "SELECT sum(total)::text FROM orders", "500500", "500494", true},
		{"DELETE FROM orders WHERE id = 17", "SELECT count(*)::text FROM orders", "1000", "999", true},
		{"CREATE INDEX CONCURRENTLY ON orders (total)", "SELECT count(*)::text FROM pg_index WHERE indrelid = 'orders'::regclass AND indisvalid", "4", "5", true},
		{"DROP INDEX CONCURRENTLY orders_state", "SELECT coalesce(to_regclass('orders_state')::text, 'none')", "orders_state", "none", true},
		{"GRANT SELECT ON orders TO web", "SELECT has_table_privilege('web', 'orders', 'SELECT')::text", "false", "true", false},
		{"REVOKE SELECT ON orders FROM web", "SELECT has_table_privilege('web', 'orders', 'SELECT')::text", "true", "false", false},
		{"ALTER ROLE web IN DATABASE orders SET statement_timeout = '60s'", "SELECT coalesce(max(setconfig::text), 'none') FROM pg_db_role_setting", "none", "{statement_timeout=60s}", false},
		{"ALTER SEQUENCE bills AS bigint", "SELECT format_type(seqtypid, NULL) FROM pg_sequence WHERE seqrelid = 'bills'::regclass", "integer", "bigint", false},
		{"SELECT setval('bills', (SELECT max(id) FROM orders))", "SELECT last_value::text FROM bills", "1", "1000", false},
		{"REFRESH MATERIALIZED VIEW sums", "SELECT sum::text FROM sums", "500500", "500500", false},
		{"REINDEX INDEX CONCURRENTLY orders_note", "SELECT count(*)::text FROM pg_index WHERE indexrelid = 'orders_note'::regclass AND indisvalid", "1", "1", false},
		{"VACUUM (ANALYZE) orders", "SELECT (relallvisible > 0)::text FROM pg_class WHERE relname = 'orders'", "false", "true", false},
		{"ANALYZE orders", "SELECT (reltuples > 900)::text FROM pg_class WHERE relname = 'orders'", "true", "true", false},
	} {
		if is := worldtest.QueryText(t, c.shop, tt.wantText); is != tt.before {
			t.Errorf("before %s: got %s, want %s", tt.sql, is, tt.before)
		}
		done := c.runLine(t, "run "+tt.sql+" orders")
		if is := worldtest.QueryText(t, c.shop, tt.wantText); is != tt.after {
			t.Errorf("after %s: got %s, want %s", tt.sql, is, tt.after)
		}
		n := worldtest.QueryText(t, c.shop,
			"SELECT count(*)::text FROM dbbot_migrations.steps WHERE finished IS NOT NULL "+
				"AND request = (SELECT max(request) FROM dbbot_migrations.steps)")
		if n != "1" {
			t.Errorf("%s is recorded %s times, want once", tt.sql, n)
		}
		if !tt.undo {
			continue
		}
		c.pressUndo(t, done)
		if is := worldtest.QueryText(t, c.shop, tt.wantText); is != tt.before {
			t.Errorf("after the undo of %s: got %s, want %s", tt.sql, is, tt.before)
		}
	}
}

// shownSQL matches SQL in the expected answers of the command tests.
var shownSQL = regexp.MustCompile(`\b(?:ALTER|ANALYZE|CREATE|DELETE|DROP|GRANT|REFRESH|REINDEX|REVOKE|SELECT|UPDATE|VACUUM) [^;\n]*;`)

// After a waiting statement is cancelled, it has no effect, its session is gone, and it can be requested again.
func TestCancelledStatementLeavesNoChangeOrSession(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c := newStatementRunner(t, statementsSchemaSQL)
	other := clustertest.Connect(t, c.url)
	const state = `SELECT concat((SELECT sum(total) FROM orders), ' ', (SELECT count(*) FROM pg_index WHERE indrelid = 'orders'::regclass), ' ',
		(SELECT count(*) FROM pg_class WHERE relname LIKE 'kept\\_%' AND relkind = 'r'))`
	before := worldtest.QueryText(t, c.shop, state)
	const isQueued = "SELECT EXISTS (SELECT FROM pg_locks WHERE NOT granted)::text"
	const isLooking = `SELECT EXISTS (SELECT FROM pg_stat_activity
		WHERE application_name LIKE 'dbbot migration %' AND query LIKE '%virtualtransaction%')::text`
	const undone = "Stopped. No changes of the statement remain."
	for _, test := range []struct{ sql, isWaitingSQL, want string }{
		{"UPDATE orders SET total = 0", isQueued, undone},
		{"CREATE INDEX CONCURRENTLY orders_total ON orders (total)", isQueued, undone},
		{"VACUUM orders", isLooking, "Stopped. Nothing was run."},
	} {
		sql := test.sql
		for _, hold := range []string{"BEGIN", "LOCK TABLE orders IN SHARE UPDATE EXCLUSIVE MODE", "UPDATE orders SET note = note WHERE id = 1", "UPDATE pg_class SET relname = relname WHERE relname = 'orders'"} {
			if _, err := other.Exec(t.Context(), hold); err != nil {
				t.Fatal(err)
			}
		}
		run, err := c.planLine(t.Context(), "run "+sql+" orders")
		if err != nil {
			t.Fatal(sql, ops.ErrorMessageWithHint(err, err.Error()))
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { _, err := run(ctx); ended <- err }()
		for worldtest.QueryText(t, c.shop, test.isWaitingSQL) == "false" && len(ended) == 0 {
		}
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) || ops.ErrorMessage(err, "") != test.want {
			t.Errorf("%s: error = %v, want a cancellation without changes", sql, err)
		}
		if _, err := other.Exec(t.Context(), "ROLLBACK"); err != nil {
			t.Fatal(err)
		}
		if is := worldtest.QueryText(t, c.shop, state); is != before {
			t.Errorf("after %s was cancelled: got %s, want %s", sql, is, before)
		}
		n := worldtest.QueryText(t, c.shop,
			"SELECT count(*)::text FROM pg_stat_activity "+
				"WHERE datname = 'orders' AND state <> 'idle' AND pid <> pg_backend_pid()")
		if n != "0" {
			t.Errorf("%s has left %s sessions, want 0", sql, n)
		}
	}
}

// dbbot refuses a request if its role cannot run it, for example to grant rights that the role does not have, or to change
// rows that a policy hides from it.
func TestStatementIsRefusedIfRoleLacksRights(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c := newStatementRunner(t, statementsSchemaSQL)
	owner, url := clustertest.NewRole(t, c.url, "owner", "")
	clustertest.Exec(t, c.url, "GRANT CREATE ON DATABASE orders TO "+owner, "ALTER TABLE orders OWNER TO "+owner, "ALTER TABLE orders ENABLE ROW LEVEL SECURITY")
	c.commands = c.commandsFor(url)
	c.runLine(t, "run UPDATE orders SET total = 0 WHERE id = 1 orders")
	for sql, may := range map[string]bool{"GRANT SELECT ON orders TO web": true, "GRANT pg_monitor TO web": false, "GRANT SELECT ON pg_authid TO web": false} {
		if _, err := c.planLine(t.Context(), "run "+sql+" orders"); (err == nil) != may {
			t.Errorf("%s by the owner: error = %v, want allowed: %v", sql, err, may)
		}
	}
	clustertest.Exec(t, c.url, "ALTER TABLE orders FORCE ROW LEVEL SECURITY")
	if _, err := c.planLine(t.Context(), "run UPDATE orders SET total = 0 WHERE id = 2 orders"); !strings.Contains(ops.ErrorMessageWithHint(err, ""), "row-level security") {
		t.Errorf("error = %v, want one about row-level security", err)
	}
}

// fakeProvider is a provider whose copies are on another host.
type fakeProvider struct{ restorepoint.Service }

func (fakeProvider) ReadHistory(context.Context) (restorepoint.History, error) {
	return restorepoint.History{Service: "Neon", Copies: []restorepoint.Copy{{Name: "dbbot-look-7", CreatedAt: time.Now(), Host: "127.0.0.2"}}}, nil
}

// Deleted rows come back from a provider's copy, which only differs in its address.
func TestDeletedRowsAreRestoredFromProviderCopy(t *testing.T) {
	testkit.SkipIfShort(t)
	testkit.SkipUnlessLinux(t, "the address 127.0.0.2")
	t.Parallel()
	c, then := newStatementRunner(t, statementsSchemaSQL), newStatementRunner(t, statementsSchemaSQL)
	live, err := pgx.ParseConfig(c.url)
	if err != nil {
		t.Fatal(err)
	}
	was, err := pgx.ParseConfig(then.url)
	if err != nil {
		t.Fatal(err)
	}
	clustertest.Exec(t, then.url, "ALTER ROLE postgres PASSWORD '"+live.Password+"'")
	proxy, err := net.Listen("tcp", fmt.Sprintf("127.0.0.2:%d", live.Port))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = proxy.Close() })
	go func() {
		for {
			from, err := proxy.Accept()
			if err != nil {
				return
			}
			to, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", was.Port))
			if err != nil {
				_ = from.Close()
				continue
			}
			go func() { _, _ = io.Copy(to, from); _ = to.Close() }()
			go func() { _, _ = io.Copy(from, to); _ = from.Close() }()
		}
	}()
	clustertest.Exec(t, c.url, "DELETE FROM orders WHERE id < 6", "UPDATE orders SET total = 0 WHERE id = 7")
	const state = "SELECT concat(count(*), ' ', sum(total)) FROM orders"
	done := c.runLine(t, "restore rows dbbot-look-7 orders")
	if is := worldtest.QueryText(t, c.shop, state); is != "1000 500493" {
		t.Errorf("count and sum after the restore = %s, want 1000 500493", is)
	}
	c.pressUndo(t, done)
	if is := worldtest.QueryText(t, c.shop, state); is != "995 500478" {
		t.Errorf("count and sum after the undo = %s, want 995 500478", is)
	}
}

// numberPattern matches numbers, so that the test treats statements that only differ in a number as the same.
var numberPattern = regexp.MustCompile(`\d+`)

// Every statement in dbbot's answers runs if somebody requests it, or the refusal says what to do instead.
func TestRecommendedSQLRunsOrIsRefusedWithHint(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c := newStatementRunner(t, statementsSchemaSQL+`
		CREATE TABLE items (id int PRIMARY KEY, order_id int, state text, total int);
		ALTER TABLE items ADD CONSTRAINT items_total_check CHECK (total > 0) NOT VALID;
		CREATE INDEX items_state ON items (state);
		CREATE TABLE "Old Parcels" (id int);
		CREATE TABLE notes (id int);
		CREATE ROLE app; CREATE ROLE neondb_owner; CREATE ROLE ana SUPERUSER; CREATE ROLE "Night Job"; CREATE ROLE "watch""er";
		DO $$ BEGIN FOR n IN 0..19 LOOP EXECUTE 'CREATE INDEX report_' || n || ' ON notes (id)'; END LOOP; END $$`)
	files, err := filepath.Glob("../../../commands/*/testdata/*.golden")
	if err != nil || len(files) == 0 {
		t.Fatal("no answers", err)
	}
	var all []string
	for _, file := range files {
		name := filepath.Base(file)
		if strings.HasPrefix(name, "migrate_") || strings.HasPrefix(name, "setup_") || slices.Contains([]string{"cards.golden", "glance.golden", "advice.golden"}, name) {
			continue // these belong into a migration, or need a superuser
		}
		answer, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, sql := range shownSQL.FindAllString(string(answer), -1) {
			if parsed := script.Parse([]byte(sql)); parsed.ParseError == "" && !strings.Contains(sql, "…") {
				all = append(all, sql)
			}
		}
	}
	slices.SortFunc(all, func(a, b string) int { // create objects before the statements that use them, and drop objects last
		order := func(sql string) int { return map[string]int{"CREA": -1, "DROP": 1}[sql[:4]] }
		return cmp.Or(cmp.Compare(order(a), order(b)), strings.Compare(a, b))
	})
	all = slices.CompactFunc(all, func(a, b string) bool {
		return numberPattern.ReplaceAllString(a, "") == numberPattern.ReplaceAllString(b, "")
	})
	ran := 0
	for _, sql := range all {
		run, err := c.planLine(t.Context(), "run "+sql+" orders")
		if err == nil {
			_, err = run(t.Context())
			ran++
		}
		refused, _ := errors.AsType[*ops.Error](err)
		if err != nil && (refused == nil || refused.Hint == "") || run != nil && err != nil {
			t.Errorf("%s: want success or a refusal with a hint, got: %s", sql, ops.ErrorMessageWithHint(err, err.Error()))
		} else if err != nil {
			t.Logf("%s is refused: %s", sql, refused.MessageWithHint())
		}
	}
	if ran < 20 {
		t.Errorf("%d of %d statements ran, want at least 20", ran, len(all))
	}
}
