package checks

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// hangingArchiveCommand is an archive_command that hangs until a file named "open" exists. releaseArchiveSQL creates that file, and removes it at the
// end.
const (
	hangingArchiveCommand = `test -e open || { tail -f /dev/null & echo $! > archive.pid; wait $! || exit 1; }`
	releaseArchiveSQL     = `COPY (SELECT WHERE false) TO PROGRAM 'touch open; kill $(cat archive.pid)'`
)

// The checklist, the settings and the replication report agree on archiving that does not work. The suggested fix removes the
// finding.
func TestAllReportsAgreeOnBrokenWALArchiving(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, b := range pgtest.RequireBinaries(t) {
		t.Run(fmt.Sprintf("PostgreSQL %d", b.Major), func(t *testing.T) {
			url := pgtest.StartOwnServer(t, b, map[string]string{"archive_mode": "on"}).URL("postgres")
			super := clustertest.Connect(t, url)
			limits := postgres.DefaultThresholds()
			limits.SlotCritical = 1
			r, strict := newTestReader(t, postgres.Database{URL: ops.Secret(url)}), newTestReader(t,
				postgres.Database{URL: ops.Secret(url), Thresholds: limits})
			all := func(r *postgres.Reader) [3]ops.Finding {
				return [3]ops.Finding{
					readChecklist(t, r)[ArchivingTopic.Title], findSettingsFinding(r.Settings(t.Context(), "orders"), ArchivingTopic.Title),
					findFinding(ReplicationFindings(r.Replication(t.Context(), "orders")), ArchivingTopic),
				}
			}
			until := func(r *postgres.Reader, severity ops.Severity, wantText string) {
				t.Helper()
				pgtest.PollUntil(t, func() [3]ops.Finding { return all(r) }, func(found [3]ops.Finding) bool {
					for _, f := range found {
						if f.Severity != severity || !strings.Contains(f.Summary, wantText) {
							return false
						}
					}
					return true
				})
			}
			pgtest.ExecSQL(t, super, "CREATE TABLE parcels (id int)", "SELECT pg_switch_wal()")
			until(r, ops.Critical, "has no destination")

			pgtest.ExecSQL(t, super, "ALTER SYSTEM SET archive_command = '"+hangingArchiveCommand+"'", "SELECT pg_reload_conf()")
			until(r, ops.OK, "")
			until(strict, ops.Critical, "16 MB of WAL wait for the archive")
			pgtest.ExecSQL(t, super, `COPY (SELECT WHERE false) TO PROGRAM 'touch -d "2 hours ago" pg_wal/archive_status/*.ready'`)
			until(r, ops.Critical, "WAL has waited for the archive for 2 h")
			pgtest.PollUntil(t, func() (began bool) {
				if err := super.QueryRow(t.Context(), "SELECT coalesce((pg_stat_file('archive.pid', true)).size > 0, false)").Scan(&began); err != nil {
					t.Fatal(err)
				}
				return began
			}, func(began bool) bool { return began })
			pgtest.ExecSQL(t, super, releaseArchiveSQL)
			until(r, ops.OK, "")
			until(strict, ops.OK, "")
		})
	}
}
