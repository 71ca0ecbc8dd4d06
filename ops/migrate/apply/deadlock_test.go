package apply

import (
	"testing"

	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// A migration that PostgreSQL chose as the victim of a deadlock was rolled back, and is repeated.
func TestMigrationIsRetriedAfterDeadlock(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE a ()", "CREATE TABLE b ()")
	other, ended := clustertest.Connect(t, url), make(chan error, 1)
	// Only the migration checks for deadlocks, because PostgreSQL ends the session that checks first.
	if _, err := other.Exec(t.Context(), "SET deadlock_timeout = '10min'; BEGIN; LOCK b"); err != nil {
		t.Fatal(err)
	}
	go func() { // causes the deadlock a moment after the migration has begun to wait
		_, err := other.Exec(t.Context(), `DO $$ BEGIN
			WHILE NOT EXISTS (SELECT FROM pg_locks WHERE relation = 'b'::regclass AND NOT granted) LOOP PERFORM pg_sleep(0.01); END LOOP;
			LOCK a; END $$; COMMIT`)
		ended <- err
	}()
	report, err := runMigrations(t, url, 1, writeFolder(t, migrate.GolangMigrate, fileContents{"1_c.up.sql": "LOCK a; LOCK b; CREATE TABLE c ();"}), planAllUp)
	if err != nil {
		t.Fatalf("got %+v, %s, want a successful retry", report, formatErrorChain(err))
	}
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
}
