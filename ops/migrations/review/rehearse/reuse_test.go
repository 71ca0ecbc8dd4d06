package rehearse

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestStoredRehearsalIsNotReusedAfterAnyChangeOfCatalogue(t *testing.T) {
	testkit.SkipIfShort(t)
	url := clustertest.Start(t, nil).URL("postgres")
	options := sameServerOptions(t, url)
	rehearser := newTestRehearser(t)

	for _, test := range []struct{ createSQL, file, dropSQL string }{
		{`CREATE COLLATION plain FROM "C"`, "CREATE TABLE a (b text COLLATE plain)", "DROP COLLATION plain"},
		{"CREATE SCHEMA empty", "CREATE TABLE empty.a ()", "DROP SCHEMA empty"},
		{"CREATE EXTENSION citext", "CREATE TABLE a (b citext)", "DROP EXTENSION citext"},
		{
			"CREATE TEXT SEARCH CONFIGURATION words (COPY = simple)",
			"SELECT 'words'::regconfig",
			"DROP TEXT SEARCH CONFIGURATION words",
		},
	} {
		clustertest.Exec(t, url, test.createSQL)
		before := rehearseSteps(t, rehearser, options, parseSteps(test.file))
		rehearser.running.Wait()

		clustertest.Exec(t, url, "VACUUM ANALYZE")
		again := rehearseSteps(t, rehearser, options, parseSteps(test.file))
		rehearser.running.Wait()
		if before.Failure != nil || before.Took == 0 || again.Took != before.Took {
			t.Errorf("%s: got %+v and %+v, want the same success twice", test.file, before, again)
		}

		clustertest.Exec(t, url, test.dropSQL)
		if after := rehearseSteps(t, rehearser, options, parseSteps(test.file)); after.Failure == nil {
			t.Errorf("%s after %s: got no failure", test.file, test.dropSQL)
		}
		rehearser.running.Wait()
	}
}

func TestRefusedCopyReturnsItsError(t *testing.T) {
	url := newShopDatabase(t)
	run := newTestRehearser(t).newRehearsal(sameServerOptions(t, url), nil, rehearsalTimeout)
	var err error
	run.real, err = readRealDatabase(t.Context(), openLive(t, run.options))
	testkit.FailOnError(t, err)

	if _, err = (rowsSite{job: run}).connectToCopy(t.Context(), scratchdb.Copy{URL: ops.Secret(url)}); err == nil {
		t.Error("got no error for the real database")
	}

	var refused *scratchServer
	_, err = run.connectServer(t.Context(), run.options.scratchServerOptions(""), func(
		s *scratchServer, _ serverInfo,
	) error {
		refused = s
		return errNoSlot
	})
	if err == nil || !refused.adminConn.IsClosed() {
		t.Errorf("got %v, want an error and a closed connection", err)
	}
}
