package postgres

import (
	"context"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

// CronExtension is the name of the extension pg_cron in a database.
const CronExtension = "pg_cron"

// CronReport is about the last seven days.
type CronReport struct {
	VisibleJobs int             `json:"jobs"`   // pg_cron shows each role only its own jobs
	Failed      []FailedCronJob `json:"failed"` // those with the most failures first
}

// FailedCronJob is an active job that has failed at least once. It has no error message, which could contain
// values of rows.
type FailedCronJob struct {
	Name         string `json:"name"`
	RunCount     int    `json:"runs"`
	FailureCount int    `json:"failures"`
	StillFails   bool   `json:"still"` // its last run has failed
}

// failedJobsSQL limits the runs by their primary key, because pg_cron never deletes them and has no index on their time.
const failedJobsSQL = `WITH run AS MATERIALIZED (
  SELECT jobid, runid, status, start_time FROM cron.job_run_details ORDER BY runid DESC LIMIT 100000),
job AS (
  SELECT coalesce(j.jobname::text, 'number ' || j.jobid) AS name, count(*) AS runs,
    count(*) FILTER (WHERE status = 'failed') AS failures,
    max(runid) FILTER (WHERE status = 'failed') = max(runid) AS still
  FROM cron.job j JOIN run USING (jobid)
  WHERE j.active AND status IN ('succeeded', 'failed') AND start_time > now() - interval '7 days'
  GROUP BY j.jobid, j.jobname)
SELECT json_build_object('jobs', (SELECT count(*) FROM cron.job), 'failed', (
  SELECT coalesce(json_agg(f), '[]') FROM (SELECT * FROM job WHERE failures > 0 ORDER BY failures DESC, name LIMIT 100) f))`

// ReadCronJobs reads which jobs of the extension pg_cron have failed. It uses the owner's role if there is one, because
// the jobs usually belong to it.
func (r *Reader) ReadCronJobs(ctx context.Context, database string) (CronReport, *ops.Error) {
	role := ask.AsReader
	if _, conns, fault := r.FindDatabase(database); fault == nil && conns.Owner != nil {
		role = ask.AsOwner
	}

	var reading Reading[CronReport]
	query := GeneratedQuery("cron_jobs", &reading, func(int) []string { return []string{failedJobsSQL} })
	if header := r.RunQueriesAs(ctx, database, role, query); header.Down != nil {
		return CronReport{}, header.Down
	}
	return reading.Value, reading.Fault
}
