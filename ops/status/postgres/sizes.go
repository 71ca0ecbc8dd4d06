package postgres

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

type SizeReport struct {
	ReportHeader
	Size           Reading[Size]
	Tables         Reading[TableSizes]
	OtherDatabases Reading[OtherDatabases] // of the same server
	ServerFiles
}

// TableSizes has the hundred largest tables, and the ten largest of their indexes.
type TableSizes struct {
	Count   int         `json:"tables"` // number of all tables
	Largest []TableSize `json:"largest"`
	Indexes []IndexSize `json:"indexes"`

	LargeObjects  ops.Bytes `json:"large_objects"`
	Catalogue     ops.Bytes `json:"catalogue"` // system tables
	SmallerTables ops.Bytes `json:"others"`    // all other tables, by the page counts in the system catalogue
}

// NotableUnaccountedBytes is the part of a database's size that belongs to no table. A large value mostly means files that a crash has left
// behind. It is 0 if the part is small, or if the size of a table is an estimate.
func (t TableSizes) NotableUnaccountedBytes(databaseBytes ops.Bytes) ops.Bytes {
	unaccounted := databaseBytes - t.LargeObjects - t.Catalogue - t.SmallerTables
	for _, table := range t.Largest {
		if table.IsEstimate {
			return 0
		}
		unaccounted -= table.TotalBytes()
	}
	if unaccounted < databaseBytes/10 { // the sizes of small tables are estimates, too
		return 0
	}
	return unaccounted
}

// TableSize is the size of one table, with its partitions.
type TableSize struct {
	Name           string    `json:"name"`
	PartitionCount int       `json:"heaps"` // 1 for an ordinary table
	RowBytes       ops.Bytes `json:"rows"`
	TOASTBytes     ops.Bytes `json:"toast"` // long values, which are stored separately
	IndexBytes     ops.Bytes `json:"indexes"`
	IsEstimate     bool      `json:"about"` // a part was locked or too large to measure; its size is as of the last VACUUM or ANALYZE
	Growth         *Growth   `json:"-"`     // since an earlier read; nil at the first read
}

func (t TableSize) TotalBytes() ops.Bytes { return t.RowBytes + t.TOASTBytes + t.IndexBytes }

type IndexSize struct {
	Name       string    `json:"name"`
	Bytes      ops.Bytes `json:"bytes"`
	IsEstimate bool      `json:"about"`
}

// Sizes measures a database and its largest tables. It also works while some tables are locked. Growth is the change since an
// earlier call.
func (r *Reader) Sizes(ctx context.Context, name string) (s SizeReport) {
	otherDatabases := QueryInto("databases", &s.OtherDatabases).WithArgs(r.configuredDatabasesJSON(r.serverAddress(name)))
	queries := append(s.ServerFiles.queries(), QueryInto("size", &s.Size), QueryInto("relation_sizes", &s.Tables), otherDatabases)
	read := func() { s.ReportHeader = r.RunQueries(ctx, name, queries...) }
	read()
	if isLockTimeout(s.Tables.Fault) {
		read()
	}
	if d, known := r.databases[name]; known {
		d.sizeHistory.fillDatabaseAndTableGrowth(&s, time.Now())
	}
	return s
}

// isLockTimeout reports whether a table was locked between the check for locks and its measurement. The next read sees the lock and
// skips the table.
func isLockTimeout(fault *ops.Error) bool {
	return fault != nil && connect.SQLState(fault.Cause) == pgerrcode.LockNotAvailable
}

type DatabaseSizeReport struct {
	ReportHeader
	Size   Reading[Size]
	Tables Reading[TableEstimates] // by the page counts in the system catalogue
	// OtherDatabases and ServerFiles concern the whole server. They are set in only one report of each server.
	OtherDatabases Reading[OtherDatabases]
	ServerFiles
}

// OtherDatabases are the databases of a server that are not in dbbot's configuration.
type OtherDatabases struct {
	Hidden          int             `json:"hidden"` // databases that dbbot's role may not measure
	UnmeasuredCount int             `json:"late"`   // databases for which there was no time
	Databases       []OtherDatabase `json:"databases"`
}

type OtherDatabase struct {
	Name  string    `json:"name"`
	Bytes ops.Bytes `json:"bytes"`
}

// DatabaseSizes measures several databases at the same time, and the other databases on their servers. The reports are in the order
// of names.
func (r *Reader) DatabaseSizes(ctx context.Context, names []string) []DatabaseSizeReport {
	reports := make([]DatabaseSizeReport, len(names))
	hasServer := map[string]bool{}
	var reads sync.WaitGroup
	for i, name := range names {
		s := &reports[i]
		queries := []Query{QueryInto("size", &s.Size), QueryInto("tables", &s.Tables)}
		server := r.serverAddress(name)
		if !hasServer[server] {
			hasServer[server] = true
			otherDatabases := QueryInto("databases", &s.OtherDatabases).WithArgs(r.configuredDatabasesJSON(server))
			queries = append(append(queries, otherDatabases), s.ServerFiles.queries()...)
		}
		reads.Go(func() {
			s.ReportHeader = r.RunQueries(ctx, name, queries...)
			if d, known := r.databases[name]; known {
				d.sizeHistory.fillDatabaseGrowth(&s.Size, time.Now())
			}
		})
	}
	reads.Wait()
	return reports
}

// serverAddress returns host and port of a database's server, or an empty string if the database is not configured.
func (r *Reader) serverAddress(name string) string {
	d, known := r.databases[name]
	if !known {
		return ""
	}
	return d.conns.Reader.ServerAddress()
}

func (r *Reader) configuredDatabasesJSON(server string) string {
	var names []string
	for name, d := range r.databases {
		if r.serverAddress(name) == server {
			names = append(names, cmp.Or(d.conns.Reader.Driver.Database, d.conns.Reader.Driver.User))
		}
	}
	return formatJSONArray(names)
}

type sizeHistory struct {
	mu       sync.Mutex
	database earlierValues[ops.Bytes]
	tables   earlierValues[map[string]ops.Bytes]
}

func (s *sizeHistory) fillDatabaseAndTableGrowth(report *SizeReport, now time.Time) {
	s.fillDatabaseGrowth(&report.Size, now)
	s.mu.Lock()
	defer s.mu.Unlock()
	if report.Tables.Fault != nil {
		return
	}
	measured := map[string]ops.Bytes{}
	for _, t := range report.Tables.Value.Largest {
		if !t.IsEstimate {
			measured[t.Name] = t.TotalBytes()
		}
	}
	before, age, ok := s.tables.rememberAndGetEarlier(measured, now, minGrowthPeriod)
	for i := range report.Tables.Value.Largest {
		t := &report.Tables.Value.Largest[i]
		bytesBefore, known := before[t.Name]
		if ok && known && !t.IsEstimate {
			t.Growth = &Growth{Bytes: t.TotalBytes() - bytesBefore, Period: age}
		}
	}
}

func (s *sizeHistory) fillDatabaseGrowth(size *Reading[Size], now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if size.Fault != nil {
		return
	}
	if before, age, ok := s.database.rememberAndGetEarlier(size.Value.Bytes, now, minGrowthPeriod); ok {
		size.Value.Growth = &Growth{Bytes: size.Value.Bytes - before, Period: age}
	}
}

// ServerFiles are files of the whole server that belong to no table and can fill its disk.
type ServerFiles struct {
	TemporaryFiles Reading[TemporaryFiles]
	WAL            Reading[WALFiles]
	Replication    Reading[Replication]
	Archiving
}

// TemporaryFiles are the current temporary files of the whole server.
type TemporaryFiles struct {
	Bytes    ops.Bytes               `json:"bytes"`
	Sessions []SessionTemporaryFiles `json:"sessions"` // the three sessions with the largest files
}

type SessionTemporaryFiles struct {
	PID         int       `json:"pid"`
	Bytes       ops.Bytes `json:"bytes"`
	User        string    `json:"user"` // empty if the session has ended and left its files behind
	Application string    `json:"application"`
	Database    string    `json:"database"`
}

type WALFiles struct {
	Bytes      ops.Bytes `json:"bytes"`
	UsualBytes ops.Bytes `json:"usual"` // the server keeps so much without a special reason
}

func (s *ServerFiles) queries() []Query {
	return []Query{
		QueryInto("temporary", &s.TemporaryFiles), QueryInto("wal", &s.WAL), QueryInto("replication", &s.Replication),
		QueryInto("archiver", &s.Archiver), QueryInto("unarchived", &s.Unarchived),
	}
}
