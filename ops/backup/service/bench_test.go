package service

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// BenchmarkNightAgainstPgDumpAndRestore compares a backup, and a backup with its verification, with PostgreSQL's own programs.
// pg_restore -j2 needs a file, so its archive is unpacked beforehand, which is not measured. DBBOT_BENCH_MB sets the size of the rows.
func BenchmarkNightAgainstPgDumpAndRestore(b *testing.B) {
	size, err := strconv.Atoi(os.Getenv("DBBOT_BENCH_MB"))
	if err != nil {
		size = clustertest.BenchmarkSize(64, 4)
	}
	binaries, err := clustertest.FindBinaries(b.Context())
	testkit.FailOnError(b, err)
	programs, err := clients.FindProgramsOrNewer(binaries.Major)
	testkit.FailOnError(b, err)

	server := clustertest.Start(b, map[string]string{"shared_buffers": "256MB", "max_wal_size": "4GB"})
	admin, url, dir := server.URL("postgres"), server.URL("shop"), b.TempDir()
	clustertest.Exec(b, admin, "CREATE DATABASE shop")
	clustertest.Exec(b, url, clustertest.ShopSQL(size)...)
	shell := func(script string) func() {
		return func() {
			args := []string{"-c", "set -eo pipefail; " + script, programs.DumpPath, url, dir, programs.RestorePath, server.URL("theirs")}
			if err := clients.Run(b.Context(), clients.Command{Path: "/bin/bash", Args: args, OnStderrLine: func(line string) { b.Log(line) }}); err != nil {
				b.Fatal(err)
			}
		}
	}
	const dump = `TIMEFORMAT='zstd alone: %U s user, %S s system'; "$0" -Fc -Z0 --dbname="$1" | { time zstd -1 -q -f -o "$2/dump.zst"; }`
	shell(dump + `; zstd -d -q "$2/dump.zst"`)()

	store := filepath.Join(dir, "store")
	secret := ops.Secret(url)
	s := New(nil, Database{Name: "shop", StoreURL: "file://" + store, BackupURL: secret, RestoreURL: secret, RestoreSessions: 2, VerifyPolicy: "each"})
	defer s.Close()
	reset := func() {
		clustertest.Exec(b, admin, "DROP DATABASE IF EXISTS theirs", "CREATE DATABASE theirs TEMPLATE template0", "CHECKPOINT")
	}

	const theirBackup, theirNight = "pg_dump | zstd", "the same, then pg_restore -j2"
	clustertest.CompareVariants(b, admin, []clustertest.Variant{
		{Name: theirBackup, Prepare: reset, Run: shell(dump)},
		{Name: "backup", ComparedWith: theirBackup, Run: func() {
			taken, err := s.TakeBackup(b.Context(), "shop", Origin{}, ignoreProgress)
			theirs, statErr := os.Stat(filepath.Join(dir, "dump.zst"))
			if err := errors.Join(err, statErr); err != nil {
				b.Fatal(err)
			}
			b.ReportMetric(float64(taken.Archive.Size)/float64(theirs.Size()), "size-ratio")
		}},
		{Name: "pg_dump -Fc", ComparedWith: theirBackup, Run: shell(`"$0" -Fc --dbname="$1" -f "$2/default.dump"`)},
		{Name: theirNight, Run: shell(dump + `; "$3" -e -j2 --dbname="$4" "$2/dump"`)},
		{Name: "backup and verification", ComparedWith: theirNight, Prepare: reset, Run: func() {
			taken, err := s.TakeAndVerify(b.Context(), "shop", Origin{}, ignoreProgress)
			if err != nil || taken.LastVerification.Method != backup.VerifyByRestoring || len(taken.LastVerification.Notes) > 0 {
				b.Fatalf("verification = %+v, %v; want a restore that compares every value", taken.LastVerification, err)
			}
		}},
	})
}

// BenchmarkDistantBackupAgainstPgDumpAndRestore compares a backup of many small tables and its verification with PostgreSQL's own
// programs. Both reach the server with a round trip of 20 ms.
func BenchmarkDistantBackupAgainstPgDumpAndRestore(b *testing.B) {
	server := clustertest.Start(b, nil)
	admin := server.URL("postgres")
	s, network := newDistantService(b, server, 300)
	network.SetRoundTripTime(20 * time.Millisecond)
	programs, err := clients.FindProgramsOrNewer(server.Binaries.Major)
	testkit.FailOnError(b, err)

	file := filepath.Join(b.TempDir(), "dump")
	runProgram := func(path string, args ...string) {
		if output, err := exec.CommandContext(b.Context(), path, args...).CombinedOutput(); err != nil {
			b.Fatalf("%s: %v: %s", path, err, output)
		}
	}
	countRoundTrips := func(name string, run func()) {
		before := network.RoundTrips()
		run()
		b.ReportMetric(float64(network.RoundTrips()-before), name+"-round-trips")
	}
	createTheirDatabase := func() {
		clustertest.Exec(b, admin, "DROP DATABASE IF EXISTS theirs")
		clustertest.Exec(b, network.URL, "CREATE DATABASE theirs TEMPLATE template0")
	}

	const theirs = "pg_dump, then pg_restore -j2"
	theirURL := strings.Replace(network.URL, "/shop?", "/theirs?", 1)
	clustertest.CompareVariants(b, admin, []clustertest.Variant{
		{Name: theirs, Prepare: createTheirDatabase, Run: func() {
			countRoundTrips("pg_dump", func() { runProgram(programs.DumpPath, "-Fc", "-f", file, "-d", network.URL) })
			countRoundTrips("pg_restore", func() { runProgram(programs.RestorePath, "-e", "-j2", "-d", theirURL, file) })
		}},
		{Name: "backup and verification", ComparedWith: theirs, Run: func() {
			var taken backup.Manifest
			countRoundTrips("backup", func() { taken, err = s.TakeBackup(b.Context(), "shop", Origin{}, ignoreProgress) })
			testkit.FailOnError(b, err)
			countRoundTrips("verification", func() { verifyWithoutDifferences(b, s, taken.ID) })
		}},
	})
}
