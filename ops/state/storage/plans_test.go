package storage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// statementRecorder collects every statement that a store runs.
type statementRecorder struct {
	mu  sync.Mutex
	all []recordedStatement
}

type recordedStatement struct {
	sql  string
	args []any
}

func (s *statementRecorder) TraceQueryStart(ctx context.Context, _ *pgx.Conn, data pgx.TraceQueryStartData) context.Context {
	s.add(data.SQL, data.Args)
	return ctx
}

func (s *statementRecorder) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func (s *statementRecorder) TraceBatchStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData) context.Context {
	return ctx
}

func (s *statementRecorder) TraceBatchQuery(_ context.Context, _ *pgx.Conn, data pgx.TraceBatchQueryData) {
	s.add(data.SQL, data.Args)
}

func (s *statementRecorder) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData) {}

func (s *statementRecorder) add(sql string, args []any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if rewriter, ok := firstArg(args).(pgx.QueryRewriter); ok {
		sql, args, _ = rewriter.RewriteQuery(context.Background(), nil, sql, args)
	}
	s.all = append(s.all, recordedStatement{sql, args})
}

func firstArg(args []any) any {
	if len(args) == 0 {
		return nil
	}
	return args[0]
}

// With twenty thousand requests and their data, no call scans a whole table.
func TestStateStoreQueriesDoNotScanLargeTables(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	databaseURL := newStateDatabase(t)
	openStore(t, databaseURL)
	fillTables(t, databaseURL, 20_000)
	recorder := new(statementRecorder)
	s := openStore(t, databaseURL, func(o *Options) {
		o.MessagesFor = func(m approval.Transition) []Message {
			return []Message{{Key: fmt.Sprint(m.After.ID, m.Event, m.After.Version), Kind: NoticeMessage, Recipient: "C0DBOPS"}}
		}
	})
	traceStatements(t, s, recorder)
	callAllMethods(t, s)

	seen, n := map[string]bool{}, 0
	conn := clustertest.Connect(t, databaseURL)
	for _, st := range recorder.all {
		verb := strings.ToUpper(strings.Fields(st.sql)[0])
		if seen[st.sql] || !slices.Contains([]string{"SELECT", "UPDATE", "INSERT", "DELETE", "WITH"}, verb) {
			continue
		}
		seen[st.sql] = true
		n++
		for _, scan := range listSeqScans(t, conn, st) {
			t.Errorf("sequential scan of %s, want an index scan: %s", scan, st.sql)
		}
	}
	if n < 30 {
		t.Errorf("explained %d statements, want at least 30", n)
	}
	for _, st := range rareStatements {
		for _, scan := range listSeqScans(t, conn, st) {
			t.Errorf("sequential scan of %s, want an index scan: %s", scan, st.sql)
		}
	}
}

// rareStatements has statements that a test of one minute does not cause.
var rareStatements = func() (all []recordedStatement) {
	for _, sql := range pruneSQL {
		all = append(all, recordedStatement{sql, []any{pruneBatchSize}})
	}
	return all
}()

// largeTables has the tables that grow without limit.
var largeTables = []string{"requests", "votes", "messages", "tokens", "inbox", "audit"}

// listSeqScans returns the large tables that a statement scans completely.
func listSeqScans(t *testing.T, conn *pgx.Conn, st recordedStatement) (all []string) {
	t.Helper()
	var plan []byte
	tx := must(conn.Begin(t.Context()))
	defer func() { _ = tx.Rollback(context.Background()) }()
	if err := tx.QueryRow(t.Context(), "EXPLAIN (FORMAT JSON) "+st.sql, st.args...).Scan(&plan); err != nil {
		t.Fatalf("%s: %v", st.sql, err)
	}
	var nodes []any
	if err := json.Unmarshal(plan, &nodes); err != nil {
		t.Fatal(err)
	}
	walkJSON(nodes, func(node map[string]any) {
		if node["Node Type"] == "Seq Scan" && slices.Contains(largeTables, fmt.Sprint(node["Relation Name"])) {
			all = append(all, fmt.Sprint(node["Relation Name"]))
		}
	})
	return all
}

func walkJSON(v any, visit func(map[string]any)) {
	switch v := v.(type) {
	case []any:
		for _, each := range v {
			walkJSON(each, visit)
		}
	case map[string]any:
		visit(v)
		for _, each := range v {
			walkJSON(each, visit)
		}
	}
}

// traceStatements records the statements of s in the recorder.
func traceStatements(t *testing.T, s *Store, recorder *statementRecorder) {
	t.Helper()
	config := s.pool.Config()
	config.ConnConfig.Tracer = recorder
	s.pool.Close()
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	s.pool = pool
}

// callAllMethods calls each method as the program does.
func callAllMethods(t *testing.T, s *Store) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Errorf("%v (%v)", err, causeOf(err))
		}
	}
	_, card := createWithCard(t, s)
	m, _, _ := leaseMessage(t, s, card.ID, longLease)
	recordDelivery(t, s, m, "17.1", m.WantedVersion)
	_, err := s.HandleRequestButton(t.Context(),
		approval.ButtonPress{IdempotencyKey: "k", Token: card.ButtonToken, Who: lee.ID, Channel: "C0ORDERS", MessageTimestamp: "17.1"}, approveBy(lee))
	check(err)
	r := mustUpdate(t, s, card.RequestID, claimBy(1), startRun)
	_, err = s.ReportProgress(t.Context(), r.ID, r.Fence, approval.Progress{Phase: "ending"})
	check(err)
	waiting := mustUpdate(t, s, mustCreate(t, s, withoutApprovals).ID, claimBy(1))
	_, err = s.UpdateRequest(t.Context(), waiting.ID, startRun)
	if busy, ok := errors.AsType[*approval.BusyError](err); !ok || busy.RunningRequest != r.ID {
		t.Errorf("error = %v, want a BusyError that names %s", err, r.ID)
	}
	mustUpdate(t, s, waiting.ID, func(w approval.Request, now time.Time) (approval.Transition, error) {
		return w.WaitFor(w.Fence, r.ID, now)
	})
	mustUpdate(t, s, r.ID, finishRun)
	for _, f := range []approval.Filter{
		{},
		{States: approval.OpenStates()},
		{Requester: ana},
		{Databases: []string{"db7"}},
		{Since: time.Now().Add(-time.Hour)},
		{States: []approval.State{approval.Pending}, Requester: ana, Databases: []string{"db7", "orders"}},
	} {
		_, err = s.ListRequests(t.Context(), f)
		check(err)
	}
	for _, f := range []audit.Filter{{}, {Databases: []string{"db7", ""}}, {Actor: lee.ID}, {RequestID: 77}, {BeforeSeq: 5000}} {
		_, err = s.ListAuditEntries(t.Context(), f)
		check(err)
	}
	for range s.ReadAuditChain(t.Context(), 90_000) {
	}
	_, err = s.findNewestEntry(t.Context(), "true")
	check(err)
	_, err = s.FindLastStart(t.Context())
	check(err)
	_, err = s.FindOrphanedWork(t.Context())
	check(err)
	check(s.AddInvocation(t.Context(), Invocation{IdempotencyKey: "k"}))
	check(s.SettleInvocation(t.Context(), "k", "done"))
	_, err = s.FindInvocation(t.Context(), "k")
	check(err)
	check(s.RecordHomeOpened(t.Context(), ana))
	check(s.RecordHomeShown(t.Context(), ana, "d"))
	_, err = s.ListHomeTabs(t.Context())
	check(err)
	_, err = s.EnsureHomeButtonTokens(t.Context(), ana, []approval.RequestID{r.ID, 500, 600})
	check(err)
	_, err = s.ReadCardLinks(t.Context(), []approval.RequestID{r.ID, 500, 600})
	check(err)
	callScheduleAndAlarmMethods(t, s, check)
	_, card = createWithCard(t, s)
	for _, end := range []func(context.Context, Message, string) error{s.PostponeMessage, s.RedirectMessage, s.GiveUpMessage} {
		m, _, _ := leaseMessage(t, s, card.ID, longLease)
		check(end(t.Context(), m, "C0DBOPS"))
	}
}

// callScheduleAndAlarmMethods calls the methods for schedules and alarms.
func callScheduleAndAlarmMethods(t *testing.T, s *Store, check func(error)) {
	t.Helper()
	registerSchedule(t, s, "backup orders", nightlyCron)
	slot, create := newDueSlot(firstSlotTime)
	_, _, err := s.CreateRequestUnlessSlotHandled(t.Context(), slot, create)
	check(err)
	check(s.MarkSlotHandled(t.Context(), slot))
	var notifications atomic.Int64
	check(s.UpdateAlarms(t.Context(), newAlarmCheck(true, &notifications)))
	_, err = s.ReadAlarmState(t.Context())
	check(err)
	_, err = s.FindMessage(t.Context(), "incident 1")
	check(err)
}

// fillTables fills the tables with the data of years.
func fillTables(t *testing.T, databaseURL string, n int) {
	t.Helper()
	conn := clustertest.Connect(t, databaseURL)
	fillAudit(t, conn, n)
	for _, sql := range []string{
		`INSERT INTO dbbot.requests (version, state, moved, key, command, words, risk, database, environment, system, catalog, requester_team, requester_user, reason,
			channel, thread, plan, shown, digest, terms_by, terms_count, terms_within, terms_alone, terms_glass, asked, expires, by_team, by_user, why, glass,
			worker, fence, waits_for, decided, started, ended, phase, done, total)
		SELECT 5, CASE WHEN n % 10 = 0 THEN 'rejected' ELSE 'succeeded' END, at, 'key ' || n, 'terminate', 'terminate 1', 'destroy', 'db' || n % 20, 'production', '71', 'db' || n % 20,
			'T0DEMO', 'U' || n % 500, '', 'C0ORDERS', '', '{}', '{}', 'digest ' || n, '{leads}', 1, '1 hour', false, false, at, at, '', '', '', false, 1, 1, 0, at, at, at, '', 0, 0
		FROM (SELECT n, clock_timestamp() - ($1 - n) * interval '10 minutes' AS at FROM generate_series(1, $1::int) n) s`,
		`INSERT INTO dbbot.votes SELECT id, 'T0DEMO', 'U0LEE', 0, true, '', asked FROM dbbot.requests WHERE id <= $1`,
		`INSERT INTO dbbot.messages (key, request, kind, recipient, thread, sent, channel, stamp, created, due, sent_at)
			SELECT 'card #' || id, id, 'card', 'C0ORDERS', '', 1, 'C0ORDERS', id::text, asked, asked, asked FROM dbbot.requests WHERE id <= $1`,
		`INSERT INTO dbbot.messages (key, request, kind, recipient, thread, sent, created, due, sent_at)
			SELECT 'direct ' || id, id, 'direct', 'U0ANA', '', 1, asked, asked, asked FROM dbbot.requests WHERE id > $1 - 5000`,
		`INSERT INTO dbbot.tokens (token, request, message) SELECT 'token of message number ' || id || repeat('x', 10), request, id FROM dbbot.messages WHERE kind = 'card' AND id <= 2 * $1`,
		`INSERT INTO dbbot.inbox (key, kind, team, member, words, channel, thread, received, worker, settled)
			SELECT 'command ' || n, 'command', 'T0DEMO', 'U0ANA', 'terminate 1', '', '', now(), 1, now() FROM generate_series(1, $1::int) n`,
	} {
		if _, err := conn.Exec(t.Context(), sql, n); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	for _, sql := range []string{
		"ALTER TABLE dbbot.audit_head DISABLE TRIGGER USER",
		"UPDATE dbbot.audit_head SET (seq, hash) = (SELECT seq, hash FROM dbbot.audit ORDER BY seq DESC LIMIT 1)", "VACUUM ANALYZE",
	} {
		if _, err := conn.Exec(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
}
