package dump

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// benchmarkMegabytes is the amount of data for the benchmark: DUMP_BENCH_MB, or a small default.
func benchmarkMegabytes() int {
	if n, err := strconv.Atoi(os.Getenv("DUMP_BENCH_MB")); err == nil && n > 0 {
		return n
	}
	return clustertest.BenchmarkSize(10, 1)
}

// BenchmarkBackupAgainstPgDump compares dbbot with pg_dump piped through the zstd program, with pg_dump with two sessions, and with
// the maximum speed of the server, all with the same data. Run it with -benchtime 5x on an idle machine.
// DBBOT_TEST_POSTGRES names the server's version.
func BenchmarkBackupAgainstPgDump(b *testing.B) {
	url := newDatabase(b, clustertest.ShopSQL(benchmarkMegabytes())...)
	server, err := clustertest.FindBinaries(b.Context())
	testkit.FailOnError(b, err)
	p, err := clients.FindProgramsOrNewer(server.Major)
	testkit.FailOnError(b, err)
	if _, err := exec.LookPath("zstd"); err != nil {
		b.Skip(err)
	}
	native := func(shell string) func() {
		return func() {
			to := filepath.Join(b.TempDir(), "native")
			c := clients.Command{Path: "/bin/bash", Args: []string{"-c", "set -o pipefail; " + shell, p.DumpPath, url, to}}
			if err := clients.Run(b.Context(), c); err != nil {
				b.Fatal(err)
			}
			os.RemoveAll(to)
		}
	}
	ours := func(isEncrypted bool, parallel int) func() {
		return func() {
			w := newFixture(b, url)
			w.ParallelSessions = parallel
			if w.timeouts = nil; !isEncrypted {
				w.Recipients = nil
			}
			w.takeBackup(b)
			os.RemoveAll(w.dir)
		}
	}
	const piped, folder = "pg_dump -Z0 | zstd -1", "pg_dump -Fd -j2"
	clustertest.CompareVariants(b, url, []clustertest.Variant{
		{Name: piped, Run: native(`"$0" -Fc -Z0 --dbname="$1" | zstd -1 -q -f -o "$2"`)},
		{Name: "dbbot", ComparedWith: piped, Run: ours(false, 1)},
		{Name: "dbbot, encrypted", ComparedWith: piped, Run: ours(true, 1)},
		{Name: folder, Run: native(`"$0" -Fd -j2 --compress=` + builtinCompression(p.Major) + ` --dbname="$1" -f "$2"`)},
		{Name: "dbbot, parallel 2", ComparedWith: folder, Run: ours(false, 2)},
		{Name: "COPY to nowhere", Run: func() { copyAll(b, url) }},
	})
}

// builtinCompression returns how pg_dump compresses the data itself: with zstd if it supports that.
func builtinCompression(major int) string {
	if major >= 16 {
		return "zstd:1"
	}
	return "1"
}

// copyAll copies all tables one after another and discards the data.
func copyAll(b *testing.B, url string) {
	b.Helper()
	conn := clustertest.Connect(b, url)
	defer conn.Close(context.Background())
	for _, table := range []string{"customers", "orders"} {
		if _, err := conn.PgConn().CopyTo(b.Context(), io.Discard, "COPY "+table+" TO STDOUT (FORMAT binary)"); err != nil {
			b.Fatal(err)
		}
	}
}
