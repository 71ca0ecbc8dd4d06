package losses

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestRollbackBehindNewMigrationsIsFoundAfterAFailedRead(t *testing.T) {
	testkit.SkipIfShort(t)
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, largeTablesSQL,
		"CREATE TABLE django_migrations (app text, name text)",
		"INSERT INTO django_migrations VALUES ('shop', '0001')",
		"INSERT INTO django_migrations VALUES ('shop', '0002')")
	tools := newTools(t, url, "IN ROLE pg_read_all_data")
	tools.Requests = &commandtest.FakeRequestStore{}

	conn := clustertest.Connect(t, url)
	readStatus := func() (status postgres.Status) {
		status.Target.Database = "shop"
		status.MigrationHistory.Value = pgtest.Must(history.AllTools{}.Read(t.Context(), conn))
		return status
	}
	good, _, err := tools.checkContents(t.Context(), readStatus(), loss.Contents{}, time.Now())
	testkit.FailOnError(t, err)

	clustertest.Exec(t, url,
		`DELETE FROM django_migrations WHERE name = '0002'; DROP TABLE "User's %s", events`,
		"INSERT INTO django_migrations VALUES ('shop', '0003'), ('shop', '0004')")
	status := readStatus()

	pgtest.Must(conn.Exec(t.Context(), "BEGIN; LOCK django_migrations"))
	next, _, err := tools.checkContents(t.Context(), status, good, time.Now())
	if !connect.IsLockTimeout(err) || len(next.Dropped.Tables) > 0 {
		t.Errorf("with a locked history: dropped = %+v, error = %v, want only a lock timeout", next.Dropped, err)
	}

	pgtest.Must(conn.Exec(t.Context(), "ROLLBACK"))
	next, _, err = tools.checkContents(t.Context(), status, next, time.Now())
	testkit.FailOnError(t, err)
	if next.Wipe == nil || len(next.Wipe.Tables) != 2 {
		t.Errorf("at the next check: wipe = %+v, want one of two tables", next.Wipe)
	}
}
