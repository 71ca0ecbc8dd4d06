package postgres

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// Ordinary tables replace those of the extension.
func TestReadCronJobsCountsFailuresOfActiveJobsInLastWeek(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) { checkFailedJobs(t, pgtest.CreateShop(t, c)) })
}

func checkFailedJobs(t *testing.T, url string) {
	database := Database{
		Target: ops.Target{Database: "shop"}, URL: ops.Secret(url), AnswerTimeout: pgtest.AnswerTimeout,
	}
	server := pgtest.Must(NewReader([]Database{database}, slog.New(slog.DiscardHandler)))
	t.Cleanup(server.Close)
	if _, fault := server.ReadCronJobs(t.Context(), "shop"); fault == nil {
		t.Error("without the tables: got no fault, want one")
	}

	clustertest.Exec(t, url, `CREATE SCHEMA cron;
		CREATE TABLE cron.job (jobid bigint, jobname text, active boolean);
		CREATE TABLE cron.job_run_details (runid bigserial, jobid bigint, status text, start_time timestamptz DEFAULT now());
		INSERT INTO cron.job VALUES (1, 'broken', true), (2, NULL, true), (3, 'paused', false), (4, 'repaired', true);
		INSERT INTO cron.job_run_details (jobid, status, start_time) VALUES (4, 'failed', now() - interval '8 days');
		INSERT INTO cron.job_run_details (jobid, status) VALUES (1, 'succeeded'), (1, 'failed'), (1, 'failed'), (1, 'running'),
			(2, 'failed'), (2, 'succeeded'), (3, 'failed'), (4, 'succeeded')`)

	report, fault := server.ReadCronJobs(t.Context(), "shop")
	want := []FailedCronJob{{"broken", 3, 2, true}, {"number 2", 2, 1, false}}
	if fault != nil || report.VisibleJobs != 4 || !slices.Equal(report.Failed, want) {
		t.Errorf("got %+v, %v, want 4 jobs and %+v", report, fault, want)
	}
}
