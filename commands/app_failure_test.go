package commands

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/endpoint"
	"github.com/dbbot/dbbot/ops/platform/sentry"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// TestTimelineBlamesReleaseOrMigrationForNewErrors checks that an error gets the right cause: a missing column, the release or the migration with which it began, or none.
func TestTimelineBlamesReleaseOrMigrationForNewErrors(t *testing.T) {
	t.Parallel()
	gone := sentry.Issue{Title: "P2022: The column `orders.note` does not exist", Level: "error", EventCount: 40, UserCount: 12}
	other := sentry.Issue{Title: "Error: no total", Level: "error", EventCount: 3, UserCount: 2}
	at := func(i sentry.Issue, minutes int) sentry.Issue {
		i.FirstSeenAt = noon.Add(time.Duration(minutes) * time.Minute)
		return i
	}
	back := vercel.LastChange{Kind: vercel.Rollback, From: "dpl_cc", To: "dpl_bb", At: noon.Add(8 * time.Hour), Status: "succeeded"}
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
		if f.production.LastChange = c.last; c.last.To != "" {
			f.production.LiveDeployment, f.production.DeploysAutomatically = c.last.To, false
		}
		s.tools.Apps[0].Issues = &fakeIssues{issues: c.issues, usual: 1}
		p := incidents.TimelineData{WantedTimeline: incidents.WantedTimeline{App: s.tools.Apps[0], Target: orders}, Now: noon.Add(10 * time.Hour), Since: noon.Add(-time.Hour), UsualIssueCount: 1, NewIssues: c.issues}
		p.Releases, _ = s.tools.SplitBySubject().Releases.FetchDeploymentsMigrationsAndErrors(t.Context(), p.App)
		view := p.View(ana)
		text, pressed := view.FormatText(), ""
		for _, b := range listButtons(view) {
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
		list := ask(t, s.tools, ana, "deploy list web").FormatText()
		if errs := strings.Contains(list, "Customers see errors. Likely cause: "); errs != (c.button != "") || errs && strings.Contains(list, "OK, live") {
			t.Errorf("%s: deploy list =\n%s\nwant a likely cause only together with a button", c.name, list)
		}
	}
}

// TestPromotePlanListsKnownErrorsOfRelease checks that the plan lists the errors of that release, and is not "OK" if the release needs
// a missing column.
func TestPromotePlanListsKnownErrorsOfRelease(t *testing.T) {
	t.Parallel()
	first := noon.Add(370 * time.Minute)
	for title, want := range map[string]string{
		"P2022: The column `orders.note` does not exist": "Database: critical, release ccccccc “Checkout: new total” does not fit the database",
		"Error: no total": "Errors of this release: warning, “Error: no total”\n  First error 2026-11-22 17:40:05 UTC. 40 times, 12 people affected",
	} {
		s, f := newAppFixture(t)
		f.production.LastChange = vercel.LastChange{Kind: vercel.Rollback, From: "dpl_cc", To: "dpl_bb", At: noon.Add(8 * time.Hour), Status: "succeeded"}
		f.production.LiveDeployment, f.production.DeploysAutomatically = "dpl_bb", false
		s.tools.Apps[0].Issues = &fakeIssues{issues: []sentry.Issue{{Title: title, Level: "error", FirstSeenAt: first, EventCount: 40, UserCount: 12}}}
		planned := s.plan(t, "deploy promote to ccccccc web")
		if text := planned.View.FormatText(); !strings.Contains(text, want) || planned.View.Severity == ops.OK {
			t.Errorf("plan =\n%s\nwant %q and a severity other than OK", text, want)
		}
	}
}

// TestStatusBeginsWithFailingAppAndRollbackButton checks that a status begins with what customers cannot do, since when and why, and that it has the right button.
func TestStatusBeginsWithFailingAppAndRollbackButton(t *testing.T) {
	t.Parallel()
	s, _ := newAppFixture(t)
	s.tools.Reader = fakeReader(struct {
		fakeStatus
		fakeServerLog
	}{fakeStatus: fakeStatus{"orders": healthyStatus(orders)}})
	s.tools.Targets = []ops.Target{orders}
	s.tools.Apps[0].Issues = &fakeIssues{issues: []sentry.Issue{{Title: "no column `orders.note`", Level: "error", FirstSeenAt: noon.Add(370 * time.Minute), EventCount: 2, UserCount: 2}}}
	s.tools = withEndpoints(s.tools, fakeEndpoints{"orders": {{
		Address: "https://shop.example.com/health", Health: ops.Finding{Severity: ops.Critical, Summary: "503"}, Components: []endpoint.Component{{Name: "checkout", Severity: ops.Critical}, {Name: "search", Severity: ops.OK}},
	}}})
	for _, line := range []string{"the site is down", "checkout is broken", "is it us?", "status orders"} {
		view := ask(t, s.tools, ana, line)
		first := view.Parts[0].Section
		if first == nil || first.Title != "web fails" || !strings.HasPrefix(first.Summary.String(), "customers cannot use checkout since 2026-11-22 17:40:05 UTC. Likely cause: release ccccccc") || len(first.Buttons) != 1 || first.Buttons[0].Name != "Roll back to bbbbbbb" {
			t.Errorf("%q: first section = %+v, want the failure of web, its cause and a rollback button", line, first)
		}
	}
}

// TestMissingColumnErrorIsTracedToItsMigration checks that the missing object in an error leads to its migration, in whatever form the query names the
// table.
func TestMissingColumnErrorIsTracedToItsMigration(t *testing.T) {
	t.Parallel()
	const dropped, waits = "migration 20261201_drop_note dropped orders.note", "migration 20261202_gifts has not run"
	for output, want := range map[string]string{
		"column o.note does not exist":                                               dropped,
		"PrismaClientKnownRequestError: The column `orders.gift` does not exist":     waits,
		`error: column "gift" of relation "orders" does not exist`:                   waits,
		"The column `(not available)` does not exist in the current database.":       waits, // Prisma 7
		"column o.total does not exist":                                              "",
		"column c.orders does not exist":                                             "",
		"error: relation \"carts\" does not exist; ALTER TABLE orders ADD gift text": "",
	} {
		s, _ := newAppFixture(t)
		s.history.Rows = s.history.Rows[:2]
		issue := sentry.Issue{Title: output, Level: "error", FirstSeenAt: noon.Add(370 * time.Minute), EventCount: 2}
		s.tools.Apps[0].Issues = &fakeIssues{issues: []sentry.Issue{issue}}
		r, err := s.tools.SplitBySubject().Releases.FetchDeploymentsMigrationsAndErrors(t.Context(), s.tools.Apps[0])
		found := r.FindCauses(releases.ToCustomerErrors(r.Issues))[0]
		if why := found.DescribeCause().String(); err != nil || found.IsCertain() != (want != "") || !strings.Contains(why, want) {
			t.Errorf("%s: cause = %s, %v, want %q", output, why, err, want)
		}
		if next := r.RemedyButtons(found, ana); want == waits && (len(next) != 1 || command.FormatCall(next[0].Call) != "migrate up orders") {
			t.Errorf("%s: buttons = %+v, want migrate up orders", output, next)
		}
	}
}
