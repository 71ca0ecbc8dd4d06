// Package dump takes backups: pg_dump dumps one consistent snapshot, and dbbot counts and hashes its rows, compresses and encrypts
// it, and streams it into a store. The backup becomes visible only when it is complete. Read dump.go first.
package dump

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/catalogue"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/rowhash"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/clients"

	"golang.org/x/sync/errgroup"
)

type Options struct {
	URL              ops.Secret   // direct, or through a pooler in session mode; its role must read everything
	OwnerURLs        []ops.Secret // replace URL if row security hides rows from its role; they may be empty, or lead elsewhere
	Database         string       // as in dbbot.yml
	Environment      string
	Store            backup.Store
	Catalogue        *catalogue.Catalogue // the store's catalogue, with its cache; nil: a new one
	Recipients       []string             // age public keys to encrypt to; empty: not encrypted
	ParallelSessions int                  // more than 1 needs temporary disk space for the whole dump
	History          history.Source       // its Tool is empty if none is configured
	WithoutRows      []string             // tables whose rows are left out, as in dbbot.yml
	By, Why          string               // these four fields are copied to the manifest
	Request          int64                // 0 from a terminal
	RequestedAt      time.Time            // when the request was made
	SkipsStoreTest   bool                 // so that a preflight creates no folder

	// Only tests set these fields.
	timeouts *timeouts
	programs *clients.Programs // replace the installed programs
}

type timeouts struct {
	advisoryLock    time.Duration // for dbbot's own lock and that of a migration tool
	tableLocks      time.Duration // for the locks on all tables together
	blocking        time.Duration // for other sessions that wait for the backup's locks
	storeStall      time.Duration // for a store that accepts no data
	serverSilence   time.Duration // for a server that sends no data
	storeCompletion time.Duration // for a store's reply after the last byte
	total           time.Duration // for the whole backup
	pollInterval    time.Duration // between two progress reports
}

var defaultTimeouts = timeouts{
	advisoryLock: time.Minute, tableLocks: time.Minute, blocking: 30 * time.Second,
	storeStall:      2 * time.Minute,  // by then the stores' client libraries have retried several times
	serverSilence:   30 * time.Minute, // a scan of a table with many dead rows sends nothing for a long time
	storeCompletion: 10 * time.Minute, // S3 needs time to put a large object together
	total:           24 * time.Hour,
	pollInterval:    time.Second,
}

func (o Options) timeoutsOrDefault() timeouts { return *cmp.Or(o.timeouts, &defaultTimeouts) }

func (o Options) printableName() string { return ops.PrintableName(o.Database) }

func (o Options) findPrograms(major int) (clients.Programs, error) {
	if o.programs != nil {
		return *o.programs, nil
	}
	return clients.FindProgramsOrNewer(major)
}

// The phases in their order. A name of whom dbbot waits for follows PhaseWaiting.
const (
	PhaseWaiting  = "waiting for "
	PhaseCopying  = "copying"
	PhaseChecking = "checking"
)

// TakeBackup takes a backup and returns its manifest as soon as the backup is complete in the store. If TakeBackup fails, it leaves
// no files, sessions, locks or programs behind. Errors for people are *ops.Error, which wrap ops.ErrUnavailable if a later
// attempt may succeed. If ctx ends, TakeBackup returns within seconds.
func TakeBackup(ctx context.Context, o Options, progress ops.Progress) (backup.Manifest, error) {
	if progress == nil {
		progress = func(string, int64, int64) {}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, o.timeoutsOrDefault().total, errTooLong)
	defer cancel()
	for attempt := 1; ; attempt++ {
		t := &backupRun{options: o, timeouts: o.timeoutsOrDefault(), progress: progress, rowHashes: map[uint32]*rowhash.Sum{}}
		manifest, err := t.run(ctx)
		if err == nil {
			return manifest, nil
		}
		err = errors.Join(err, t.removeStoredFiles())
		if attempt == maxAttempts || !t.isConflict(err) || !ops.Sleep(ctx, conflictRetryDelay) {
			return backup.Manifest{}, t.explainFailure(ctx, err)
		}
		o.ParallelSessions = 1 // the workers of pg_dump fail if anybody waits for a lock on their table
	}
}

const (
	// maxAttempts limits how often a backup begins again after a conflict with somebody who changes or drops a table.
	maxAttempts        = 3
	conflictRetryDelay = time.Second
)

type backupRun struct {
	options   Options
	timeouts  timeouts
	progress  ops.Progress    // only one goroutine at a time calls it
	preflight *preflightCheck // its connection holds the lock, and finds out who blocks pg_dump
	snapshot  *snapshot
	omission  inventory.Omission
	id        backup.ID
	manifest  backup.Manifest

	dumpStarted      time.Time
	rowHashes        map[uint32]*rowhash.Sum // of the rows in the archive, by the OID of their table
	lockHolder       string                  // a session that blocked pg_dump
	releaseSnapshot  func()                  // says that pg_dump has imported the snapshot or has ended
	markTablesLocked func()                  // says that pg_dump has locked its tables or has ended

	lockSessionMu sync.Mutex // for queries while pg_dump runs

	mu          sync.Mutex
	storedNames []string // names of files that may exist in the store
}

func (b *backupRun) run(ctx context.Context) (backup.Manifest, error) {
	b.initManifest()
	b.preflight = runPreflight(ctx, b.options, skipProgramTest)
	defer b.closeSessions()
	if err := b.preflight.combineFaults(b.options); err != nil {
		return b.manifest, err
	}
	b.options.URL = b.preflight.url
	if err := b.acquireLockAndAwaitMigrations(ctx); err != nil {
		return b.manifest, err
	}
	if err := b.preflight.setLockSessionName(ctx, applicationName(b.id)); err != nil {
		return b.manifest, err
	}
	ops.MarkCrashPoint(ctx, "backup locked")
	var err error
	b.snapshot, err = b.exportSnapshot(ctx)
	if err != nil {
		return b.manifest, err
	}
	ops.MarkCrashPoint(ctx, "backup snapshot")
	contents, err := b.dumpArchiveAndGlobals(ctx)
	if err != nil {
		return b.manifest, err
	}
	b.progress(PhaseChecking, 0, 0)
	lockedLate := ops.Filter(b.snapshot.tables, func(t tableVersion) bool { return t.IsLockedLate })
	if err := b.checkTablesUnchanged(ctx, lockedLate); err != nil {
		return b.manifest, err
	}
	if err := b.checkArchiveAndCopyRowCounts(ctx, contents); err != nil {
		return b.manifest, err
	}
	ops.MarkCrashPoint(ctx, "backup checked")
	err = b.storeManifest(ctx) // also sets Finished
	return b.manifest, err
}

// initManifest fills in everything that is known before the first connection.
func (b *backupRun) initManifest() {
	o := b.options
	now := time.Now().UTC()
	b.id = backup.NewID(o.Database, now)
	b.manifest = backup.Manifest{
		Format: backup.ManifestFormat, ID: b.id, Database: o.Database, Environment: o.Environment, Started: now.Truncate(time.Millisecond),
		By: o.By, Request: o.Request, RequestedAt: o.RequestedAt.UTC(), Why: o.Why, Recipients: o.Recipients,
	}
}

// dumpArchiveAndGlobals dumps the archive and the globals and lists the contents of the snapshot, all in parallel. The first
// failure stops the others.
func (b *backupRun) dumpArchiveAndGlobals(ctx context.Context) (contents archive.Contents, _ error) {
	b.manifest.DumpProgram = b.preflight.programs.Version
	b.dumpStarted = time.Now()
	b.manifest.MonetaryLocale = b.snapshot.formats.monetaryLocale

	g, ctx := errgroup.WithContext(ctx)
	dumpEnded := make(chan struct{})
	snapshotNeeded, releaseSnapshot := context.WithCancel(ctx)
	defer releaseSnapshot()
	b.releaseSnapshot = releaseSnapshot
	tablesUnlocked, markTablesLocked := context.WithCancel(ctx)
	defer markTablesLocked()
	b.markTablesLocked = markTablesLocked

	g.Go(func() error { return b.dumpGlobals(ctx) })
	g.Go(func() error { return b.watchUntilDumpEnds(ctx, dumpEnded) })
	g.Go(func() (err error) {
		if b.manifest.Contents, err = b.snapshot.readInventory(ctx); err != nil {
			return err
		}
		if err := b.omitRows(ctx); err != nil {
			return err
		}
		ops.MarkCrashPoint(ctx, "backup listed")
		g.Go(func() (err error) {
			if contents, err = b.dumpArchive(ctx); err == nil {
				close(dumpEnded)
			}
			return err
		})

		if err := b.snapshot.hashOnServer(ctx, &b.manifest.Contents); err != nil {
			return err
		}
		<-tablesUnlocked.Done()
		if err := b.checkTablesUnchanged(ctx, b.snapshot.tables); err != nil {
			return err
		}

		<-snapshotNeeded.Done()
		b.snapshot.close() // as early as possible, because an open transaction holds back VACUUM
		return nil
	})
	err := g.Wait()
	return contents, err
}

// closeSessions closes all sessions of the backup and waits until the server has ended them.
func (b *backupRun) closeSessions() {
	if b.snapshot != nil {
		b.snapshot.close()
	}
	b.preflight.awaitOrEndBackupSessions()
	b.preflight.close()
}

func (b *backupRun) newCommand(path string, args ...string) clients.Command {
	c := b.preflight.newCommand(applicationName(b.id))
	c.Path, c.Args = path, args
	return c
}

var errTooLong = errors.New("it took longer than a day")
