package initcmd

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

func TestSummaryOffersHealthEndpoint(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	app := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(app.Close)
	in, slack := newInstaller(t, hosted.StartOwn(t).SuperuserURL())
	in.addSlackTokens(slack)

	flags := []string{"--migrations", in.app, "--lead", "lee", "--channel", "orders"}
	output := in.runAtTerminal(t, flags, "store backups", "", summaryQuestion, "HEALTH",
		"The health endpoint", "/api/health",
		"The health endpoint", `"`+app.URL+"/health, "+app.URL+`/ready?full=1"`,
		summaryQuestion, "")

	expectParts(t, output, "none, so dbbot can miss refused logins", "Begin the address with https://")
	expectParts(t, in.readFile(t, "dbbot.yml"), `health: ["`+app.URL+`/health", "`+app.URL+`/ready?full=1"]`)
}
