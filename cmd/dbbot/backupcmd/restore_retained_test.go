package backupcmd

import (
	"os"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestReleaseNamesUnsavedRowsAfterTheirBackupIsGone(t *testing.T) {
	team := newStagingTeam(t, "staging", true)
	clustertest.Exec(t, team.vars["SHOP_URL"], "CREATE TABLE logs AS SELECT 1 AS id", "CREATE TABLE jobs (id int)")
	withoutRows := strings.Replace(twoEnvironmentsConfig, "backup: {", "backup: {without_rows: [logs, jobs], ", 1)
	team.config = configtest.WriteFile(t, withoutRows)
	team.expectExit(0, "backup", "now", "shop", "-c", team.config)
	team.restoreOver(0, "shop")
	if err := os.RemoveAll(strings.TrimPrefix(team.vars["STORE"], "file://")); err != nil {
		t.Fatal(err)
	}

	_, preview := team.expectExit(1, "restore", "release", "shop", "-c", team.config, "--confirm", "no")

	team.expectFirstLine(preview, "This deletes the previous database of shop (production).")
	team.expectContains(preview, "WARNING: The rows of logs may exist nowhere else.",
		"| psql -X -d neondb -c 'COPY public.logs (id) FROM STDIN'")
}
