package procedure_test

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/verify"
	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// BenchmarkRestoreAgainstPgRestore compares a restore by dbbot with pg_restore -j of the same archive into the same server, for
// two kinds of data. DBBOT_BENCH_MB sets the size of the rows.
func BenchmarkRestoreAgainstPgRestore(b *testing.B) {
	size, err := strconv.Atoi(os.Getenv("DBBOT_BENCH_MB"))
	if err != nil {
		size = clustertest.BenchmarkSize(64, 4)
	}
	for name, data := range map[string][]string{"accounts with four indexes": accountsSQL(size), "shop with text and jsonb": clustertest.ShopSQL(size)} {
		b.Run(name, func(b *testing.B) { compareWithPgRestore(b, data) })
	}
}

// accountsSQL fills a database with rows that compress well, and four indexes.
func accountsSQL(mb int) []string {
	return []string{
		fmt.Sprintf(`CREATE TABLE accounts AS SELECT n AS id, n %% 1000 AS branch, (random() * 1e6)::int AS balance, rpad(md5(n::text), 84) AS filler
			FROM generate_series(1, %d) n`, mb*6000), "ALTER TABLE accounts ADD PRIMARY KEY (id)", "CREATE INDEX ON accounts (branch, balance)",
		fmt.Sprintf(`CREATE TABLE events AS SELECT n AS id, now() - n * interval '1 s' AS at, jsonb_build_object('n', n, 'text', md5(n::text)) AS body
			FROM generate_series(1, %d) n`, mb*2500), "ALTER TABLE events ADD PRIMARY KEY (id)", "CREATE INDEX ON events (at)", "ANALYZE",
	}
}

func compareWithPgRestore(b *testing.B, data []string) {
	b.Helper()
	url := clustertest.Start(b, map[string]string{"shared_buffers": "256MB", "max_wal_size": "4GB"}).URL("postgres")
	clustertest.Exec(b, url, "CREATE DATABASE shop")
	from := URLForDatabase(b, url, "shop")
	clustertest.Exec(b, from, data...)
	s := TakeBackup(b, from, BackupFormat{HasZstd: true, IsEncrypted: true})
	file := b.TempDir() + "/dump"
	Must(b, os.WriteFile(file, RunPgDump(b, from, s.Backup.Server.Major, BackupFormat{}), 0o600))
	programs, err := clients.FindProgramsOrNewer(s.Backup.Server.Major)
	Must(b, err)
	target := NewTarget(url, "again")
	target.Sessions = min(4, runtime.NumCPU()) // the default for a large database
	jobs := strconv.Itoa(target.Sessions)
	clean := func(name string) { clustertest.Exec(b, url, "DROP DATABASE IF EXISTS "+name, "CHECKPOINT") }
	const peer = "pg_restore"
	clustertest.CompareVariants(b, url, []clustertest.Variant{
		{Name: peer, Prepare: func() { clean("theirs"); clustertest.Exec(b, url, "CREATE DATABASE theirs TEMPLATE template0") }, Run: func() {
			RunProgram(b, programs.RestorePath, "-e", "-j", jobs, "-d", URLForDatabase(b, url, "theirs"), file)
		}},
		// which dbbot includes
		{
			Name: "then ANALYZE", ComparedWith: peer,
			Run: func() { clustertest.Exec(b, URLForDatabase(b, url, "theirs"), "ANALYZE") },
		},
		{
			Name: "restored and compared", ComparedWith: peer, Prepare: func() { clean("theirs") },
			Run: func() { _, err := restoreInto(b.Context(), s, target, IgnoreProgress); Must(b, err) },
		},
		{Name: "verified", ComparedWith: peer, Prepare: func() { clean("again") }, Run: func() {
			_, err := verify.Backup(b.Context(), s, restore.Target{URL: ops.Secret(url)}, backup.VerifyByRestoring,
				IgnoreProgress)
			Must(b, err)
		}},
		{Name: "read", Run: func() { _, err := verify.ByReading(b.Context(), s, IgnoreProgress); Must(b, err) }},
	})
}
