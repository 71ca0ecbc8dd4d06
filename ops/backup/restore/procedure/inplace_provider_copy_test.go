package procedure_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

func TestCopyAtSupabaseLacksOnlyWhatBelongsToProvider(t *testing.T) {
	t.Parallel()
	p := newSupabaseProject(t)
	clustertest.Exec(t, p.adminURL, "CREATE SCHEMA IF NOT EXISTS vault; CREATE TABLE IF NOT EXISTS vault.secrets (secret text)",
		"INSERT INTO vault.secrets (secret) VALUES ('key')", "GRANT SELECT ON vault.secrets TO postgres WITH GRANT OPTION",
		"SET ROLE postgres; GRANT SELECT ON auth.users, vault.secrets TO service_role",
		"CREATE SCHEMA cron; CREATE TABLE cron.job AS SELECT 1 AS jobid")
	source, _ := p.backUpApplication()
	clustertest.Exec(t, p.adminURL, "REVOKE supabase_storage_admin FROM postgres")

	target := NewTarget(p.url, "copy")
	target.DropAt = time.Now().Add(time.Hour)
	report, err := restoreInto(t.Context(), source, target, IgnoreProgress)
	p.expectReport(report, err)
	if notes := strings.Join(report.Notes, " "); len(report.IncompleteTables) > 0 || strings.Contains(notes, "GRANT") {
		t.Errorf("report = %+v, want no missing rows and no GRANT", report)
	}
}
