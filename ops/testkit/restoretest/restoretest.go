// Package restoretest has what the tests of restores share: servers, and backups in memory. It imports no package
// below ops/backup/restore, so that their own tests can use it. Tests import it with a dot.
// Read restoretest.go first.
package restoretest

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func RunTests(m *testing.M) {
	code := clustertest.Run(m)
	for len(idleServers) > 0 {
		if err := (<-idleServers).StopAndRemoveIfTemporary(); err != nil {
			panic(err)
		}
	}
	os.Exit(code)
}

// idleServers are the servers that no test is using.
var idleServers = make(chan *privateserver.Cluster, 100)

// NewExclusiveDatabase returns an empty database on a server that no other test uses meanwhile, because restores clean
// up whole servers. The databases that the test leaves there are dropped.
func NewExclusiveDatabase(tb testing.TB) string {
	tb.Helper()
	var server *privateserver.Cluster
	select {
	case server = <-idleServers:
	default:
		var err error
		settings := map[string]string{"shared_buffers": "16MB"}
		server, err = clustertest.StartWithoutCleanup(privateserver.Binaries{}, settings)
		testkit.FailOnError(tb, err)
	}
	own := fmt.Sprintf("test_%d", databaseCount.Add(1))
	clustertest.Exec(tb, server.URL("postgres"), "CREATE DATABASE "+own)
	tb.Cleanup(func() {
		if left, err := dropTestDatabases(server.URL("postgres")); err != nil {
			tb.Errorf("dropping %s = %v, want no error", left, err)
		}
		idleServers <- server
	})
	return server.URL(own)
}

var databaseCount atomic.Int64

// dropTestDatabases drops all databases of tests on a server.
func dropTestDatabases(url string) (name string, err error) {
	conn, err := pgx.Connect(context.Background(), url)
	if err != nil {
		return "", err
	}
	defer connect.Close(conn)
	rows, err := conn.Query(context.Background(),
		"SELECT datname::text FROM pg_database WHERE NOT datistemplate AND datname <> 'postgres'")
	if err != nil {
		return "", err
	}
	all, err := pgx.CollectRows(rows, pgx.RowTo[string])
	for _, name := range all {
		_, err := conn.Exec(context.Background(), "DROP DATABASE "+connect.QuoteIdent(name)+" WITH (FORCE)")
		if err != nil {
			return name, err
		}
	}
	return "", err
}

func Must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(FormatErrorChain(err))
	}
}

// FormatErrorChain returns the message of an error with its hidden causes.
func FormatErrorChain(err error) string {
	all := []string{err.Error()}
	for e := errors.Unwrap(err); e != nil; e = errors.Unwrap(e) {
		all = append(all, e.Error())
	}
	return strings.Join(all, " ← ")
}

func RunProgram(tb testing.TB, program string, args ...string) {
	tb.Helper()
	if out, err := exec.CommandContext(tb.Context(), program, args...).CombinedOutput(); err != nil {
		tb.Fatalf("%s = %v, want success: %s", program, err, out)
	}
}

func IgnoreProgress(string, int64, int64) {}

// QueryText runs a query with one text as its result.
func QueryText(tb testing.TB, url, sql string) string {
	tb.Helper()
	conn := clustertest.Connect(tb, url)
	var text string
	if err := conn.QueryRow(tb.Context(), sql).Scan(&text); err != nil {
		tb.Fatalf("%s: error = %v, want a result", sql, err)
	}
	_ = conn.Close(context.Background())
	return text
}

// FindLeftovers returns everything on the server that should not be there. It allows closed sessions a moment to end.
func FindLeftovers(tb testing.TB, url string) (all string) {
	tb.Helper()
	for range 200 {
		if all = QueryText(tb, url, `SELECT concat_ws(', ', (SELECT string_agg(datname, ' ') FROM pg_database
			WHERE datname LIKE 'dbbot%'),
			(SELECT string_agg(application_name, ' ') FROM pg_stat_activity
				WHERE application_name LIKE 'dbbot%'))`); all == "" {
			break
		}
	}
	return all
}

// NewTarget returns a target for tests with its own request.
func NewTarget(address, name string) restore.Target {
	request := 1 + int64(crc32.ChecksumIEEE([]byte(name))) // unique, because tests run in parallel
	return restore.Target{
		URL: ops.Secret(address), Name: name, Request: request, RequestedAt: time.Unix(1_700_000_000, 0).UTC(),
		By: "U0ANA",
	}
}

// URLForDatabase returns the URL of another database on the same server.
func URLForDatabase(tb testing.TB, address, name string) string {
	tb.Helper()
	u, err := url.Parse(address)
	Must(tb, err)
	u.Path = "/" + name
	return u.String()
}

// ReadInventory returns the complete inventory of a database, with hashes of all rows.
func ReadInventory(tb testing.TB, address string) (all backup.Inventory, properties backup.DatabaseProperties) {
	tb.Helper()
	conn := clustertest.Connect(tb, address)
	Must(tb, pgx.BeginTxFunc(tb.Context(), conn, pgx.TxOptions{IsoLevel: pgx.RepeatableRead},
		func(tx pgx.Tx) (err error) {
			properties, err = inventory.ReadDatabaseProperties(tb.Context(), tx)
			Must(tb, err)
			all, err = readAndCount(tb.Context(), tx, func(int64, int64) {})
			Must(tb, err)
			return inventory.HashRows(tb.Context(), tx, &all, nil, func(int64, int64) {})
		}))
	Must(tb, conn.Close(context.Background()))
	return all, properties
}

// DatabaseName returns the name of a URL's database.
func DatabaseName(tb testing.TB, address string) string {
	tb.Helper()
	u, err := url.Parse(address)
	Must(tb, err)
	return strings.TrimPrefix(u.Path, "/")
}
