// Package rehearse runs a migration in a scratch database that has the schema of the real one. It traces what each
// statement locks, rewrites and scans. Read Rehearser.Rehearse in this file first, then rehearsal_run.go,
// server_choice.go and small_tables.go.
package rehearse

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
)

const (
	// rehearsalTimeout limits a rehearsal on the schema if its caller has no earlier deadline.
	rehearsalTimeout = 5 * time.Minute
	// maxParallelRehearsals limits the parallel rehearsals of a process in each environment.
	maxParallelRehearsals = 2
	// maxCachedTraces limits the stored results. Because of them, dbbot does not rehearse a request again before it runs.
	maxCachedTraces = 64
	// maxCachedDumps is how many of the newest results keep their dump of the schema.
	maxCachedDumps = 4
	// closeTimeout is how long Close waits for the removal of the scratch databases.
	closeTimeout = removeTimeout + cancelTimeout
)

type Options struct {
	Alias            string     // the database's name in the configuration
	Environment      string     // rehearsals wait only for those of the same environment
	URL              ops.Secret // of the real database, from which the schema is read
	Setting          string     // the configuration setting with URL; empty for migrate_url
	MonitorURL       ops.Secret // of the real database, with a role that sees the statements of all roles; may be empty
	ScratchServerURL ops.Secret // rehearsal_url: another server or a branch; may be empty
	SameServerURL    ops.Secret // creates scratch databases on the real server, with a role that has few rights; if empty, URL does

	IsSameServerCertain bool // SameServerURL has the host and port of URL
	AvoidsLiveServer    bool // without a separate or a temporary server, nothing is rehearsed

	// Backups have the rows of large tables for a temporary server. They are nil unless CopiesSmallTables is true.
	Backups BackupSource

	Rows  RowSource // for RehearseOnRows; nil without a branch, or backups and a second server
	Tool  planner.Tool
	Table string // the tool's history table, as schema.name; may be empty

	OmitsScratchRows  bool        // the files are not merged, so they must not meet the rows of ScratchServerURL
	CopiesSmallTables bool        // Rehearse also tries the files on real rows, so they must be merged
	Room              RoomChecker // required with CopiesSmallTables

	PreparesReverses bool // the steps are merged up migrations that may run next
}

// Rehearser runs rehearsals and remembers their results. It is safe for concurrent use.
type Rehearser struct {
	// SizeCheckInterval is the shortest pause between two measurements of a scratch database. Set it before any use.
	SizeCheckInterval time.Duration
	// Machine runs temporary servers. It may be nil. Set it before any use.
	Machine *scratchserver.Machine

	log         *slog.Logger
	slots       sync.Map // a channel for each environment
	lifetime    context.Context
	endLifetime context.CancelCauseFunc
	running     sync.WaitGroup
	endsByKey   sync.Map // a channel for each rehearsal that runs; it is closed when the result is stored

	maxSmallTableBytes   int64 // like the next limit, a field for tests
	maxTimeOnSmallTables time.Duration

	mu           sync.Mutex
	cachedTraces []cachedTrace // oldest first

	largeTableBytesByKey map[string]int64 // see rememberLargeTables
	cachedReverses       []cachedReverses // oldest first
}

// cachedTrace is a stored result. Its key identifies database, files, schema and privileges.
type cachedTrace struct {
	key string
	record
}

func New(log *slog.Logger) *Rehearser {
	r := &Rehearser{
		log: log, SizeCheckInterval: sizeCheckInterval,
		maxSmallTableBytes: maxSmallTableBytes, maxTimeOnSmallTables: MaxTimeOnSmallTables,
	}
	r.lifetime, r.endLifetime = context.WithCancelCause(context.Background())
	return r
}

// errClosing is the cause with which Close ends the rehearsals.
var errClosing = errors.New("dbbot is stopping")

// Close ends all rehearsals, and waits up to closeTimeout until their databases are removed.
func (r *Rehearser) Close() {
	r.mu.Lock()
	r.endLifetime(errClosing)
	r.mu.Unlock()
	ended := make(chan struct{})
	go func() { r.running.Wait(); close(ended) }()
	select {
	case <-ended:
	case <-time.After(closeTimeout):
	}
}

// Rehearse returns when the rehearsal has ended, and removes its database in the background. It reads the real database
// over live. It returns no error: the gaps say why it is incomplete. The same files on the same schema are rehearsed
// once, also for concurrent callers.
func (r *Rehearser) Rehearse(ctx context.Context, o Options, live *apply.Conn, steps []lint.ParsedStep) Observation {
	run := &rehearsalRun{rehearser: r, options: o, steps: steps, timeout: rehearsalTimeout}
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline { // the caller needs some time for the rest of its plan
		run.timeout = min(run.timeout, time.Until(deadline)*9/10)
	}

	trace := r.runUntilClosed(ctx, run, func(ctx context.Context) error { return run.findOrRehearse(ctx, live) })
	if o.CopiesSmallTables {
		r.rememberLargeTables(o, steps, trace)
	}
	if refusal := trace.Gaps.Find(gap.Refused); refusal != nil && o.AvoidsLiveServer {
		return Observation{Gaps: gap.List{refusal.WithPart(gap.Skipped)}}
	}
	return trace.Observation
}

// runUntilClosed calls work with a context that ends after the run's timeout, or with Close. The trace has what people
// should know, and the error of work is for the log.
func (r *Rehearser) runUntilClosed(ctx context.Context, run *rehearsalRun, work func(context.Context) error) record {
	r.mu.Lock()
	if r.lifetime.Err() != nil {
		r.mu.Unlock()
		return record{Gaps: gap.List{{Part: gap.Refused, Kind: gap.Closing}}}
	}
	r.running.Add(1)
	r.mu.Unlock()
	defer r.running.Done()

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(r.lifetime, func() { cancel(errClosing) })()
	ctx, cancelAfterTimeout := context.WithTimeout(ctx, run.timeout)
	defer cancelAfterTimeout()

	var err error
	run.id, run.startedAt = newID(), time.Now()
	if p := ops.CapturePanic(func() { err = work(ctx) }); p != nil { // a later rehearsal removes the database
		r.log.Error("rehearsal: panic", "database", run.options.Alias, "cause", ops.Redact(fmt.Sprint(p)))
		run.trace.Gaps.Set(gap.Stopped, gap.New(gap.InternalError))
	}
	if err != nil {
		r.log.Warn("rehearsal", "database", run.options.Alias, "cause", ops.Redact(errorWithCause(err)))
	}
	stop, _ := errors.AsType[*gap.Gap](err)
	if stop == nil && err != nil && ctx.Err() != nil && !errors.Is(err, errNoSlot) {
		stop = run.findInterruption(ctx)
	}
	if stop != nil {
		run.trace.Gaps.Set(gap.Refused, nil)
		run.trace.Gaps.Set(gap.Stopped, run.addUntriedFiles(stop))
	}
	return run.trace
}

// claimKey waits until no other rehearsal has the key.
func (r *Rehearser) claimKey(ctx context.Context, key string) (release func(), _ error) {
	for {
		ended := make(chan struct{})
		otherEnded, isClaimed := r.endsByKey.LoadOrStore(key, ended)
		if !isClaimed {
			return func() { r.endsByKey.Delete(key); close(ended) }, nil
		}

		select {
		case <-otherEnded.(chan struct{}):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// hashSteps returns a checksum of everything that determines a rehearsal, except for the schema.
func hashSteps(steps []lint.ParsedStep) string {
	h := sha256.New()
	for _, s := range steps {
		fmt.Fprintf(h, "%v %v %d %s %s\n", s.IsWaiting, s.Step.Down, s.Step.AppliedStatements, s.Step.File().Sum, s.Step.File().Path)
		fmt.Fprintln(h, s.Step.Migration.IsReversible())
		h.Write([]byte(s.Script.Mode)) // an annotation in the other section can change it
	}
	return hex.EncodeToString(h.Sum(nil))
}

func (r *Rehearser) cacheTrace(key string, t record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	others := slices.DeleteFunc(r.cachedTraces, func(k cachedTrace) bool { return k.key == key })
	r.cachedTraces = append(others[max(0, len(others)-maxCachedTraces+1):], cachedTrace{key, t})
	if i := len(r.cachedTraces) - maxCachedDumps - 1; i >= 0 {
		r.cachedTraces[i].dump = nil
		r.cachedTraces[i].reversedFiles = nil
	}
}

func (r *Rehearser) findCachedTrace(key string) (record, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.cachedTraces, func(k cachedTrace) bool { return k.key == key })
	if i < 0 {
		return record{}, false
	}
	return r.cachedTraces[i].clone(), true
}

func errorWithCause(err error) string {
	if marked, ok := errors.AsType[*ops.Error](err); ok && marked.Cause != nil {
		return marked.Message + " " + marked.Cause.Error()
	}
	return err.Error()
}
