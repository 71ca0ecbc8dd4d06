package apply

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMigrationThatGaveWayAfterLongWorkGetsAnotherAttempt(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const work = "SELECT pg_sleep(1.5);" // as long as all attempts may take
	for name, sql := range map[string]string{
		"table":           work + "ALTER TABLE b ADD x int;",
		"row":             work + "UPDATE b SET n = 1;",
		"own transaction": "BEGIN;" + work + "ALTER TABLE b ADD x int; COMMIT;",
		"one by one":      "VACUUM a; BEGIN;" + work + "ALTER TABLE b ADD x int; COMMIT;",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			adminURL, ownerURL := newLockedTables(t, "")
			holder := clustertest.Connect(t, adminURL)
			_, err := holder.Exec(t.Context(), "BEGIN; SELECT FROM b FOR UPDATE")
			testkit.FailOnError(t, err)

			c := openConn(t, ownerURL, planner.GolangMigrate, 1)
			c.lockTimeout = 500 * time.Millisecond
			c.lockRetryTimeout = minRetryDelay + c.lockTimeout
			steps := planSteps(t, c, writeOneFile(t, planner.GolangMigrate, sql), planAllUp)
			steps[0].Locks = nil // as if the holder had begun after the look
			testkit.FailOnError(t, c.Lock(t.Context(), ignoreWaitReport))

			report, err := c.Run(t.Context(), steps, func(phase string, _, _ int64) {
				if strings.Contains(phase, "Attempt 2 is next") {
					_, err := holder.Exec(t.Context(), "COMMIT")
					testkit.FailOnError(t, err)
				}
			})
			if err != nil || !strings.Contains(strings.Join(report.Notes, " "), "took 2 attempts") {
				t.Errorf("got %q, %v, want a second attempt that succeeds", report.Notes, err)
			}
		})
	}
}
