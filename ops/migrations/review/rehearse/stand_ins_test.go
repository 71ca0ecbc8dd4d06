package rehearse

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

// senderFormat takes a name and a port. It defines a function that connects to that port and waits until the
// connection is closed. It also calls the function, so that creating the extension counts as a request.
const senderFormat = `CREATE SCHEMA %[1]s; GRANT USAGE ON SCHEMA %[1]s TO PUBLIC;
	CREATE FUNCTION %[1]s.open(text) RETURNS text LANGUAGE c AS '$libdir/dblink', 'dblink_connect';
	CREATE FUNCTION %[1]s.send() RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
		PERFORM %[1]s.open('host=127.0.0.1 port=%[2]s sslmode=disable gssencmode=disable');
		EXCEPTION WHEN OTHERS THEN RETURN 1; END $$;
	CREATE TABLE %[1]s.job (); CREATE POLICY own ON %[1]s.job USING (true);
	SELECT %[1]s.send();`

var sendingExtensions = []struct{ name, schema, function string }{
	{"pg_net", "net", "net.http_post(url text)"},
	{"pg_cron", "cron", "cron.schedule(schedule text, command text)"},
	{"http", "client", "http_get(uri varchar)"},
}

const (
	createExtensionsSQL = `CREATE EXTENSION pg_net; CREATE EXTENSION IF NOT EXISTS "pg_cron" WITH SCHEMA pg_catalog;
		CREATE EXTENSION http SCHEMA extensions;`
	callsSQL    = "net.http_post('a'), cron.schedule('* * * * *', 'SELECT'), extensions.http_get('a');"
	webhooksSQL = `CREATE SCHEMA supabase_functions;
		CREATE FUNCTION supabase_functions.http_request() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
			AS $$ BEGIN PERFORM ` + callsSQL + ` RETURN NEW; END $$;
		CREATE TRIGGER hook AFTER UPDATE ON notes FOR EACH ROW EXECUTE FUNCTION supabase_functions.http_request();
		CREATE FUNCTION welcome() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN -- removed by cron.
			PERFORM net.http_post('a'); INSERT INTO public.notes (id) VALUES (NEW.id); RETURN NEW; END $$;
		CREATE TRIGGER welcome AFTER INSERT ON auth.users FOR EACH ROW EXECUTE FUNCTION welcome();`
	updateNotesSQL = "UPDATE notes SET body = 'b'"
)

// startSendingServer offers extensions that really connect to a listener on loopback, which counts the connections.
func startSendingServer(t *testing.T) (hosted.Server, *atomic.Int64) {
	t.Helper()
	testkit.SkipIfShort(t)
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	testkit.FailOnError(t, err)
	t.Cleanup(func() { testkit.FailOnError(t, listener.Close()) })

	var count atomic.Int64
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}

			count.Add(1)
			if conn.Close() != nil {
				return
			}
		}
	}()

	_, port, err := net.SplitHostPort(listener.Addr().String())
	testkit.FailOnError(t, err)
	server := hosted.SetUpSupabase(t, clustertest.Start(t, nil))
	for _, e := range sendingExtensions {
		script := fmt.Sprintf(senderFormat, e.schema, port)
		script += "CREATE FUNCTION " + e.function + " RETURNS bigint RETURN " + e.schema + ".send();"
		if !server.OfferExtension(t, e.name, script) {
			t.Skip("this build of PostgreSQL loads extensions only from its own folder")
		}
	}

	clustertest.Exec(t, server.OwnerURL(),
		"CREATE TABLE notes (id uuid PRIMARY KEY, body text); INSERT INTO notes VALUES (gen_random_uuid(), 'a')")
	return server, &count
}

// summarizeTrace returns all that a trace objects to, or "passed".
func summarizeTrace(trace Observation) string {
	parts := []string{trace.refusalText(), trace.stopText(), trace.uncomparedText(), trace.noRowsText()}
	for _, step := range trace.Steps {
		parts = append(parts, step.Gap.String())
	}
	if trace.Failure != nil {
		parts = append(parts, "fails: "+trace.Failure.Message)
	}

	if c := trace.Comparison; c != nil {
		for _, f := range c.Findings {
			parts = append(parts, f.Message)
		}
		parts = slices.Concat(parts, c.MissingObjects, c.UnnamedDrops, c.UntriedCode)
	}
	return cmp.Or(strings.Join(strings.Fields(strings.Join(parts, " ")), " "), "passed")
}

// expectedSummary has the beginning of what summarizeTrace should return for a file.
type expectedSummary struct{ sql, want string }

func checkSummaries(t *testing.T, o Options, cases []expectedSummary) {
	t.Helper()
	for _, c := range cases {
		if got := summarizeTrace(rehearseFiles(t, o, c.sql)); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s:\n got %s\nwant %s", c.sql, got, c.want)
		}
	}
}

func newOptionsWithRows(url string) Options {
	return Options{Alias: "shop", URL: ops.Secret(url), Room: dbserver.LiveSpace{}, CopiesSmallTables: true}
}

func TestExistingWebhooksAreRehearsedAndSendNothing(t *testing.T) {
	t.Parallel()
	server, requests := startSendingServer(t)
	clustertest.Exec(t, server.OwnerURL(), createExtensionsSQL+webhooksSQL)
	requests.Store(0)

	checkSummaries(t, newOptionsWithRows(server.OwnerURL()), []expectedSummary{
		{`DROP EXTENSION IF EXISTS pg_net CASCADE; CREATE EXTENSION pg_net WITH SCHEMA extensions;
			COMMENT ON EXTENSION pg_net IS 'a'; ALTER EXTENSION http UPDATE;
			CREATE EXTENSION IF NOT EXISTS pg_stat_statements; CREATE EXTENSION IF NOT EXISTS supabase_vault;
			ALTER PUBLICATION supabase_realtime ADD TABLE notes; INSERT INTO storage.buckets VALUES ('a', 'a');
			SELECT cron.unschedule(jobid) FROM cron.job; SELECT ` + callsSQL + updateNotesSQL, "passed"},
		{"CREATE TRIGGER again AFTER INSERT ON auth.users FOR EACH ROW EXECUTE FUNCTION welcome()", "Sign-up may fail"},
		{`drop extension if exists "pg_net"`, `Updates of notes will fail: in http_request, schema "net"`},
		{"ALTER EXTENSION pg_net SET SCHEMA extensions", `fails: extension "pg_net" does not support SET SCHEMA`},
		{"DO $$ BEGIN ASSERT EXISTS (SELECT FROM cron.job); END $$", "The copy lacks the jobs of pg_cron"},
		{"UPDATE notes SET id = (http_get('a')).content::uuid", "The copy lacks the responses"},
	})
	if count := requests.Load(); count != 0 {
		t.Errorf("the rehearsals sent %d requests", count)
	}

	clustertest.Exec(t, server.OwnerURL(), updateNotesSQL)
	if count := requests.Load(); count != 3 {
		t.Errorf("the live trigger sent %d requests, want 3", count)
	}
}

func TestFilesCreateOnlyStandIns(t *testing.T) {
	t.Parallel()
	server, requests := startSendingServer(t)
	options := newOptionsWithRows(server.OwnerURL())

	checkSummaries(t, options, []expectedSummary{
		{`drop extension if exists "pg_net";` + createExtensionsSQL + webhooksSQL + updateNotesSQL, "passed"},
		{"CREATE EXTENSION pg_net; TABLE net.http_request_queue", "The copy lacks net.http_request_queue"},
	})

	got := rehearseFiles(t, options, `DO $$ BEGIN -- create extension if it's missing
		CREATE EXTENSION pg_net; EXECUTE 'create extension if not exists "pg_cron"';
		ASSERT EXISTS (SELECT FROM pg_catalog.pg_extension WHERE extname = 'pg_cron');
		PERFORM net.http_post('a'); END $$`)
	if changes := fmt.Sprint(got.Schema.Changes); changes != "[{new extension pg_cron} {new extension pg_net}]" {
		t.Errorf("got the changes %s (%s), want two extensions", changes, summarizeTrace(got))
	}
	if count := requests.Load(); count != 0 {
		t.Errorf("the rehearsals sent %d requests", count)
	}

	checkSummaries(t, options, []expectedSummary{{
		"DO $$ BEGIN EXECUTE concat_ws(' ', 'CREATE', 'EXTENSION', 'http'); END $$; SELECT http_get('a')",
		"It creates an extension that acts outside",
	}})
	if count := requests.Load(); count != 1 {
		t.Errorf("got %d requests, want that of the extension's script, and none of the next statement", count)
	}
}

func TestCopyOfWholeDatabaseGetsStandIns(t *testing.T) {
	t.Parallel()
	live, _ := startSendingServer(t)
	other, requests := startSendingServer(t)
	for _, server := range []hosted.Server{live, other} {
		clustertest.Exec(t, server.OwnerURL(), createExtensionsSQL+webhooksSQL)
	}
	requests.Store(0)

	options := newOptionsWithRows(live.OwnerURL())
	options.ScratchServerURL = ops.Secret(other.SuperuserURL())
	got := rehearseFiles(t, options, updateNotesSQL)
	if summarizeTrace(got) != "passed" || got.HasPassedOnLiveRows() || len(got.Gaps.ListObjects(gap.StandIns)) != 3 ||
		requests.Load() != 0 {
		t.Errorf("got %s, the stand-ins %q and %d requests",
			summarizeTrace(got), got.Gaps.ListObjects(gap.StandIns), requests.Load())
	}
}
