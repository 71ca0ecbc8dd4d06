package apply

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres/privateserver"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// A thousand small migrations: dbbot, which checks, counts and writes two histories, compared with golang-migrate's
// library and with psql, which writes none.
//
//	go test -bench Thousand -benchtime 1x ./ops/migrate/apply
func BenchmarkThousandMigrations(b *testing.B) {
	several, thousand := fileContents{}, clustertest.BenchmarkSize(1000, 50)
	for n := range thousand {
		several[fmt.Sprintf("%04d_t.up.sql", n+1)] = fmt.Sprintf("CREATE TABLE t%d (id bigint PRIMARY KEY, note text);", n)
	}
	f := writeFolder(b, migrate.GolangMigrate, several)
	server := clustertest.Start(b, nil)
	databaseCount := 0
	for name, run := range map[string]func(b *testing.B, url string){
		"dbbot": func(b *testing.B, url string) {
			if report, err := runMigrations(b, url, 1, f, planAllUp); err != nil || len(report.FinishedSteps) != thousand {
				b.Fatal(err)
			}
		},
		"library": func(b *testing.B, url string) {
			if err := openLibrary(b, url, f).Up(); err != nil {
				b.Fatal(err)
			}
		},
		"psql": func(b *testing.B, url string) {
			args := []string{"-q", "-X", "-v", "ON_ERROR_STOP=1", "-d", url}
			names, _ := filepath.Glob(filepath.Join(f.Dir, "*.sql"))
			slices.Sort(names)
			for _, name := range names {
				args = append(args, "-f", name)
			}
			if out, err := exec.Command("psql", args...).CombinedOutput(); err != nil {
				b.Skipf("%v: %s", err, out)
			}
		},
	} {
		b.Run(name, func(b *testing.B) {
			for range b.N {
				b.StopTimer()
				databaseCount++
				url := createDatabase(b, server, fmt.Sprintf("%s_%d", name, databaseCount))
				b.StartTimer()
				run(b, url)
			}
		})
	}
}

func createDatabase(tb testing.TB, server *privateserver.Cluster, name string) string {
	tb.Helper()
	clustertest.Exec(tb, server.URL("postgres"), "CREATE DATABASE "+name)
	return server.URL(name)
}

// The longest wait of another session while a migration needs a table that a long transaction reads. dbbot gives the
// lock up and retries; golang-migrate and psql wait in the queue until they get it.
func BenchmarkLongestWaitOfOtherSessions(b *testing.B) {
	reads := time.Duration(clustertest.BenchmarkSize(5, 1)) * time.Second
	for name, retriesLocks := range map[string]bool{"retries": true, "queue": false} {
		b.Run(name, func(b *testing.B) {
			url := clustertest.NewDatabase(b)
			clustertest.Exec(b, url, createOrdersSQL)
			reader, other := clustertest.Connect(b, url), clustertest.Connect(b, url)
			if _, err := reader.Exec(b.Context(), "BEGIN; SELECT * FROM orders"); err != nil {
				b.Fatal(err)
			}
			over := make(chan error, 1)
			time.AfterFunc(reads, func() {
				_, err := reader.Exec(context.Background(), "COMMIT")
				over <- err
			})
			f := writeFolder(b, migrate.GolangMigrate, fileContents{"1_a.up.sql": "ALTER TABLE orders ADD note text;"})
			done := make(chan error)
			go func() {
				if retriesLocks {
					_, err := runMigrations(b, url, 1, f, planAllUp)
					done <- err
					return
				}
				done <- openLibrary(b, url, f).Up()
			}()
			var worst time.Duration
			for waiting := true; waiting; {
				select {
				case err := <-done:
					waiting = false
					if err != nil {
						b.Fatal(err)
					}
				default:
					begun := time.Now()
					if _, err := other.Exec(b.Context(), "SELECT count(*) FROM orders"); err != nil {
						b.Fatal(err)
					}
					worst = max(worst, time.Since(begun))
				}
			}
			if err := <-over; err != nil {
				b.Fatal(err)
			}
			b.ReportMetric(worst.Seconds(), "s-worst")
			b.ReportMetric(0, "ns/op")
		})
	}
}
