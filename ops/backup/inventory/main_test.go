package inventory

import (
	"context"
	_ "embed"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

//go:embed testdata/rich.sql
var richSchemaSQL string

// findPrograms returns PostgreSQL's client programs for the server's version.
func findPrograms(tb testing.TB) clients.Programs {
	tb.Helper()
	server, err := clustertest.FindBinaries(tb.Context())
	testkit.FailOnError(tb, err)
	programs, err := clients.FindProgramsOrNewer(server.Major)
	testkit.FailOnError(tb, err)
	return programs
}

func runProgram(tb testing.TB, program string, args ...string) {
	tb.Helper()
	if out, err := exec.CommandContext(tb.Context(), program, args...).CombinedOutput(); err != nil {
		tb.Fatalf("%s = %v, want success: %s", program, err, out)
	}
}

// dumpAndRestore restores a dump of one database into another and returns its URL.
func dumpAndRestore(tb testing.TB, from string, args ...string) string {
	tb.Helper()
	file, to := filepath.Join(tb.TempDir(), "dump"), clustertest.NewDatabase(tb)
	runProgram(tb, findPrograms(tb).DumpPath, "-Fc", "-f", file, "-d", from)
	runProgram(tb, findPrograms(tb).RestorePath, append(args, "-e", "-d", to, file)...)
	return to
}

// runInSnapshot runs a function in a transaction with one snapshot.
func runInSnapshot(tb testing.TB, database string, do func(pgx.Tx) error) {
	tb.Helper()
	conn := clustertest.Connect(tb, database)
	tx, err := conn.BeginTx(tb.Context(), pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly})
	if err == nil {
		err = do(tx)
	}
	if err != nil {
		tb.Fatal(err)
	}
	_ = conn.Close(tb.Context()) // also ends the transaction
}

// readInventory reads the inventory of a database with all hashes.
func readInventory(tb testing.TB, database string) (contents backup.Inventory) {
	tb.Helper()
	runInSnapshot(tb, database, func(tx pgx.Tx) (err error) {
		if contents, err = readAndCount(tb.Context(), tx, ignoreProgress); err == nil {
			err = HashRows(tb.Context(), tx, &contents, nil, ignoreProgress)
		}
		return err
	})
	return contents
}

func ignoreProgress(int64, int64) {}

// newDatabaseOnOwnServer returns an empty database for a test that creates roles with fixed names.
func newDatabaseOnOwnServer(tb testing.TB) string {
	tb.Helper()
	server := clustertest.Start(tb, nil)
	clustertest.Exec(tb, server.URL("postgres"), "CREATE DATABASE shop")
	return server.URL("shop")
}

// readAndCount reads the inventory and counts the rows of its tables.
func readAndCount(ctx context.Context, tx pgx.Tx, progress func(done, total int64)) (backup.Inventory, error) {
	contents, err := Read(ctx, tx)
	if err != nil {
		return contents, err
	}
	return contents, CountRows(ctx, tx, contents.Tables, progress)
}
