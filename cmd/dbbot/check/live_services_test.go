package check

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

func serveEmulator(t *testing.T, handler http.Handler) string {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func TestLiveCheckDeletesItsBranchAndReportsNoNamesOrSecrets(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	f := newLiveFixture(t)
	f.slack.FailCalls(workspace.CallFault{Method: "chat.postMessage", Error: "messages_tab_disabled"})
	f.vars["DATABASE_URL"] = clustertest.NewDatabase(t)
	database, err := url.Parse(f.vars["DATABASE_URL"])
	if err != nil {
		t.Fatal(err)
	}

	neon := &emulator.Neon{Token: "neon-key", Project: "teashop", Plan: "launch", Databases: []string{database.Path[1:]}}
	neon.StartCompute = func() (string, func(), error) { return database.Host, func() {}, nil }
	project := &emulator.Vercel{Token: "vercel-key", Project: "teashop", Domain: "teashop.example.com"}
	project.Deploy(emulator.Build{ID: "dpl_good", Branch: "main", Created: time.Now(), ReadyAt: time.Now()})
	f.vars["NEON_API_KEY"], f.vars["VERCEL_TOKEN"] = neon.Token, project.Token

	output, wait := f.start(fmt.Sprintf(`    provider: neon://teashop/main
apps: [{name: web, vercel: {project: teashop}}]
platform: {neon: {api: %q}, vercel: {api: %q}}
`, serveEmulator(t, neon), serveEmulator(t, project)) + groupWithLee)
	wait()
	t.Log(output)

	for _, want := range []string{"creates a Neon branch of orders", "teashop.example.com serves dpl_good", "can delete the branch"} {
		if !strings.Contains(output.String(), want) {
			t.Errorf("the output lacks %q", want)
		}
	}
	if names := neon.BranchNames(); !slices.Equal(names, []string{"main"}) {
		t.Errorf("branches = %q, want only main", names)
	}
	report := f.expectResults(map[string]string{"slack.post": "critical messages_tab_disabled"})
	for _, private := range []string{"-key", "xoxb", "teashop", "orders", "dpl_", "U0LEE", "127.0.0.1"} {
		if strings.Contains(report, private) {
			t.Errorf("report = %s, want it without %q", report, private)
		}
	}
}

func TestLiveViewsWarnOnlyIfServedBuildIsInDoubt(t *testing.T) {
	t.Parallel()
	builds := []vercel.Deployment{
		{ID: "failed", State: vercel.Failed}, {ID: "staged", State: vercel.Ready}, {ID: "live", State: vercel.Ready, WasLive: true},
	}
	for _, tt := range []struct {
		byDomain, byTarget, code string
		severity                 ops.Severity
	}{
		{"live", "live", "", ops.OK},
		{"live", "failed", "other_target", ops.NoSeverity},
		{"staged", "staged", "not_promoted", ops.Warning},
		{"failed", "failed", "not_promoted", ops.Warning},
		{"old", "live", "not_listed", ops.Warning},
		{"", "failed", "no_live_build", ops.Warning},
	} {
		code, finding := judgeLiveViews(vercel.LiveViews{ByDomain: tt.byDomain, ByTarget: tt.byTarget}, builds)
		if code != tt.code || finding.Severity != tt.severity {
			t.Errorf("%+v: got %q, %v", tt, code, finding.Severity)
		}
	}
}

// The fake GitHub answers as the pages "List repository activities" and "Get a commit" document (docs.github.com/en/rest).
func TestLiveCheckShowsMergerOrWhyItIsUnknown(t *testing.T) {
	t.Parallel()
	github := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Authorization") != "Bearer valid":
			w.WriteHeader(http.StatusUnauthorized)
		case strings.HasSuffix(r.URL.Path, "/activity"):
			fmt.Fprint(w, `[{"after": "0123456789", "actor": {"login": "lee"}}]`)
		default:
			fmt.Fprint(w, `{"author": {"login": "ana"}}`)
		}
	}))
	defer github.Close()

	for token, want := range map[ops.Secret]string{"valid": "lee merged 0123456 into main", "revoked": "could not find who merged"} {
		var output strings.Builder
		checker := liveChecker{process: &terminal.Process{Stdout: &output}, ctx: t.Context()}
		repository := git.New(git.Config{URL: github.URL + "/acme/shop.git", Token: token})
		checker.showMerger(t.Context(), repository, planner.Commit{ID: "0123456789", Branch: "main"})
		if !strings.Contains(output.String(), want) || checker.hasCritical {
			t.Errorf("output = %q, want %q and nothing critical", output.String(), want)
		}
	}
}
