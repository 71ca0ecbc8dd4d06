package rehearse

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

func TestRehearsalSubstitutesLocaleOnlyWithoutAnotherServer(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := hosted.SetUpOwn(t, clustertest.StartWithPrivateLocale(t, nil))

	for _, tt := range []struct {
		right, wantServer, wantMissing string
		isTrial                        bool
	}{
		{"NOCREATEDB", "a temporary server", clustertest.PrivateLocale, false},
		{"CREATEDB", "a temporary server", clustertest.PrivateLocale, true},
		{"CREATEDB", "the same server", "", false},
	} {
		clustertest.Exec(t, server.SuperuserURL(), "ALTER ROLE app "+tt.right)
		var log bytes.Buffer
		r := newRehearserWithMachine(t)
		r.log = slog.New(slog.NewTextHandler(&log, nil))
		o := Options{Alias: "shop", URL: ops.Secret(server.OwnerURL()), AvoidsLiveServer: tt.isTrial}

		trace := rehearseSteps(t, r, o, parseSteps("CREATE TABLE users (id int)"))
		r.Close()

		if trace.Copy.Server != tt.wantServer ||
			strings.Join(trace.Gaps.ListObjects(gap.OtherLocale), "") != tt.wantMissing {
			t.Errorf("%+v: %s, and without the locale %q",
				tt, summarizeOutcome(trace), strings.Join(trace.Gaps.ListObjects(gap.OtherLocale), ""))
		}
		if strings.Contains(log.String(), "fallback to the live server") != (trace.Copy.Place == LiveServer) {
			t.Errorf("%+v: want only a fallback in the log, got:\n%s", tt, &log)
		}
	}
}

func TestSupabaseRehearsesOnBothServers(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := hosted.StartSupabase(t)
	clustertest.Exec(t, server.OwnerURL(), "CREATE TABLE notes (id int, updated_at timestamptz)")
	o := Options{Alias: "shop", URL: ops.Secret(server.OwnerURL())}
	expectOutcome := func(r *Rehearser, sql, want string) {
		if got := summarizeOutcome(rehearseSteps(t, r, o, parseSteps(sql))); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s, want %q", sql, got, want)
		}
	}

	expectOutcome(newTestRehearser(t), "ALTER TABLE notes ADD body text", "passed on the same server")

	clustertest.Exec(t, server.SuperuserURL(), "CREATE EXTENSION moddatetime SCHEMA extensions",
		"CREATE EXTENSION earthdistance SCHEMA extensions CASCADE")
	r := newRehearserWithMachine(t)
	for _, sql := range []string{
		"CREATE TRIGGER touch BEFORE UPDATE ON notes FOR EACH ROW EXECUTE FUNCTION moddatetime(updated_at)",
		"CREATE FUNCTION count_calls() RETURNS numeric LANGUAGE sql AS 'SELECT sum(calls) FROM pg_stat_statements'",
		"ALTER TABLE notes ADD place earth",
	} {
		expectOutcome(r, sql, "passed on a temporary server")
	}
}

// buildIndexSQL raises the error of pgvector's ivfflat.
const buildIndexSQL = `CREATE FUNCTION build_index(needed int) RETURNS void LANGUAGE plpgsql AS $$
	DECLARE given bigint := pg_size_bytes(current_setting('maintenance_work_mem')) >> 20;
	BEGIN
		IF needed > given THEN
			RAISE 'memory required is % MB, maintenance_work_mem is % MB', needed, given USING ERRCODE = '54000';
		END IF;
	END $$`

func TestRehearsalHasTheRealMemoryForIndexesUpToItsLimit(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	r := newRehearserWithMachine(t)
	server := hosted.StartOwn(t)
	clustertest.Exec(t, server.OwnerURL(), buildIndexSQL, "CREATE TABLE items AS SELECT 1 AS id")
	o := Options{Alias: "shop", URL: ops.Secret(server.OwnerURL()), CopiesSmallTables: true, Room: dbserver.LiveSpace{}}

	const stopped = "stopped on a temporary server: The copy has less maintenance_work_mem"
	for _, tt := range []struct{ setting, query, want string }{
		{"32MB", "build_index(50)", "failure"},
		{"512MB", "build_index(50)", "passed"},
		{"512MB", "build_index(200)", "passed"},
		{"512MB", "build_index(400)", stopped},
		{"512MB", "build_index(400) FROM items", stopped},
		{"512MB", "build_index(600)", "failure"},
	} {
		clustertest.Exec(t, server.OwnerURL(),
			fmt.Sprintf("ALTER DATABASE shop SET maintenance_work_mem = '%s'", tt.setting))

		got := summarizeOutcome(rehearseSteps(t, r, o, parseSteps("SELECT "+tt.query)))

		if !strings.HasPrefix(got, tt.want) {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}
