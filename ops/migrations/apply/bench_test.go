package apply

import (
	"fmt"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// dbbot applies a thousand small files, in turns with each tool. With -benchtime 1x, as in CI, there are only 50 files,
// and the work before and after a run dominates. So the names have the number of files.
//
//	go test -run '^$' -bench Thousand -benchtime 2x ./ops/migrations/apply
func BenchmarkThousandMigrations(b *testing.B) {
	fileCount := clustertest.BenchmarkSize(1000, 50)
	for _, tool := range []planner.Tool{planner.GolangMigrate, planner.Goose} {
		b.Run(fmt.Sprintf("%s/%d_files", tool, fileCount), func(b *testing.B) {
			files := fileContents{}
			for n := range fileCount {
				sql := fmt.Sprintf("CREATE TABLE t%d (id bigint PRIMARY KEY, note text);", n)
				files[fmt.Sprintf("%04d_t.up.sql", n+1)] = tool.FormatMigration(sql)
			}
			compareWithTool(b, writeFolder(b, tool, files))
		})
	}
}

func compareWithTool(b *testing.B, folder planner.Folder) {
	b.Helper()
	server := clustertest.Start(b, nil)
	var ofTool, ofDbbot time.Duration
	for round := 0; b.Loop(); round++ {
		url := createDatabase(b, server, fmt.Sprint("tool_", round))
		start := time.Now()
		if folder.Tool == planner.GolangMigrate {
			testkit.FailOnError(b, openLibrary(b, url, folder).Up())
		} else {
			testkit.FailOnError(b, newToolCommand(b, url, folder, "up").Run())
		}
		ofTool += time.Since(start)

		url = createDatabase(b, server, fmt.Sprint("dbbot_", round))
		start = time.Now()
		_, err := runMigrations(b, url, 1, folder, planAllUp)
		testkit.FailOnError(b, err)
		ofDbbot += time.Since(start)
	}

	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ofDbbot.Seconds()/float64(b.N), "s-dbbot")
	b.ReportMetric(ofTool.Seconds()/float64(b.N), "s-tool")
	b.ReportMetric(ofDbbot.Seconds()/ofTool.Seconds(), "ratio")
}

func createDatabase(tb testing.TB, server *privateserver.Cluster, name string) string {
	tb.Helper()
	clustertest.Exec(tb, server.URL("postgres"), "CREATE DATABASE "+name)
	return server.URL(name)
}
