// Package rehearse runs a migration in a scratch database that has the schema of the real one. It traces what each
// statement locks, rewrites and scans. Read Rehearser.Rehearse in this file first, then rehearsal.go, site.go
// and trial.go.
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
	"github.com/dbbot/dbbot/ops/migrations/reverse"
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

	mu sync.Mutex // orders the beginning of background work and Close

	records         cache[record]      // by database, files, schema and privileges
	readings        cache[readings]    // by the same key
	provedReverses  cache[reverse.Set] // by the same key, for the check before the run
	largeTableBytes cache[int64]       // see rememberLargeTables
}

func New(log *slog.Logger) *Rehearser {
	r := &Rehearser{
		log: log, SizeCheckInterval: sizeCheckInterval,
		maxSmallTableBytes: maxSmallTableBytes, maxTimeOnSmallTables: MaxTimeOnSmallTables,
	}
	r.records.limit = maxCachedTraces
	r.readings.limit = maxCachedDumps
	r.provedReverses.limit = maxCachedTraces
	r.largeTableBytes.limit = maxRememberedRehearsals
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
	job := r.newRehearsal(o, steps, rehearsalTimeout)
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline { // the caller needs some time for the rest of its plan
		job.timeout = min(job.timeout, time.Until(deadline)*9/10)
	}

	trace := job.runUntilClosed(ctx, func(ctx context.Context) (record, error) { return job.findOrRehearse(ctx, live) })
	if o.CopiesSmallTables {
		r.rememberLargeTables(o, steps, trace)
	}
	if refusal := trace.Gaps.Find(gap.Refused); refusal != nil && o.AvoidsLiveServer {
		return Observation{Gaps: gap.List{refusal.WithPart(gap.Skipped)}}
	}
	return trace.Observation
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

// cache keeps the newest values. It is safe for concurrent use.
type cache[T any] struct {
	limit   int
	mu      sync.Mutex
	entries []cacheEntry[T] // oldest first
}

type cacheEntry[T any] struct {
	key   string
	value T
}

func (c *cache[T]) store(key string, value T) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries = slices.DeleteFunc(c.entries, func(e cacheEntry[T]) bool { return e.key == key })
	c.entries = append(c.entries, cacheEntry[T]{key, value})
	c.entries = slices.Delete(c.entries, 0, max(0, len(c.entries)-c.limit))
}

func (c *cache[T]) find(key string) (_ T, isCached bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	entry, isCached := ops.Find(c.entries, func(e cacheEntry[T]) bool { return e.key == key })
	return entry.value, isCached
}

func errorWithCause(err error) string {
	if marked, ok := errors.AsType[*ops.Error](err); ok && marked.Cause != nil {
		return marked.Message + " " + marked.Cause.Error()
	}
	return err.Error()
}
