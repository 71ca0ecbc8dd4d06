package load

import (
	"context"
	"errors"
	"io"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/backup/restore/preflight"
	"github.com/dbbot/dbbot/ops/pg/archive"
)

// restoreRun restores an archive into a scratch database. One session creates most objects, and several sessions copy
// rows and build indexes. If PostgreSQL rejects an object, restoreRun tries it again at the end, also in other ways.
// The outcome names the objects that cannot be created.
type restoreRun struct {
	*dbserver.Scratch
	archive               *fetch.Archive
	entriesByID           map[int]*archive.Entry
	omissions             preflight.Omissions
	selectedTables        map[int]bool   // the data entries that are restored, by ID; nil: all, and the archive is read to its end
	unloggedTables        map[int]string // "schema.table" of the tables that only this run creates as unlogged, by entry ID
	emptyIndexes          map[int]bool   // the indexes that this run creates without rows, by entry ID
	mainSession           *pgx.Conn      // creates objects one after another; also one of idleSessions
	idleSessions          chan *pgx.Conn
	workers               *errgroup.Group
	applicationSearchPath string // the search path with which the application finds names without a schema; empty if unknown
	outcome               Outcome
	savedTables           map[[2]string]backup.Table // those of the manifest, by schema and name
	usesAllProcessors     bool                       // of the server, if all sessions work
	unfinishedTasks       atomic.Int32               // those of runInIdleSession, whether they run or wait
	isArchiveScanned      atomic.Bool                // all tables with rows are tasks

	mu               sync.Mutex
	progress         ops.Progress
	restoredEntries  map[int]bool               // by entry ID
	copiedTables     map[[2]string]backup.Table // by schema and name, with only the rows that the server has reported for COPY, and sometimes their hash
	refusedTables    []*archive.Entry
	hasIndexes       bool             // all indexes exist
	awaitingIndexes  []*archive.Entry // tables with a value that may name an index, such as one of type regclass
	missingParts     []EntryScript    // parts of tables that createBareTables left out
	unanalysedTables []string         // with the reason
	copiedRows       int64
	totalRows        int64 // according to the manifest
	builtCount       int64
	buildTotal       int64
}

// newRun opens the sessions of a restore. Their number depends on the size of the database and on the server's free
// connections.
func newRun(
	ctx context.Context, s *dbserver.Scratch, a *fetch.Archive, omitted preflight.Omissions, progress ops.Progress,
) (*restoreRun, error) {
	m := &restoreRun{
		Scratch: s, archive: a, omissions: omitted, progress: progress, restoredEntries: map[int]bool{},
		savedTables: map[[2]string]backup.Table{}, copiedTables: map[[2]string]backup.Table{},
		entriesByID: map[int]*archive.Entry{},
	}
	for _, e := range a.Entries {
		m.entriesByID[e.ID] = e
	}
	for _, t := range a.Source.Backup.Contents.Tables {
		if omitted.FilledTables == nil || omitted.FilledTables.HasTable(t) {
			m.totalRows += t.Rows
		}
		m.savedTables[[2]string{t.Schema, t.Name}] = t
	}
	sessions, err := chooseSessionCount(ctx, s.Server, a.Source.Backup.RestoredBytes())
	if a.Stream != nil {
		sessions = 1
	}
	m.idleSessions = make(chan *pgx.Conn, sessions)
	m.usesAllProcessors = s.IsLocal() && sessions >= runtime.NumCPU()
	// Without search_path, since the scripts of extensions need the search path of the database.
	serverCopy := *s.Server
	serverCopy.Options.Settings = maps.Clone(dbserver.SessionSettings)
	delete(serverCopy.Options.Settings, "search_path")
	for n := 0; n < sessions && err == nil; n++ {
		m.mainSession, err = serverCopy.OpenSession(ctx, s.Name)
		if err != nil {
			break
		}
		m.idleSessions <- m.mainSession
		_, err = m.mainSession.Exec(ctx, a.LoadSettingsSQL()+restoreSessionSQL)
		if err == nil {
			_, err = m.mainSession.Exec(ctx, indexMemorySQL, sessions)
		}
	}
	if err != nil {
		m.closeSessions()
		return nil, dbserver.ExplainServerError(err)
	}
	return m, nil
}

// shouldOmit reports whether an entry is not restored.
func (r *restoreRun) shouldOmit(e *archive.Entry) bool {
	isData := e.Kind == archive.KindTableData || e.Kind == archive.KindLargeObjects
	return isData && r.selectedTables != nil && !r.selectedTables[e.ID] || r.omissions.ShouldOmit(e) ||
		r.needsOmittedRows(e)
}

// copyAllData copies all rows and large objects while the archive still arrives. It builds the indexes of a large table
// as soon as it has its rows. extensionData has the entries whose tables an extension may have filled already.
func (r *restoreRun) copyAllData(ctx context.Context, indexes map[int][]EntryScript, extensionData map[int]bool) error {
	defer r.isArchiveScanned.Store(true)
	for copied := 0; r.selectedTables == nil || copied < len(r.selectedTables); {
		e, err := r.archive.FindNextData()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return r.archive.ExplainReadError(err)
		}
		if r.shouldOmit(e) {
			continue
		}
		copied++
		data := r.archive.OpenCurrentData(e)
		load := func(conn *pgx.Conn) error {
			if e.Kind == archive.KindLargeObjects {
				return r.copyLargeObjects(ctx, conn, data)
			}
			ops.MarkCrashPoint(ctx, "copying a table")
			err := r.copyTable(ctx, conn, e, data, "", !extensionData[e.ID])
			if err == nil {
				err = r.buildConstraintsThenIndexes(ctx, conn, indexes[e.ID])
				r.startHashingIfLarge(ctx, e)
				return err
			}
			if IsServerFailure(err) {
				return err
			}
			r.mu.Lock()
			defer r.mu.Unlock()
			r.refusedTables = append(r.refusedTables, e)
			return nil
		}
		if r.archive.Stream == nil {
			r.runInIdleSession(ctx, load)
			continue
		}
		conn := <-r.idleSessions // the data of a stream can be read only once, so wait for them
		err = load(conn)
		r.idleSessions <- conn
		if err != nil {
			return err
		}
	}
	return nil
}

// addCopiedRows adds to the number of copied rows and reports the progress.
func (r *restoreRun) addCopiedRows(rows int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.copiedRows += rows
	r.progress("copying rows", min(r.copiedRows, r.totalRows), r.totalRows)
}

// reportProgress calls the progress function, but never twice at the same time.
func (r *restoreRun) reportProgress(phase string, done, total int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress(phase, done, total)
}

// largeObjectPartSize is the number of bytes in one write to a large object.
const largeObjectPartSize = 1 << 20

// copyLargeObjects writes the contents of large objects that already exist.
func (r *restoreRun) copyLargeObjects(ctx context.Context, conn *pgx.Conn, data io.Reader) error {
	if _, err := conn.Exec(ctx, "BEGIN"); err != nil {
		return err
	}
	part := make([]byte, largeObjectPartSize)
	var writeErr error
	err := r.archive.ReadLargeObjects(data, func(oid uint32, content io.Reader) error {
		for offset := 0; ; {
			n, err := io.ReadFull(content, part)
			if n > 0 && writeErr == nil {
				_, writeErr = conn.Exec(ctx, "SELECT pg_catalog.lo_put($1::oid, $2::bigint, $3::bytea)", oid, offset, part[:n])
			}
			offset += n
			if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
				return nil
			}
			if err != nil {
				return err
			}
		}
	})
	if err != nil {
		return r.archive.ExplainReadError(err)
	}
	if writeErr == nil {
		_, writeErr = conn.Exec(ctx, "COMMIT")
	}
	return writeErr
}

// buildConstraintsThenIndexes builds the indexes of a table that has its rows. It adds constraints first and one after another,
// because each of them locks the table.
func (r *restoreRun) buildConstraintsThenIndexes(ctx context.Context, conn *pgx.Conn, scripts []EntryScript) error {
	constraints := ops.Filter(scripts, func(script EntryScript) bool { return script.Kind == "CONSTRAINT" })
	if err := r.tryRestoreEntries(ctx, conn, constraints); err != nil {
		return err
	}
	for _, script := range scripts {
		if script.Kind != "CONSTRAINT" {
			r.runInIdleSession(ctx, func(conn *pgx.Conn) error {
				return r.tryRestoreEntries(ctx, conn, []EntryScript{script})
			})
		}
	}
	return nil
}

// needsOmittedRows reports whether a partial copy omits the entry.
func (r *restoreRun) needsOmittedRows(e *archive.Entry) bool {
	filled := r.omissions.FilledTables
	isEmpty := func(table *archive.Entry) bool { return !filled[r.archive.DecodeText(table.Schema+"."+table.Name)] }
	switch {
	case filled == nil:
		return false
	case e.Kind == archive.KindTableData:
		_, isInManifest := r.findSavedTable(e) // otherwise it configures an extension
		return isInManifest && isEmpty(e)
	case e.Kind == "FK CONSTRAINT":
		return slices.ContainsFunc(findTablesOfConstraint(e, r.entriesByID), isEmpty)
	}
	return e.Kind == "MATERIALIZED VIEW DATA" || e.Kind == archive.KindLargeObjects
}
