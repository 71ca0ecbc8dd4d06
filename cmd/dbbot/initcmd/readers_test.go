package initcmd

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

func TestInitAcceptsPeopleAsReadersAndCopiesHiddenColumnsToStaging(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	neon := hosted.StartNeon(t)
	in, slack := newInstaller(t, neon.OwnerURL())
	in.addSlackTokens(slack)
	in.runInit(t, "\n\nlee, mia\norders\n", "name", "shop")
	run := func(flags ...string) string {
		_, out, errs := programtest.Run(t, in.vars, append([]string{"init", in.dir}, flags...)...)
		return out + errs
	}

	expectParts(t, run("--query", "eve"), "No name matches “eve” in --query")
	run("--query", "Leads, @ben", "--hide", "users.email")
	expectParts(t, in.readFile(t, "dbbot.yml"),
		"query_readers: {users: [U0BEN]}", "query: {allow: [leads, query_readers]}")

	delete(in.vars, "DIRECT_URL")
	in.vars[hostvar.StagingURL] = neon.AddNeonDatabase(t, "trial").OwnerURL()
	run("--staging")
	if text := in.readFile(t, "dbbot.yml"); strings.Count(text, `hide: ["users.email"]`) != 2 {
		t.Errorf("want the hidden column in both databases, got:\n%s", text)
	}

	in.vars["DIRECT_URL"] = in.vars[hostvar.StagingURL]
	expectParts(t, run("--query", "ana", "--hide", "*.phone"), "in shop-staging.")
	expectParts(t, in.readFile(t, "dbbot.yml"),
		"query_readers: {users: [U0BEN]}", "query_readers_2: {users: [U0ANA]}",
		"query: {allow: [query_readers_2]}", `hide: ["*.phone", "users.email"]`)
}

func TestQueryVariableAddsAndRemovesPeople(t *testing.T) {
	t.Parallel()
	in := newOldInstallation(t)
	in.restart(t, "")

	text := in.restart(t, "", "DBBOT_QUERY", "leads, ben, ana")
	expectParts(t, text, "query_readers: {users: [U0BEN, U0ANA]}", "query: {allow: [query_readers, leads]}")

	text = in.restart(t, "No name matches “eve”", "DBBOT_QUERY", "ana, eve")
	expectParts(t, text, "query_readers: {users: [U0ANA]}", "query: {allow: [query_readers]}")

	text = in.restart(t, "", "DBBOT_QUERY", "leads")
	expectParts(t, text, "query: {allow: [leads]}")
}
