package reverse_test

import (
	"context"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// applyPromised runs one rehearsed file. storeErr is the answer of the state database.
func (s *shop) applyPromised(set reverse.Set, storeErr error) error {
	s.recorders = reverse.NewRecorders(set, int64(s.requests+1), time.Now())
	s.recorders[0].Promise(func(context.Context) error { return storeErr })
	steps := apply.ParseSteps(s.upSteps)
	steps[0].Observer = s.recorders[0]
	return s.runSteps(steps)
}

func (s *shop) execAsSuperuser(sql string) {
	s.t.Helper()
	own, err := url.Parse(s.url)
	testkit.FailOnError(s.t, err)
	superuser, err := url.Parse(clustertest.NewDatabase(s.t))
	testkit.FailOnError(s.t, err)
	superuser.Path = own.Path
	clustertest.Exec(s.t, superuser.String(), strings.ReplaceAll(s.nameRoles(sql), "migrator", own.User.Username()))
}

func TestFileThatWouldLoseItsPromisedUndoLeavesNoChanges(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	const onlyLater = "DO $$ BEGIN IF EXISTS (SELECT FROM events WHERE name = 'z') THEN %s; END IF; END $$"
	const addEvent = "INSERT INTO events VALUES ('z')"
	for _, c := range []struct {
		sql, meanwhile, reason string
		storeErr               error
	}{
		{sql: "DROP TABLE notes", meanwhile: "CREATE INDEX by_body ON notes (body)", reason: "index by_body"},
		{sql: "DROP TABLE notes", storeErr: errors.New("down"), reason: "could not store"},
		{sql: "CREATE INDEX CONCURRENTLY ON notes (body)", storeErr: errors.New("down"), reason: "could not store"},
		{
			sql:       strings.Replace(onlyLater, "%s", "EXECUTE 'DELETE FROM ' || 'orders'", 1),
			meanwhile: addEvent,
			reason:    "rows of orders",
		},
		{sql: strings.Replace(onlyLater, "%s", "DROP VIEW paid", 1), meanwhile: addEvent, reason: "paid"},
		{
			sql:       strings.Replace(onlyLater, "%s", "GRANT ALL ON customers TO PUBLIC", 1),
			meanwhile: addEvent,
			reason:    "grant on table customers",
		},
	} {
		t.Run(c.reason, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, "")
			set := s.rehearse(c.sql)
			s.write(c.meanwhile)

			err := s.applyPromised(set, c.storeErr)

			if !errors.Is(err, reverse.ErrLostUndo) || !strings.Contains(ops.ErrorMessage(err, ""), c.reason) {
				t.Errorf("error = %v, want a lost undo because of %q", err, c.reason)
			}
			s.expectTwin()
		})
	}
}

func TestUndoWorksWhileAnotherTableIsLocked(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	s := newShop(t, "CREATE MATERIALIZED VIEW revenue AS SELECT 1 AS n; CREATE VIEW dashboard AS TABLE revenue")
	set := s.rehearse("ALTER TABLE orders DROP weight")
	job := clustertest.Connect(t, s.url)
	_, err := job.Exec(t.Context(), "BEGIN; REFRESH MATERIALIZED VIEW revenue")
	testkit.FailOnError(t, err)

	testkit.FailOnError(t, s.applyPromised(set, nil))
	s.undo(nil)

	testkit.FailOnError(t, job.Close(t.Context()))
	s.expectTwin()
}

func TestReturningTableKeepsItsRowSecurityOffDespiteAnEventTrigger(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	s := newShop(t, "")
	s.migrate("DROP TABLE events")
	s.execAsSuperuser(`CREATE FUNCTION ensure_rls() RETURNS event_trigger LANGUAGE plpgsql AS
			$$ BEGIN ALTER TABLE IF EXISTS public.events ENABLE ROW LEVEL SECURITY; END $$;
		CREATE EVENT TRIGGER ensure_rls ON ddl_command_end WHEN TAG IN ('CREATE TABLE') EXECUTE FUNCTION ensure_rls()`)

	s.undo(nil)

	const sql = "SELECT relrowsecurity::text FROM pg_class WHERE oid = 'events'::regclass"
	if got := clustertest.QueryText(t, s.url, sql); got != "false" {
		t.Errorf("row security = %s, want it off, as before the file", got)
	}
}

func TestProofHasOnlyTheRealRightsOnTablesOfAnotherRole(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	const storageSQL = `CREATE SCHEMA storage; GRANT USAGE ON SCHEMA storage TO migrator;
		CREATE TABLE storage.buckets (id text PRIMARY KEY);
		CREATE FUNCTION storage.protect() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			ASSERT current_setting('storage.allow_delete_query', true) = 'true'; RETURN NULL; END $$;
		CREATE TRIGGER protect BEFORE DELETE ON storage.buckets EXECUTE FUNCTION storage.protect();
		ALTER TABLE storage.buckets OWNER TO visitor;`
	const addBucket = "INSERT INTO storage.buckets VALUES ('avatars')"
	const addTrigger = "CREATE TRIGGER mine AFTER DELETE ON storage.buckets EXECUTE FUNCTION storage.protect()"

	for _, c := range []struct{ privileges, sql, reason string }{
		{"ALL", addBucket, ""},
		{"SELECT, INSERT, UPDATE", addBucket, "Its reverse failed on a copy of the rows."},
		{"ALL", addTrigger, "Only the owner of storage.buckets could remove its trigger."},
	} {
		s := newShop(t, "")
		s.execAsSuperuser(storageSQL + "GRANT " + c.privileges + " ON storage.buckets TO migrator")

		if reason := s.apply(s.rehearse(c.sql)); reason != c.reason {
			t.Fatalf("%s with %s: reason = %q, want %q", c.sql, c.privileges, reason, c.reason)
		}
		if c.reason != "" {
			continue
		}
		s.undo(nil)
		if count := clustertest.QueryText(t, s.url, "SELECT count(*)::text FROM storage.buckets"); count != "0" {
			t.Errorf("%s buckets remain, want none", count)
		}
	}
}

// From PostgreSQL 18 on, each NOT NULL has a name, which keeps the first names of its table and column.
func TestRequiredColumnsReturnAfterAnOldRename(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	const renamedSQL = `CREATE TABLE teams (id serial PRIMARY KEY, seats int NOT NULL, plan text NOT NULL);
		INSERT INTO teams (seats, plan) VALUES (3, 'free');
		ALTER TABLE teams RENAME plan TO tier; ALTER TABLE teams RENAME TO spaces;`
	for _, sql := range []string{
		"ALTER TABLE spaces DROP seats",
		"ALTER TABLE spaces ALTER tier DROP NOT NULL",
		"DROP TABLE spaces",
	} {
		s := newShop(t, renamedSQL)
		s.migrate(sql)
		s.undo(nil)
		s.expectTwin()
	}
}

func TestFirstFileHasItsUndoAlthoughItCreatesTheHistory(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	s := newShop(t, "")
	s.folder.Tool = planner.Goose
	s.startService(s.url)
	const sql = "-- +goose Up\nCREATE TABLE carts (id int);\n-- +goose Down\nDROP TABLE carts;\n"
	testkit.FailOnError(t, os.WriteFile(filepath.Join(s.folder.Dir, "1_carts.sql"), []byte(sql), 0o600))

	if err := s.applyPromised(s.rehearse(), nil); err != nil {
		t.Errorf("error = %v, want the file with its undo", err)
	}
}
