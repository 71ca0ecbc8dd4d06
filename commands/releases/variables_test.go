package releases_test

import (
	"encoding/json"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

func TestEnvCommandReportsMissingAndHiddenVariables(t *testing.T) {
	t.Parallel()
	s, f := NewAppProject(t)
	hours := func(n int) time.Time { return Noon.Add(time.Duration(n) * time.Hour) }
	f.Variables.All = []vercel.Variable{
		{Name: "DATABASE_URL", Environments: vercel.Environments(), ChangedAt: hours(0)},
		{Name: "JWT_SECRET", Environments: []vercel.Environment{vercel.ForPreview}, Branch: "beta", ChangedAt: hours(0)},
		{Name: "STRIPE_KEY", Environments: []vercel.Environment{vercel.ForProduction}, ChangedAt: hours(0)},
		{Name: "STRIPE_KEY", Environments: []vercel.Environment{vercel.ForProduction, vercel.ForPreview}, ChangedAt: hours(7)},
	}
	s.Apps[0].RequiredVariables = []string{"DATABASE_URL", "JWT_SECRET"}
	ExpectGolden(t, "env.golden", Ask(t, newTools(s), Ana, "env web").FormatShortAndDetails()+"\n")

	f.Variables.HiddenCount = 1
	text := Ask(t, newTools(s), Ana, "env").FormatText()
	if !strings.Contains(text, "not visible") || strings.Contains(text, "missing in production") {
		t.Errorf("got %s\nwant hidden variables as not visible, and not as missing", text)
	}
	f.Variables = vercel.Variables{All: []vercel.Variable{{Name: "DATABASE_URL", Environments: []vercel.Environment{vercel.ForProduction}}}}
	text = Ask(t, newTools(s), Ana, "env").FormatText()
	if !strings.Contains(text, "JWT_SECRET: critical, missing in production\n") {
		t.Errorf("got %s\nwant JWT_SECRET as missing in production only", text)
	}
	findings := newTools(s).ReleaseFindings(t.Context(), Orders)
	namesEnv := func(f ops.Finding) bool { return f.FixCall != nil && command.FormatCall(*f.FixCall) == "env web" }
	if !slices.ContainsFunc(findings, namesEnv) {
		t.Errorf("findings = %+v, want one whose fix is env web", findings)
	}
	f.Variables, s.Apps[0].RequiredVariables = vercel.Variables{}, nil
	if text := Ask(t, newTools(s), Ana, "env").FormatText(); !strings.Contains(text, "No variable is set.") {
		t.Errorf("got %s\nwant that no variable is set", text)
	}
}

// Vercel returns values without being asked. None of them may appear in an answer, in whatever field it came.
func TestEnvCommandNeverShowsValuesOfVariables(t *testing.T) {
	t.Parallel()
	v := &emulator.Vercel{Token: "only-for-tests", Project: "web", Domain: "shop.example.com"}
	v.Deploy(emulator.Build{ID: "dpl_1", Created: Noon, ReadyAt: Noon})
	v.SetVariables(emulator.Variable{Key: "DATABASE_URL", Targets: []string{"production"}, Updated: Noon}, emulator.Variable{Key: "SHARED", Shared: true, Targets: []string{"preview", "production"}, Updated: Noon.Add(time.Hour)})
	site := httptest.NewServer(v)
	t.Cleanup(site.Close)
	s, _ := NewAppProject(t)
	s.Apps = []command.App{{
		Name: "web", Target: Orders,
		Deployments: vercel.New(vercel.Config{APIURL: site.URL, Token: ops.Secret(v.Token), Project: "web"}),
	}}
	for _, line := range []string{"env web", "deploy list web"} {
		shown, err := json.Marshal(Ask(t, newTools(s), Ana, line))
		if err != nil || strings.Contains(string(shown), emulator.UnrequestedSecret) || !strings.Contains(string(shown), "web, production") {
			t.Errorf("%s: got %v, %s, want an answer without the secret", line, err, shown)
		}
	}
	text := Ask(t, newTools(s), Ana, "env web").FormatText()
	if !strings.Contains(text, "DATABASE_URL") || !strings.Contains(text, "SHARED: warning, set ") {
		t.Errorf("got %s\nwant DATABASE_URL, and a warning about SHARED", text)
	}
}
