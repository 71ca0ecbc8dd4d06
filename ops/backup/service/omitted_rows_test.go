package service

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

const requestLogsSQL = `CREATE TABLE logs (id serial, path text, size int GENERATED ALWAYS AS (length(path)) STORED)
		PARTITION BY RANGE (id);
	CREATE TABLE logs_1 PARTITION OF logs FOR VALUES FROM (0) TO (1000);
	CREATE TABLE logs_2 PARTITION OF logs DEFAULT;
	CREATE INDEX ON logs (path);
	INSERT INTO logs (path) SELECT md5(n::text) FROM generate_series(1, 20000) n;
	CREATE MATERIALIZED VIEW paths AS SELECT path FROM logs LIMIT 5`

func newShopWithLogs(t *testing.T) Database {
	t.Helper()
	d := newShopDatabase(t)
	d.WithoutRows = []string{"logs"}
	clustertest.Exec(t, d.LiveURL.Reveal(), requestLogsSQL)
	return d
}

func newServiceOfTest(t *testing.T, d Database) *Service {
	t.Helper()
	s := New(nil, d)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func TestBackupWithoutRowsPassesVerificationAndNeedsLessRoom(t *testing.T) {
	t.Parallel()
	d := newShopWithLogs(t)
	s := newServiceOfTest(t, d)

	taken, err := s.TakeAndVerify(t.Context(), d.Name, Origin{}, ignoreProgress)
	testkit.FailOnError(t, err)

	const note = "The rows of logs are not in this backup. " +
		"A restore computes the materialized view paths without these rows."
	v := taken.LastVerification
	if !taken.IsTestRestored() || v.IncompleteObjects != nil || fmt.Sprint(v.Notes) != "["+note+"]" {
		t.Errorf("verification = %+v, want a restore without differences, and only the note %q", v, note)
	}
	read, err := s.VerifyAndRecord(t.Context(), d.Name, taken.ID, backup.VerifyByReading, Origin{}, ignoreProgress)
	if err != nil || read.Problems != nil {
		t.Errorf("reading = %+v, %v, want no problem", read, err)
	}

	const sizeSQL = "SELECT (pg_total_relation_size('logs_1') + pg_total_relation_size('logs_2'))::text"
	logBytes := clustertest.QueryText(t, d.LiveURL.Reveal(), sizeSQL)
	preview, err := s.PreviewRestore(t.Context(), d.Name, taken.ID, Destination{Name: "copy"})
	testkit.FailOnError(t, err)
	next, err := s.Preflight(t.Context(), d.Name)
	testkit.FailOnError(t, err)
	for place, savedBytes := range map[string]int64{
		"restore":          taken.Server.Bytes - preview.Current.NeededBytes,
		"temporary server": taken.Server.Bytes - s.newScratchNeed(t.Context(), d.Name, taken.Manifest).Bytes,
		"check":            next.Server.Bytes - newExpectedManifest(d.Name, next).RestoredBytes(),
	} {
		if fmt.Sprint(savedBytes) != logBytes {
			t.Errorf("%s needs %d bytes less, want the %s of the logs", place, savedBytes, logBytes)
		}
	}
}

func TestRestoreNamesTheTablesThatItLeavesEmpty(t *testing.T) {
	t.Parallel()
	d := newShopWithLogs(t)
	s := newServiceOfTest(t, d)
	id, err := takeVerifiedID(t.Context(), s, d.Name, Origin{})
	testkit.FailOnError(t, err)

	d.WithoutRows = []string{"orders"} // only the manifest counts
	s = newServiceOfTest(t, d)
	onlyLogs := Destination{Name: "copy", DropAt: time.Now().Add(time.Hour), Tables: []string{"logs"}}
	preview, err := s.PreviewRestore(t.Context(), d.Name, id, onlyLogs)
	if want := []string{"The rows of logs are not in this backup."}; err != nil || !slices.Equal(preview.Faults, want) {
		t.Errorf("faults of a copy of the logs = %q, %v, want %q", preview.Faults, err, want)
	}

	preview, err = s.PreviewRestore(t.Context(), d.Name, id, Destination{ReplacesLive: true})
	testkit.FailOnError(t, err)
	loss := preview.Current.DataLoss
	if got := fmt.Sprint(loss.EmptiedTables, loss.ChangedTables); got != "[{public.logs 0 20000 false}] []" {
		t.Errorf("emptied and changed tables = %s, want only the logs with all their rows", got)
	}

	report, err := s.Restore(t.Context(), d.Name, id, Destination{ReplacesLive: true}, Origin{}, ignoreProgress)
	differenceCount := len(report.IncompleteTables) + len(report.IncompleteObjects)
	if err != nil || report.WithoutRows.String() != "logs" || differenceCount > 0 {
		t.Fatalf("report = %+v, %v, want that it names the logs, and nothing else", report, err)
	}
	const insertSQL = "INSERT INTO logs (path) VALUES ('/') RETURNING id::text"
	if got := clustertest.QueryText(t, d.LiveURL.Reveal(), insertSQL); got != "20001" || countOrders(t, d) != 20 {
		t.Errorf("next id = %s with %d orders, want 20001 and 20", got, countOrders(t, d))
	}
}

func TestTurningWithoutRowsOnAndOffKeepsNoBackupForALoss(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newShopWithLogs(t)
	d.VerifyPolicy = "never"

	var formats []int
	for _, night := range strings.Fields("off on migration on off") {
		d.WithoutRows = map[string][]string{"on": {"logs"}, "migration": {"logs"}}[night]
		s := newServiceOfTest(t, d)
		var err error
		if night == "migration" {
			_, err = s.TakeBackupBeforeMigration(t.Context(), d.Name, approval.Request{ID: 1}, ignoreProgress)
		} else {
			_, err = s.TakeAndVerify(t.Context(), d.Name, Origin{By: "schedule"}, ignoreProgress)
		}
		testkit.FailOnError(t, err)

		all, faults, err := s.List(t.Context(), d.Name)
		testkit.FailOnError(t, err)
		anomalies := backup.DescribeAnomalies(all[0], all[1:])
		if len(faults)+len(anomalies) > 0 || slices.ContainsFunc(all, backup.Backup.IsKeptForLoss) {
			t.Errorf("%s: faults %q, anomalies %q, want none, and no loss", night, faults, anomalies)
		}
		formats = append(formats, all[0].Format)
	}

	if want := []int{1, 2, 1, 2, 1}; !slices.Equal(formats, want) {
		t.Errorf("formats = %v, want %v, because the backup before a migration is complete", formats, want)
	}
}

func TestRestoreAtSupabaseNamesOnlyTheEmptiedTablesOfTheApplication(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newHostedService(t, hosted.StartSupabase(t)).databases["shop"]
	d.WithoutRows = []string{"logs", "auth.refresh_tokens"}
	clustertest.Exec(t, d.LiveURL.Reveal(), requestLogsSQL)
	s := newServiceOfTest(t, d)
	taken, err := s.TakeAndVerify(t.Context(), d.Name, Origin{}, ignoreProgress)
	if err != nil || len(taken.WithoutRows) != 2 {
		t.Fatalf("omitted %v, warnings %q, %v, want both tables", taken.WithoutRows, taken.WithoutRowsWarnings, err)
	}

	over := Destination{ReplacesLive: true}
	preview, err := s.PreviewRestore(t.Context(), d.Name, taken.ID, over)
	if err != nil || !preview.ReplacedDatabase.IsInPlace || preview.WithoutRows.String() != "logs" {
		t.Fatalf("preview = %+v, %v, want a restore in place that empties the logs", preview, err)
	}

	const countSQL = "SELECT count(*)::text FROM logs"
	report, err := s.Restore(t.Context(), d.Name, taken.ID, over, Origin{}, ignoreProgress)
	testkit.FailOnError(t, err)
	got := clustertest.QueryText(t, d.LiveURL.Reveal(), countSQL)
	if got != "0" || report.WithoutRows.String() != "logs" {
		t.Errorf("%s logs after %+v, want none, and that the report says so", got, report)
	}

	_, err = s.UndoRestore(t.Context(), d.Name, report.RetainedName, Origin{}, ignoreProgress)
	testkit.FailOnError(t, err)
	if got := clustertest.QueryText(t, d.LiveURL.Reveal(), countSQL); got != "20000" {
		t.Errorf("%s logs after the undo, want 20000", got)
	}
}

// BenchmarkVerifiedBackupWithoutRows takes turns with a complete backup and one without a table that has nine tenths of
// the data. All rows have the same form.
func BenchmarkVerifiedBackupWithoutRows(b *testing.B) {
	const tableSQL = `CREATE TABLE %[1]s (id bigint PRIMARY KEY, at timestamptz, body text);
		INSERT INTO %[1]s SELECT n, now() + n * interval '1 s', repeat(md5(n::text), 3) || md5((n * 7)::text)
		FROM generate_series(1, %[2]d) n`
	orderCount := clustertest.BenchmarkSize(250_000, 1000)

	server := clustertest.Start(b, map[string]string{"shared_buffers": "256MB", "max_wal_size": "4GB"})
	admin := server.URL("postgres")
	url := server.URL("shop")
	clustertest.Exec(b, admin, "CREATE DATABASE shop")
	clustertest.Exec(b, url, fmt.Sprintf(tableSQL, "orders", orderCount), fmt.Sprintf(tableSQL, "logs", 9*orderCount))
	clustertest.Exec(b, url, "VACUUM ANALYZE")
	b.Log("database:", clustertest.QueryText(b, url, "SELECT pg_size_pretty(pg_database_size('shop'))"))

	newVariant := func(name, comparedWith string, withoutRows ...string) clustertest.Variant {
		s := New(nil, Database{
			Name:         "shop",
			StoreURL:     "file://" + b.TempDir(),
			BackupURL:    ops.Secret(url),
			RestoreURL:   ops.Secret(url),
			VerifyPolicy: "each",
			WithoutRows:  withoutRows,
		})
		b.Cleanup(func() { _ = s.Close() })

		return clustertest.Variant{
			Name:         name,
			ComparedWith: comparedWith,
			Prepare:      func() { clustertest.Exec(b, admin, "CHECKPOINT") },
			Run: func() {
				taken, err := s.TakeAndVerify(b.Context(), "shop", Origin{}, ignoreProgress)
				if err != nil || !taken.IsTestRestored() || len(taken.WithoutRows) != len(withoutRows) {
					b.Fatalf("got %+v, %v, want a restore without %v", taken.LastVerification, err, withoutRows)
				}
			},
		}
	}
	clustertest.CompareVariants(b, admin, []clustertest.Variant{
		newVariant("complete", ""),
		newVariant("without the logs", "complete", "logs"),
	})
}
