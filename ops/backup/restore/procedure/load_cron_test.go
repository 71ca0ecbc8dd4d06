package procedure_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// The report names each job of pg_cron, with the SQL that creates it again. A normal table replaces the extension's own
// in this test.
func TestPgCronJobsAreReportedWithSQLToRecreateThem(t *testing.T) {
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, `CREATE SCHEMA cron; CREATE TABLE cron.job (jobid bigint, schedule text, command text, nodename text, nodeport int, database text, username text, active boolean, jobname text);
		INSERT INTO cron.job VALUES (1, '0 3 * * *', E'DELETE FROM logs WHERE path = ''C:\\temp'';\n-- and no more', 'localhost', 5432, 'shop', 'app', true, 'tidy'), (2, '* * * * *', 'SELECT 1', 'localhost', 5432, 'shop', 'app', false, NULL)`)
	s := TakeBackup(t, url, BackupFormat{})
	s.Backup.Contents.Extensions = append(s.Backup.Contents.Extensions, backup.Extension{Name: "pg_cron", Schema: "cron"})
	a, err := fetch.StartArchive(t.Context(), s, IgnoreProgress)
	Must(t, err)
	defer a.Close()
	all, err := a.ListCronJobs(t.Context())
	Must(t, err)
	text := backup.FormatRepairScript(all)
	for _, want := range []string{
		`pg_cron job tidy is left out.`, `pg_cron job number 2 is left out.`, "'* * * * *', 'SELECT 1', 'shop', 'app', false);",
		"SELECT cron.schedule_in_database('tidy', '0 3 * * *', E'DELETE FROM logs WHERE path = ''C:\\\\temp'';\n-- and no more', 'shop', 'app', true);",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("repair script = %s\nwant it to contain %s", text, want)
		}
	}
}
