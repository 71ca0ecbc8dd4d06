package incidents_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/migrations/watched"
	"github.com/dbbot/dbbot/ops/platform/sentry"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/load"
	"github.com/dbbot/dbbot/ops/status/problem"
)

var noChange incidents.LaterChange

type listedReleases []incidents.DatabaseChange

func (lr listedReleases) ListRecentReleases(context.Context, time.Time) ([]incidents.DatabaseChange, error) {
	return lr, nil
}

func afterNoon(minutes int) time.Time { return Noon.Add(time.Duration(minutes) * time.Minute) }

func newRelease(app, commit string, builtAt, liveAt int) incidents.DatabaseChange {
	name := answer.LiteralSpan(commit)
	change := incidents.DatabaseChange{App: app, Target: Orders, Name: name}
	change.StartedAt = afterNoon(builtAt)
	change.EndedAt = afterNoon(liveAt)
	return change
}

func newSucceededRequest(id approval.RequestID, path string, minute int) approval.Request {
	r := approval.Request{ID: id, Command: path, State: approval.Succeeded, Target: Orders, Requester: Ana.Person.ID}
	r.StartedAt = afterNoon(minute)
	r.EndedAt = afterNoon(minute)
	return r
}

func TestNextChangeIsTheFirstThatDoesNotBelongToTheRequest(t *testing.T) {
	t.Parallel()
	type history = incidents.ChangeHistory
	withReleases := func(releases ...incidents.DatabaseChange) history { return history{Releases: releases} }
	withRequest := func(r approval.Request) history { return history{Succeeded: []approval.Request{r}} }
	withGate := func(commit string) history {
		return history{Gate: release.Gate{Released: commit, ReleasedAt: afterNoon(5)}}
	}
	withWatched := func(minute int) history {
		change := watched.Change{Tool: "Knex", SeenAt: afterNoon(minute)}
		return history{Watched: watched.Record{Changes: []watched.Change{change}}}
	}

	own := newRelease("web", "aaaaaaa", -5, 1)
	later := newRelease("web", "bbbbbbb", 2, 4)
	waiting := newRelease("web", "ccccccc", -2, 2)
	rebuilt := newRelease("web", "aaaaaaa", 3, 6)
	ownBefore := newRelease("web", "aaaaaaa", -9, -5)
	live := newRelease("web", "fffffff", -20, -15)
	lastWeek := newRelease("web", "fffffff", -9000, -8990)
	unlisted := newRelease("web", "eeeeeee", 0, 7)
	unlisted.StartedAt = time.Time{}
	elsewhere := later
	elsewhere.Target.Database = "other"

	migration := newSucceededRequest(1, "migrate up", 0)
	plan, err := json.Marshal(answer.View{Short: &answer.View{}, Commit: own.Name})
	if err != nil {
		t.Fatal(err)
	}
	migration.PlanView = plan

	for _, tt := range []struct {
		name    string
		history history
		want    string
		minute  int
	}{
		{"its own release", withReleases(own), "", 0},
		{"its commit is built later", withReleases(rebuilt), "", 0},
		{"a later build is listed twice", withReleases(rebuilt, rebuilt), "", 0},
		{"another application builds its commit", withReleases(own, newRelease("admin", "aaaaaaa", 3, 6)), "", 0},
		{"its commit is deployed again", withReleases(own, rebuilt), "release aaaaaaa", 6},
		{"its commit was live before, and is deployed again", withReleases(ownBefore, rebuilt), "release aaaaaaa", 6},
		{"a newer commit has waited for it", withReleases(waiting), "", 0},
		{"each application has waited", withReleases(own, newRelease("admin", "ddddddd", -2, 2)), "", 0},
		{"an earlier release", withReleases(newRelease("web", "eeeeeee", -9, -5)), "", 0},
		{"another database", withReleases(elsewhere), "", 0},
		{"a later release", withReleases(own, later), "release bbbbbbb", 4},
		{"only a later release", withReleases(later), "release bbbbbbb", 4},
		{"a second build has waited", withReleases(later, own, waiting), "release ccccccc", 2},
		{"it ran after its release", withReleases(ownBefore, waiting), "release ccccccc", 2},
		{"a rollback", withReleases(own, newRelease("web", "eeeeeee", -90, 7)), "release eeeeeee", 7},
		{"a rollback to an old build", withReleases(newRelease("web", "eeeeeee", -9000, 7)), "release eeeeeee", 7},
		{"a rollback to an unlisted build", withReleases(unlisted), "release eeeeeee", 7},
		{"a build was live before", withReleases(newRelease("web", "ccccccc", -2, -1), waiting), "release ccccccc", 2},
		{"a newer build was live", withReleases(live, newRelease("web", "eeeeeee", -30, 7)), "release eeeeeee", 7},
		{"a rollback to its commit", withReleases(newRelease("web", "fffffff", -3, -2), own), "release aaaaaaa", 1},
		{"its commit is promoted again", withReleases(newRelease("web", "aaaaaaa", -5, -4), own), "", 0},
		{"a build has waited for days", withReleases(lastWeek, newRelease("web", "ccccccc", -4000, 2)), "", 0},
		{"its commit has waited for days", withReleases(newRelease("web", "aaaaaaa", -4000, 2)), "", 0},
		{"a statement", withRequest(newSucceededRequest(2, "run", 3)), "request #2", 3},
		{"a restore", withRequest(newSucceededRequest(2, "restore over", 3)), "request #2", 3},
		{"a backup", withRequest(newSucceededRequest(2, "backup now", 3)), "", 0},
		{"an earlier statement", withRequest(newSucceededRequest(2, "run", -3)), "", 0},
		{"a watched tool", withWatched(9), "a migration by Knex", 7},
		{"a watched tool at the same time", withWatched(1), "", 0},
		{"the status of its commit", withGate("aaaaaaa123"), "", 0},
		{"the status of another commit, perhaps not the first", withGate("bbbbbbb123"), "release bbbbbbb", 5},
	} {
		got := tt.history.FindNextChange(migration)
		if got.Name != tt.want || (tt.want != "" && !got.At.Equal(afterNoon(tt.minute))) {
			t.Errorf("%s: next change = %+v, want %q in minute %d", tt.name, got, tt.want, tt.minute)
		}
	}
}

// evidence is what goes wrong around a migration at noon.
type evidence struct {
	issue     sentry.Issue
	alarm     alarm.Alarm
	failure   load.Failure
	rollbacks map[int]int64

	statementError string // what PostgreSQL says about the statement of the alarm or the failure
}

func followMigration(t *testing.T, e evidence, next incidents.LaterChange) incidents.FollowUp {
	t.Helper()
	s, _ := newAppFixture(t)
	s.History.RecordedSteps = []planner.RecordedStep{{Request: 12, Name: "20261201_drop_note"}}
	issues := &FakeIssues{}
	if e.issue.Title != "" {
		issues.Issues = []sentry.Issue{e.issue}
	}
	s.Tools.Apps[0].Issues = issues
	s.Tools.Trends = &rollbackTrends{transactions: 1000, rollbacks: e.rollbacks}
	s.Tools.FindLastFailure = func(string) load.Failure { return e.failure }
	s.Tools.ReadStatus = func(context.Context, string) postgres.Status { return newFailingStatus(e.statementError, 2) }
	s.Tools.CheckStatement = func(context.Context, string, int64) (postgres.StatementCheck, error) {
		return postgres.StatementCheck{Error: e.statementError}, nil
	}

	r := NewUndoableMigration(12)
	r.StartedAt = Noon
	r.EndedAt = Noon
	alarms := alarm.State{ReadAt: afterNoon(10), Open: []alarm.Incident{{Alarms: []alarm.Alarm{e.alarm}}}}
	got, _ := s.Tools.FindProblemsSinceChange(t.Context(), r, next, alarms)
	return got
}

func newIssueEvidence(title, level string, minute int) evidence {
	return evidence{issue: sentry.Issue{Title: title, Level: level, EventCount: 99, FirstSeenAt: afterNoon(minute)}}
}

func newAlarmEvidence(kind problem.Kind, variant, summary string, since, raisedAt int) evidence {
	p := problem.Problem{Database: "orders", Kind: kind, Variant: variant, Summary: summary, Since: afterNoon(since)}
	return evidence{alarm: alarm.Alarm{Problem: p, FirstSeenAt: afterNoon(raisedAt)}}
}

func TestFollowUpCountsOnlyWhatBeganBeforeTheNextChange(t *testing.T) {
	t.Parallel()
	const dropped = "P2022 The column `orders.note` does not exist"
	next := incidents.LaterChange{Name: "release bbbbbbb", At: afterNoon(5)}
	failing := func(since, raisedAt int) evidence {
		return newAlarmEvidence(problem.StatementsFailing, "", "SELECT fails", since, raisedAt)
	}
	failure := func(minute int) evidence {
		finding := ops.Finding{Severity: ops.Critical, Summary: "SELECT fails"}
		return evidence{failure: load.Failure{Finding: finding, Since: afterNoon(minute)}}
	}

	for _, tt := range []struct {
		name     string
		evidence evidence
		want     ops.Severity
	}{
		{"an error before the migration", newIssueEvidence("TypeError", "error", -1), ops.OK},
		{"an error between both", newIssueEvidence("TypeError", "error", 2), ops.Critical},
		{"an error after the release", newIssueEvidence("TypeError", "error", 5), ops.OK},
		{"a later error about the dropped column", newIssueEvidence(dropped, "error", 6), ops.Critical},
		{"a late alarm about an earlier failure", failing(-1, 1), ops.OK},
		{"a late alarm about a failure between both", failing(4, 6), ops.Critical},
		{"an alarm after the release", failing(6, 7), ops.OK},
		{"a failure between both", failure(4), ops.Critical},
		{"a failure after the release", failure(6), ops.OK},
		{"rollbacks between both", evidence{rollbacks: map[int]int64{-2: 0, 2: 400}}, ops.Warning},
		{"rollbacks after the release", evidence{rollbacks: map[int]int64{-2: 0, 2: 0, 5: 400}}, ops.OK},
	} {
		got := followMigration(t, tt.evidence, next)

		card := got.CardSection
		if card.Severity != tt.want || (got.ThreadView != nil) != (tt.want > ops.OK) {
			t.Errorf("%s: follow-up = %+v, want %s", tt.name, got, tt.want)
		}
		if tt.want == ops.OK && !strings.HasSuffix(card.Summary.String(), "until release bbbbbbb") {
			t.Errorf("%s: card = %q, want the release", tt.name, card.Summary)
		}
	}
}

func hasUndo(f incidents.FollowUp) bool {
	return f.ThreadView != nil && strings.Contains(strings.Join(ListButtons(*f.ThreadView), "\n"), "undo 12")
}

func TestEvidenceBeforeAReleaseWithUnknownPredecessorsIsAWarning(t *testing.T) {
	t.Parallel()
	history := incidents.ChangeHistory{Gate: release.Gate{Released: "bbbbbbb123", ReleasedAt: afterNoon(9)}}
	next := history.FindNextChange(newSucceededRequest(12, "migrate up", 0))
	failure := load.Failure{Finding: ops.Finding{Severity: ops.Critical, Summary: "SELECT fails"}, Since: afterNoon(3)}

	for name, tt := range map[string]struct {
		evidence evidence
		want     ops.Severity
	}{
		"an alarm":             {newAlarmEvidence(problem.StatementsFailing, "", "SELECT fails", 6, 8), ops.Warning},
		"an error":             {newIssueEvidence("TypeError", "error", 2), ops.Warning},
		"a failure":            {evidence{failure: failure}, ops.Warning},
		"rollbacks":            {evidence{rollbacks: map[int]int64{-2: 0, 2: 400}}, ops.Warning},
		"the dropped column":   {newIssueEvidence("column orders.note does not exist", "error", 2), ops.Critical},
		"an error after it":    {newIssueEvidence("TypeError", "error", 9), ops.OK},
		"no evidence of fault": {evidence{}, ops.OK},
	} {
		got := followMigration(t, tt.evidence, next)

		if got.CardSection.Severity != tt.want || hasUndo(got) != (tt.want == ops.Critical) {
			t.Fatalf("%s: follow-up = %+v, want %s, and an undo only if it is critical", name, got, tt.want)
		}
		if tt.want == ops.Warning && !strings.Contains(got.ThreadView.FormatText(), "whether an earlier release") {
			t.Errorf("%s: reply = %s, want the uncertainty", name, got.ThreadView.FormatText())
		}
	}
}

func TestFollowUpIsNoRedderThanItsEvidence(t *testing.T) {
	t.Parallel()
	suspected := newAlarmEvidence(problem.StatementsFailing, problem.SuspectedVariant, "SELECT may be failing", 1, 2)
	withRollbacks := suspected
	withRollbacks.rollbacks = map[int]int64{-2: 0, 2: 400}
	withError := newIssueEvidence("TypeError", "error", 2)
	withError.alarm = suspected.alarm
	refused := newAlarmEvidence(problem.RollbacksUnusual, problem.RefusedVariant, "one of them is SELECT", 1, 2)

	for _, tt := range []struct {
		evidence evidence
		want     ops.Severity
		summary  string
	}{
		{suspected, ops.Warning, "SELECT may be failing"},
		{withRollbacks, ops.Warning, "SELECT may be failing; up to 40%"},
		{refused, ops.Warning, "PostgreSQL refused statements, and one of them is SELECT"},
		{newAlarmEvidence(problem.SchemaChanged, "", "a column was added", 1, 2), ops.Warning, "a column was added"},
		{newAlarmEvidence(problem.StatementsFailing, "", "SELECT fails", 1, 2), ops.Critical, "SELECT fails"},
		{withError, ops.Critical, "1 new error"},
	} {
		got := followMigration(t, tt.evidence, noChange)

		card := got.CardSection
		if card.Severity != tt.want || !strings.HasPrefix(card.Summary.String(), tt.summary) {
			t.Fatalf("card = %s, %q, want %s, %q", card.Severity, card.Summary, tt.want, tt.summary)
		}
		if got.ThreadView.Severity != tt.want || hasUndo(got) != (tt.want == ops.Critical) {
			t.Errorf("reply = %s\nwant %s, and an undo only if it is critical", got.ThreadView.FormatText(), tt.want)
		}
	}
}

func TestAlarmOffersNoUndoAfterALaterRelease(t *testing.T) {
	t.Parallel()
	r := NewUndoableMigration(12)
	r.StartedAt = Noon
	r.EndedAt = Noon
	releases := listedReleases{newRelease("web", "aaaaaaa", -5, 1), newRelease("web", "bbbbbbb", 2, 4)}
	findChange := incidents.NewChangeFinder(listedRequests{list: []approval.Request{r}}, nil, releases)

	for minute, want := range map[int]string{3: "request #12", 5: "release bbbbbbb, which followed request #12"} {
		got, undo := findChange(t.Context(), "orders", afterNoon(minute), noMigration)
		if got != want || (undo != nil) != (minute == 3) {
			t.Errorf("change before minute %d = %q, %+v, want %q", minute, got, undo, want)
		}
	}
}
