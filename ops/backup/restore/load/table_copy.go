package load

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/pg/archive"
)

// minLargeTableBytes is the size from which several sessions may copy a table, and from which it is hashed while other tables still load.
const minLargeTableBytes = 8 << 20

// sharedPartSize is how many bytes of rows a session gets at a time if several sessions copy a table.
const sharedPartSize = 1 << 20

// tableCopy copies the rows of one table, in the format of COPY.
type tableCopy struct {
	table       string // quoted
	settingsSQL string // with its semicolon; may be empty
	copySQL     string
	freezesRows bool // the transaction truncates the table first and writes frozen rows, so that no later scan must write them again
}

// copyTable copies all rows of a table, or none. If mayTruncate is set, the table has no other rows afterwards. It then has as many rows as
// the server reports, and they need not be counted.
func (r *restoreRun) copyTable(
	ctx context.Context, conn *pgx.Conn, e *archive.Entry, data io.Reader, searchPath string, mayTruncate bool,
) error {
	c := tableCopy{
		table: CopiedTableName(e.CopySQL), settingsSQL: SetSearchPathSQL(searchPath),
		copySQL: strings.TrimSuffix(strings.TrimSpace(e.CopySQL), ";"),
	}
	// pg_dump may write COPY statements for the root of a partition, which must not be truncated.
	isOwnTable := strings.ReplaceAll(c.table, `"`, "") == strings.ReplaceAll(e.Schema+"."+e.Name, `"`, "")
	c.freezesRows = mayTruncate && isOwnTable
	saved, isKnown := r.findSavedTable(e)
	var copied int64
	var readErr error
	err := r.archive.ReadRows(data, func(rows io.Reader) (err error) {
		source := &countingReader{Reader: rows, onRows: r.addCopiedRows}
		if c.freezesRows && r.isWorthSeveralSessions(saved) {
			copied, err = r.copyLargeTable(ctx, conn, c, source)
		} else {
			copied, err = c.copyAndCommit(ctx, conn, source)
		}
		readErr = source.readErr
		return err
	})
	if readErr != nil {
		return r.archive.ExplainReadError(readErr)
	}
	if err == nil && c.freezesRows && isKnown {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.copiedTables[[2]string{saved.Schema, saved.Name}] = backup.Table{Rows: copied}
	}
	return err
}

func (r *restoreRun) isWorthSeveralSessions(saved backup.Table) bool {
	return saved.Bytes >= minLargeTableBytes && cap(r.idleSessions) > 1
}

// findSavedTable returns what the manifest says about the table of a data entry.
func (r *restoreRun) findSavedTable(e *archive.Entry) (saved backup.Table, isKnown bool) {
	encoding := r.archive.Source.Backup.Server.Encoding
	if !inventory.CanDecodeName(e.Schema+e.Name, encoding) {
		return saved, false
	}
	saved, isKnown = r.savedTables[[2]string{inventory.DecodeName(e.Schema, encoding), inventory.DecodeName(e.Name, encoding)}]
	return saved, isKnown
}

// copyAndCommit takes one round trip: its statements are one transaction, and the driver sends the rows at once.
func (t tableCopy) copyAndCommit(ctx context.Context, conn *pgx.Conn, rows io.Reader) (copied int64, _ error) {
	sql := t.copySQL
	if t.freezesRows {
		sql = "TRUNCATE ONLY " + t.table + "; " + t.copySQL + " WITH (FREEZE)"
	}

	source := &detachableReader{source: rows}
	defer source.detach()
	tag, err := conn.PgConn().CopyFrom(ctx, source, t.settingsSQL+sql)
	return tag.RowsAffected(), err
}

// detachableReader protects its source from the driver's goroutine, which may still read after a lost connection has
// ended CopyFrom.
type detachableReader struct {
	mu     sync.Mutex
	source io.Reader // nil after detach
}

func (d *detachableReader) Read(p []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.source == nil {
		return 0, io.ErrClosedPipe
	}
	return d.source.Read(p)
}

// detach waits for a running Read, and lets later ones fail.
func (d *detachableReader) detach() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.source = nil
}

// copyLargeTable copies frozen rows in conn until another session has nothing to do. Then it commits, because other sessions cannot
// write to a table with a pending TRUNCATE, and all idle sessions copy the rest together.
func (r *restoreRun) copyLargeTable(ctx context.Context, conn *pgx.Conn, c tableCopy, source io.Reader) (int64, error) {
	rows := &rowDistributor{source: source, partSize: sharedPartSize}
	var copied atomic.Int64
	copyParts := func(c tableCopy, conn *pgx.Conn, shouldPause func() bool) {
		rows.readParts(shouldPause, func(parts io.Reader) error {
			count, err := c.copyAndCommit(ctx, conn, parts)
			copied.Add(count)
			return err
		})
	}
	copyParts(c, conn, r.hasSpareSession)
	c.freezesRows = false
	for range cap(r.idleSessions) - 1 {
		if rows.hasRows() {
			r.runInIdleSession(ctx, func(helper *pgx.Conn) error {
				copyParts(c, helper, neverPause)
				return nil
			})
		}
	}
	copyParts(c, conn, neverPause)
	err := rows.waitForReaders()
	if err != nil && !IsServerFailure(err) { // the next attempt begins with an empty table
		if _, truncateErr := conn.Exec(ctx, "TRUNCATE ONLY "+c.table); truncateErr != nil {
			// without SQLSTATE, so that the restore ends
			return 0, errors.New("some rows stay in " + c.table + ": " + restore.FormatReason(truncateErr))
		}
	}
	return copied.Load(), err
}

// CopiedTableName returns the quoted name of the table in a COPY statement.
func CopiedTableName(statement string) string {
	rest := strings.TrimPrefix(statement, "COPY ")
	quoted := false
	end := strings.IndexFunc(rest, func(r rune) bool {
		quoted = quoted != (r == '"')
		return r == ' ' && !quoted
	})
	return rest[:max(end, 0)]
}

// countingReader counts the rows that are read. It also keeps the error of the archive, which CopyFrom would return as
// an error of the server.
type countingReader struct {
	io.Reader
	onRows  func(rows int64)
	readErr error
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.onRows(int64(bytes.Count(p[:n], []byte{'\n'})))
	if err != nil && !errors.Is(err, io.EOF) {
		c.readErr = err
	}
	return n, err
}
