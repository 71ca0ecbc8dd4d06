package restore

import (
	"context"
	"errors"
	"io"
	"maps"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/archive"
	"github.com/dbbot/dbbot/ops/backup"
)

// restoreRun restores an archive into a scratch database. One session creates most objects, and several sessions copy
// rows and build indexes. If PostgreSQL rejects an object, restoreRun tries it again at the end, also in other ways.
// The outcome names the objects that cannot be created.
type restoreRun struct {
	*scratchDatabase
	archive               *archiveInput
	entriesByID           map[int]*archive.Entry
	omissions             omissions
	selectedTables        map[int]bool   // the data entries that are restored, by ID; nil: all, and the archive is read to its end
	unloggedTables        map[int]string // "schema.table" of the tables that only this run creates as unlogged, by entry ID
	emptyIndexes          map[int]bool   // the indexes that this run creates without rows, by entry ID
	mainSession           *pgx.Conn      // creates objects one after another; also one of idleSessions
	idleSessions          chan *pgx.Conn
	workers               *errgroup.Group
	applicationSearchPath string // the search path with which the application finds names without a schema; empty if unknown
	outcome               restoreOutcome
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
	missingParts     []entryScript    // parts of tables that createBareTables left out
	unanalysedTables []string         // with the reason
	copiedRows       int64
	totalRows        int64 // according to the manifest
	builtCount       int64
	buildTotal       int64
}

// newRun opens the sessions of a restore. Their number depends on the size of the database and on the server's free
// connections.
func (s *scratchDatabase) newRun(
	ctx context.Context, a *archiveInput, omitted omissions, progress ops.Progress,
) (*restoreRun, error) {
	m := &restoreRun{
		scratchDatabase: s, archive: a, omissions: omitted, progress: progress, restoredEntries: map[int]bool{},
		savedTables: map[[2]string]backup.Table{}, copiedTables: map[[2]string]backup.Table{},
		entriesByID: map[int]*archive.Entry{},
	}
	for _, e := range a.Entries {
		m.entriesByID[e.ID] = e
	}
	for _, t := range a.source.Backup.Contents.Tables {
		if omitted.filledTables == nil || omitted.filledTables.hasTable(t) {
			m.totalRows += t.Rows
		}
		m.savedTables[[2]string{t.Schema, t.Name}] = t
	}
	sessions, err := s.chooseSessionCount(ctx, a.source.Backup.Server.Bytes)
	if a.stream != nil {
		sessions = 1
	}
	m.idleSessions = make(chan *pgx.Conn, sessions)
	m.usesAllProcessors = s.isLocal() && sessions >= runtime.NumCPU()
	// Without search_path, since the scripts of extensions need the search path of the database.
	serverCopy := *s.server
	serverCopy.options.Settings = maps.Clone(sessionSettings)
	delete(serverCopy.options.Settings, "search_path")
	for n := 0; n < sessions && err == nil; n++ {
		m.mainSession, err = serverCopy.openSession(ctx, s.name)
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
		return nil, explainServerError(err)
	}
	return m, nil
}

// shouldOmit reports whether an entry is not restored.
func (r *restoreRun) shouldOmit(e *archive.Entry) bool {
	isData := e.Kind == archive.KindTableData || e.Kind == archive.KindLargeObjects
	return isData && r.selectedTables != nil && !r.selectedTables[e.ID] || r.omissions.shouldOmit(e) || r.needsOmittedRows(e)
}

// copyAllData copies all rows and large objects while the archive still arrives. It builds the indexes of a large table
// as soon as it has its rows. extensionData has the entries whose tables an extension may have filled already.
func (r *restoreRun) copyAllData(ctx context.Context, indexes map[int][]entryScript, extensionData map[int]bool) error {
	defer r.isArchiveScanned.Store(true)
	for copied := 0; r.selectedTables == nil || copied < len(r.selectedTables); {
		e, err := r.archive.nextData()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return r.archive.explainReadError(err)
		}
		if r.shouldOmit(e) {
			continue
		}
		copied++
		data := r.archive.openCurrentData(e)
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
			if isServerFailure(err) {
				return err
			}
			r.mu.Lock()
			defer r.mu.Unlock()
			r.refusedTables = append(r.refusedTables, e)
			return nil
		}
		if r.archive.stream == nil {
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
		return r.archive.explainReadError(err)
	}
	if writeErr == nil {
		_, writeErr = conn.Exec(ctx, "COMMIT")
	}
	return writeErr
}

// buildConstraintsThenIndexes builds the indexes of a table that has its rows. It adds constraints first and one after another,
// because each of them locks the table.
func (r *restoreRun) buildConstraintsThenIndexes(ctx context.Context, conn *pgx.Conn, scripts []entryScript) error {
	constraints := ops.Filter(scripts, func(script entryScript) bool { return script.Kind == "CONSTRAINT" })
	if err := r.tryRestoreEntries(ctx, conn, constraints); err != nil {
		return err
	}
	for _, script := range scripts {
		if script.Kind != "CONSTRAINT" {
			r.runInIdleSession(ctx, func(conn *pgx.Conn) error { return r.tryRestoreEntries(ctx, conn, []entryScript{script}) })
		}
	}
	return nil
}
