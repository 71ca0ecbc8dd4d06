package incidents_test

import (
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops/platform/sentry"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// TestTimelineBlamesReleaseOrMigrationForNewErrors checks that an error gets the right cause: a missing column, the release or the migration with which it began, or none.
func TestTimelineBlamesReleaseOrMigrationForNewErrors(t *testing.T) {
	t.Parallel()
	gone := sentry.Issue{Title: "P2022: The column `orders.note` does not exist", Level: "error", EventCount: 40, UserCount: 12}
	other := sentry.Issue{Title: "Error: no total", Level: "error", EventCount: 3, UserCount: 2}
	at := func(i sentry.Issue, minutes int) sentry.Issue {
		i.FirstSeenAt = Noon.Add(time.Duration(minutes) * time.Minute)
		return i
	}
	back := vercel.LastChange{Kind: vercel.Rollback, From: "dpl_cc", To: "dpl_bb", At: Noon.Add(8 * time.Hour), Status: "succeeded"}
	for _, c := range []struct {
		name   string
		issues []sentry.Issue
		last   vercel.LastChange
		want   string // texts of the answer, in this order; after a minus, a text that must be missing
		button string
	}{
		{"a column that is gone", []sentry.Issue{at(gone, 370), at(other, 365)}, vercel.LastChange{}, "release ccccccc “Checkout: new total” does not fit the database: migration 20261201_drop_note dropped orders.note", "Roll back to bbbbbbb"},
		{"with the release alone", []sentry.Issue{at(other, 370)}, vercel.LastChange{}, "release ccccccc “Checkout: new total”: the errors began soon after it went live", "Roll back to bbbbbbb"},
		{"between a release and a migration", []sentry.Issue{at(other, 310)}, vercel.LastChange{}, "migration 20261202_gifts: the errors began soon after it ran", ""},
		{"with both", []sentry.Issue{at(other, 301)}, vercel.LastChange{}, "release bbbbbbb “Gifts” or migration 20261202_gifts: the errors began soon after both", ""},
		{"with nothing", []sentry.Issue{at(other, 550)}, vercel.LastChange{}, "unknown. No release and no migration in the hour before", ""},
		{"after a rollback", []sentry.Issue{at(gone, 370)}, back, "release ccccccc “Checkout: new total” does not fit|That release was rolled back", ""},
		{"a new error after a rollback", []sentry.Issue{at(gone, 370), at(other, 485)}, back, "release ccccccc “Checkout: new total” does not fit|-release bbbbbbb", ""},
		{"an error of the release before", []sentry.Issue{at(gone, 370), at(other, 250)}, vercel.LastChange{}, "release ccccccc", "Promote ddddddd"},
	} {
		s, f := newAppFixture(t)
		if f.Production.LastChange = c.last; c.last.To != "" {
			f.Production.LiveDeployment, f.Production.DeploysAutomatically = c.last.To, false
		}
		s.Tools.Apps[0].Issues = &FakeIssues{Issues: c.issues, Usual: 1}
		p := incidents.TimelineData{WantedTimeline: incidents.WantedTimeline{App: s.Tools.Apps[0], Target: Orders}, Now: Noon.Add(10 * time.Hour), Since: Noon.Add(-time.Hour), UsualIssueCount: 1, NewIssues: c.issues}
		p.Releases, _ = s.Tools.Releases.FetchDeploymentsMigrationsAndErrors(t.Context(), p.App)
		view := p.View(Ana)
		text, pressed := view.FormatText(), ""
		for _, b := range ListButtons(view) {
			if strings.HasPrefix(b, "Roll back") || strings.HasPrefix(b, "Promote") {
				pressed, _, _ = strings.Cut(b, ":")
			}
		}
		for want := range strings.SplitSeq(c.want, "|") {
			if unwanted, is := strings.CutPrefix(want, "-"); is && strings.Contains(text, "cause: critical, "+unwanted) || !is && !strings.Contains(text, want) {
				t.Errorf("%s: want %q in\n%s", c.name, want, text)
			}
		}
		if pressed != c.button {
			t.Errorf("%s: the button is %q, want %q", c.name, pressed, c.button)
		}
		list := Ask(t, releaseCommands{s.Releases}, Ana, "deploy list web").FormatText()
		if errs := strings.Contains(list, "Customers see errors. Likely cause: "); errs != (c.button != "") || errs && strings.Contains(list, "OK, live") {
			t.Errorf("%s: deploy list =\n%s\nwant a likely cause only together with a button", c.name, list)
		}
	}
}
