// Package postgres reads everything that dbbot shows about a PostgreSQL server, such as the status of a database in one
// round trip. It changes nothing, and returns plain data, which the package checks judges. Read reader.go first, then
// status.go. The queries are in sql/, and the package ask runs them. Other packages, such as explain and diagnose, run
// their own queries through query_interface.go.
package postgres

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

// Database is the configuration of one database.
type Database struct {
	Target           ops.Target
	URL              ops.Secret // a role with pg_monitor is enough
	MigrateURL       ops.Secret // optional: reads the migration history if the role of URL may not
	QueryURL         ops.Secret // optional, like BackupURLs: their roles are not taken for the application's
	BackupURLs       []ops.Secret
	History          HistoryQuery  // nil if no migration tool is configured
	Thresholds       Thresholds    // the zero value means DefaultThresholds
	SuspendsWhenIdle bool          // its service suspends the database when idle, so dbbot keeps no connection
	AnswerTimeout    time.Duration // a server that is silent for this time is down; 0 means ask.DefaultAnswerTimeout
	IsShortLived     bool          // see ask.ConnConfig

	HistoryTable   toolhistory.TableName // as configured
	WatchedHistory HistoryQuery          // what a status reads without History; may be nil
}

// Reader reads databases. It keeps one connection to each of them open, so that it can still answer when the server has no
// free slot. Its methods are safe for concurrent use.
type Reader struct {
	StatusTTL time.Duration // Status returns the last status if it is no older than this: in an incident a hundred people ask at once

	Readings       StatementReadings                                   // nil without a state database
	ReadMigrations func(ctx context.Context, database string) []string // the SQL of the newest files; may be nil

	databases map[string]*database
	client    *ask.Client
}

// database is a Database with its connections and what dbbot remembers between reads.
type database struct {
	Database
	conns          *ask.Database
	statusQueries  []Query
	statusHistory  statusHistory
	sizeHistory    sizeHistory
	statementCache statementCache
	lastAnswers    lastAnswers
	loginHistory   loginHistory
	queryRole      string
	now            func() time.Time // the clock of statusHistory

	mu         sync.Mutex
	lastStatus *statusRead // it may still run; nil before the first read
}

// NewReader prepares a reader without I/O. The error for an invalid URL is an *ops.Error that does not contain the URL.
func NewReader(databases []Database, log *slog.Logger) (*Reader, error) {
	r := &Reader{databases: map[string]*database{}, client: ask.NewClient(log)}
	for _, d := range databases {
		opened, err := newDatabase(r.client, d)
		if err != nil {
			r.client.Close()
			return nil, err
		}
		r.databases[d.Target.Database] = opened
	}
	return r, nil
}

func newDatabase(client *ask.Client, d Database) (*database, error) {
	conns, err := client.AddDatabase(d.connConfig(d.URL, "url"), d.connConfig(d.MigrateURL, "migrate_url"))
	if err != nil {
		return nil, err
	}
	if d.Thresholds == (Thresholds{}) {
		d.Thresholds = DefaultThresholds()
	}
	if d.SuspendsWhenIdle && d.Thresholds.RestartWarning == DefaultThresholds().RestartWarning {
		d.Thresholds.RestartWarning = 0 // every cold start is a restart
	}

	opened := &database{Database: d, conns: conns, queryRole: roleOf(d.QueryURL), now: time.Now}
	riskQueries := opened.latentRiskQueries(nextIDsInStatus, func(s *Status) *LatentRisks { return &s.LatentRisks })
	opened.statusQueries = append(buildStatusQueries(d), riskQueries...)
	for i, q := range opened.statusQueries {
		opened.statusQueries[i].isRoutine = !q.readsApplicationTables()
	}
	return opened, nil
}

// roleOf returns the role of a URL, without the project that Supabase's pooler needs after a dot. It is empty without a URL.
func roleOf(url ops.Secret) string {
	address, fault := connect.ParseAddress(url)
	if url == "" || fault != nil {
		return ""
	}
	role, _, _ := strings.Cut(address.DriverConfig("").User, ".")
	return role
}

func (d Database) connConfig(url ops.Secret, setting string) ask.ConnConfig {
	return ask.ConnConfig{
		Options:          connect.Options{URL: url, DisplayName: d.Target.Database, URLSetting: setting},
		IsShortLived:     d.IsShortLived,
		SuspendsWhenIdle: d.SuspendsWhenIdle, AnswerTimeout: d.AnswerTimeout,
	}
}

// Status reads a database, or joins a read that is running. It never fails: each section that could not be read has a
// fault instead of a value.
func (r *Reader) Status(ctx context.Context, name string) Status {
	return r.readStatus(ctx, name, r.StatusTTL)
}

// FreshStatus is like Status, but never returns the result of a read that has ended.
func (r *Reader) FreshStatus(ctx context.Context, name string) Status {
	return r.readStatus(ctx, name, 0)
}

func (r *Reader) readStatus(ctx context.Context, name string, maxAge time.Duration) Status {
	d, found := r.databases[name]
	if !found {
		return Status{ReportHeader: unknownDatabaseHeader(name)}
	}
	return d.joinOrStartStatusRead(maxAge).await(ctx)
}

// Locks reads who waits for whom, and how many deadlocks there were, in one round trip. Like Status, it never fails.
func (r *Reader) Locks(ctx context.Context, name string) (s Status) {
	s.ReportHeader = r.RunQueries(ctx, name, QueryInto("locks", &s.Locks), QueryInto("counters", &s.Counters))
	return s
}

// Close cancels running reads, waits for them and closes the connections.
func (r *Reader) Close() { r.client.Close() }

func unknownDatabaseHeader(name string) ReportHeader {
	return ReportHeader{Target: ops.Target{Database: name}, At: time.Now(), Down: unknownDatabaseError(name)}
}

func unknownDatabaseError(name string) *ops.Error {
	return &ops.Error{Message: fmt.Sprintf("No database called %q is configured.", ops.PrintableName(name))}
}
