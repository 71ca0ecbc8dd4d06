package job

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// TestMain also serves as the worker process that tests kill: they start the test binary once more.
func TestMain(m *testing.M) {
	if os.Getenv(childURLEnv) != "" {
		os.Exit(runChildWorker())
	}
	// These tests wait for time far more than for the processor. The flag -parallel on the command line still wins.
	if err := flag.Set("test.parallel", "8"); err != nil {
		panic(err)
	}
	code := clustertest.Run(m)
	// toxiproxy leaks a goroutine of a link that broke while a toxic was added.
	if err := goleak.Find(goleak.IgnoreTopFunction("github.com/Shopify/toxiproxy/v2/toxics.(*NoopToxic).Pipe")); err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// shortTimings has shorter times than defaultTimings, in the same order.
var shortTimings = timings{
	renewInterval: 200 * time.Millisecond, leaseTTL: 1200 * time.Millisecond, absentTimeout: 1500 * time.Millisecond,
	orphanCheckInterval: 200 * time.Millisecond, silentSessionTimeout: 3 * time.Second, reportInterval: 50 * time.Millisecond,
	startTimeout: 3 * time.Second, homeRefreshInterval: 50 * time.Millisecond, uncheckedTimeout: time.Minute,
	cancelTimeout: time.Second, recordTimeout: time.Second,
}

// environment is a state database for one test.
type environment struct {
	*testing.T
	url string
	log *slog.Logger
}

// newEnvironment creates a state database for this test, and lets the test run in parallel with others, because all of
// them wait a lot.
func newEnvironment(t *testing.T) *environment {
	t.Helper()
	t.Parallel()
	return &environment{T: t, url: stateTemplate.NewDatabase(t), log: testLog(t)}
}

// stateTemplate has dbbot's own tables, and the table effects, into which the requests of the tests write.
var stateTemplate = clustertest.Template{Fill: func(tb testing.TB, databaseURL string) {
	clustertest.Exec(tb, databaseURL, "CREATE TABLE effects (request bigint NOT NULL, worker bigint NOT NULL, at timestamptz NOT NULL DEFAULT clock_timestamp())")
	r, err := openInstance(tb.Context(), databaseURL, slog.New(slog.DiscardHandler), &fakeHandler{})
	if err != nil {
		tb.Fatal(err)
	}
	r.Store.Close()
}}

// testLog writes the log to the test's output, which is shown if the test fails.
func testLog(t *testing.T) *slog.Logger {
	level := slog.LevelInfo
	return slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: level}))
}

// instance is a queue with its store, like one process of dbbot, but in this process.
type instance struct {
	*Queue
	Store       *storage.Store
	fakeHandler *fakeHandler
	stop        func() error // stops the instance as SIGTERM does, and returns the error of Run
}

// newInstance creates an instance that does not run yet.
func (e *environment) newInstance(d *fakeHandler, change ...func(*Options)) *instance {
	e.Helper()
	return e.newInstanceAt(e.url, d, change...)
}

// newInstanceAt is open with another URL for the same database, such as that of a proxy.
func (e *environment) newInstanceAt(url string, d *fakeHandler, change ...func(*Options)) *instance {
	e.Helper()
	r, err := openInstance(e.Context(), url, e.log, d, change...)
	if err != nil {
		e.Fatal(err)
	}
	e.Cleanup(r.Store.Close)
	e.Cleanup(r.lease.release) // a test may take the lease without Run; it must not expire after the test
	return r
}

func openInstance(ctx context.Context, url string, log *slog.Logger, d *fakeHandler, change ...func(*Options)) (*instance, error) {
	r := &instance{fakeHandler: d}
	key, err := audit.NewKey(ops.Secret(strings.Repeat("0123456789abcdef", 4)))
	if err != nil {
		return nil, err
	}
	r.Store, err = storage.Open(ctx, storage.Options{
		URL: ops.Secret(url + "&pool_max_conns=4"), AuditKey: key, Version: "test",
		WorkerID: func() int64 { return r.WorkerID() },
	})
	if err != nil {
		return nil, err
	}
	o := Options{
		Pool: r.Store.Pool(), DirectURL: ops.Secret(url), Store: r.Store, Handler: d, Host: "test", Version: "test",
		GracePeriod: time.Second, Log: log, Registry: prometheus.NewRegistry(),
	}
	for _, c := range change {
		c(&o)
	}
	r.Queue = New(ctx, o)
	if !*useRealTimings {
		r.timings = shortTimings
	}
	d.queue = r
	return r, nil
}

// startInstance runs an instance until the test ends or calls stop.
func (e *environment) startInstance(d *fakeHandler, change ...func(*Options)) *instance {
	e.Helper()
	return e.startInstanceAt(e.url, d, change...)
}

func (e *environment) startInstanceAt(url string, d *fakeHandler, change ...func(*Options)) *instance {
	e.Helper()
	r := e.newInstanceAt(url, d, change...)
	e.runInstance(r)
	return r
}

func (e *environment) runInstance(r *instance) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- r.Run(ctx) }()
	r.stop = sync.OnceValue(func() error { cancel(); return <-ended })
	e.Cleanup(func() { _ = r.stop() }) // a test that needs the error calls stop itself
	e.waitUntil("the instance holds its lease", func() bool { _, err := r.lease.heldContext(); return err == nil })
}

// createRequest creates a request that needs no approval, on the server with the given name.
func (e *environment) createRequest(r *instance, server string, change ...func(*approval.Request)) approval.RequestID {
	e.Helper()
	draft := newDraft(server)
	for _, c := range change {
		c(&draft)
	}
	draft.Digest = approval.Digest(draft.Command, draft.DatabaseIdentity, draft.Plan)
	made, created, err := r.Store.CreateRequest(e.Context(), func(now time.Time) (approval.Transition, error) { return approval.NewRequest(draft, now) })
	if err != nil || !created {
		e.Fatalf("CreateRequest = %s, %v, %v; want a new request", made.ID, created, err)
	}
	return made.ID
}

var draftCounter struct {
	sync.Mutex
	n int
}

func newDraft(server string) approval.Request {
	draftCounter.Lock()
	defer draftCounter.Unlock()
	draftCounter.n++
	key := fmt.Sprintf("draft %d %d", draftCounter.n, os.Getpid())
	return approval.Request{
		IdempotencyKey: key, Command: "migrate up", EncodedCall: "migrate up orders", Risk: ops.RiskChange, Target: ops.Target{Database: "orders", Environment: "staging"},
		DatabaseIdentity: approval.DatabaseIdentity{System: server, Database: "orders"}, Requester: ops.PersonID{Team: "T0DEMO", User: "U0ANA"},
		Conversation: approval.Conversation{Channel: "C0ORDERS"}, Plan: fmt.Appendf(nil, "{%q: 1}", key), PlanView: []byte("{}"),
	}
}

// waitForState waits until a request is in one of the states.
func (e *environment) waitForState(r *instance, id approval.RequestID, states ...approval.State) (found approval.Request) {
	e.Helper()
	e.waitUntil(fmt.Sprintf("%s is %v", id, states), func() (ok bool) {
		var err error
		if found, err = r.Store.FindRequest(e.Context(), id); err != nil {
			e.Fatal(err)
		}
		for _, s := range states {
			ok = ok || found.State == s
		}
		return ok
	})
	return found
}

const testTimeout = 60 * time.Second

func (e *environment) waitUntil(what string, condition func() bool) {
	e.Helper()
	deadline := time.Now().Add(testTimeout)
	for !condition() {
		if time.Now().After(deadline) {
			e.Fatal("timed out waiting until ", what)
		}
		ops.Sleep(e.Context(), 40*time.Millisecond) // many tests wait at the same time, on few processors
	}
}

// listEffects returns the workers that really ran a request, in order.
func (e *environment) listEffects(r *instance, id approval.RequestID) (workers []int64) {
	e.Helper()
	rows, err := r.Store.Pool().Query(e.Context(), "SELECT worker FROM public.effects WHERE request = $1 ORDER BY at", id)
	if err == nil {
		workers, err = pgx.CollectRows(rows, pgx.RowTo[int64])
	}
	if err != nil {
		e.Fatal(err)
	}
	return workers
}

// newSignalContext returns the context of a worker process. SIGTERM ends the context, and a second signal the process. It
// prints a line when the context ends.
func newSignalContext() (context.Context, func()) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	context.AfterFunc(ctx, func() { stop(); fmt.Println("stopping") })
	return ctx, stop
}
