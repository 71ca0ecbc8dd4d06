package clock

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/trend"
)

// dbbot stores a reading every half hour and after a change, and tells people half an hour after the change what has become slower.
func TestStatementsSlowerAfterMigrationAreReportedOnCardAndInThread(t *testing.T) {
	for _, tt := range []struct {
		name           string
		hasOthers      bool // other checks have data
		isSlower       bool
		hasProblem     bool // other checks have found a problem
		card, messages string
		unknownReason  answer.Text
	}{
		{"nothing", true, false, false, "Since then: no new errors", "", nil},
		{"erased", true, false, false, "Since then: no new errors|  not checked", "", answer.PlainText("not checked")},
		{"erased, and nothing else is known", false, false, false, "Since then: not checked", "", answer.PlainText("not checked")},
		{"slower", true, true, false, "Since then: warning, 2 statements are slower", "C0ORDERS, thread reply: orders is slower since this change: warning / 2 statements are slower", nil},
		{"slower, and nothing else is known", false, true, false, "Since then: warning, 2 statements are slower", "C0ORDERS, thread reply: orders is slower since this change: warning / 2 statements are slower", nil},
		{"slower, and errors", true, true, true, "Since then: critical, 7 new errors|  2 statements are slower", "C0ORDERS, update: 7 new errors / 2 statements are slower", nil},
	} {
		n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
		n.Databases[1].OnlyOnRequest = true
		n.FollowUp = func(context.Context, approval.Request, alarm.State) (f incidents.FollowUp, ok bool) {
			f.CardSection = answer.Section{Title: incidents.FollowUpTitle, Summary: answer.PlainText("no new errors")}
			if tt.hasProblem {
				f.CardSection.Severity, f.CardSection.Summary = ops.Critical, answer.PlainText("7 new errors")
				f.ThreadView = &answer.View{Lead: answer.PlainText("7 new errors")}
			}
			if !tt.hasOthers {
				f.CardSection = answer.Section{}
			}
			return f, tt.hasOthers
		}
		compared := 0
		n.FindSlowerStatements = func(_ context.Context, r incidents.DatabaseChange, history []trend.StatementReading, now time.Time) (answer.View, bool) {
			compared++
			if after := now.Sub(r.EndedAt); len(history) < 2 || !history[0].At.Before(r.StartedAt) || history[1].At.Before(r.EndedAt) || after != incidents.FollowUpDuration {
				t.Errorf("%s: got %d readings after %s, want one before and one after the change, after %s",
					tt.name, len(history), after, incidents.FollowUpDuration)
			}
			if !tt.isSlower {
				return answer.View{Lead: tt.unknownReason}, false
			}
			return answer.View{Lead: answer.PlainText("2 statements are slower")}, true
		}
		n.advanceAndTick(t, 20*minute)
		n.now = n.now.Add(minute)
		id := n.addFinishedMigration(t, "ana migrates")
		messages := ""
		for range 31 {
			if posted := n.advanceAndTick(t, minute); posted != "" {
				messages = posted
			}
		}
		if compared != 1 || len(n.statementReadings["reporting"]) != 0 {
			t.Errorf("%s: comparisons = %d, readings of the suspended database = %d, want 1 and 0",
				tt.name, compared, len(n.statementReadings["reporting"]))
		}
		section := bot.ParseCardSupplement(n.supplements[id]).Section
		card := (&answer.View{Parts: []answer.Part{{Section: &section}}}).FormatText()
		if card = strings.ReplaceAll(strings.TrimSpace(card), "\n", "|"); card != tt.card {
			t.Errorf("%s: card = %q, want %q", tt.name, card, tt.card)
		}
		if messages != tt.messages {
			t.Errorf("%s: last message = %q, want %q", tt.name, messages, tt.messages)
		}
	}
}

// A database without the extension is read again only for a few minutes after a change, so that dbbot does not keep it awake.
func TestFailedReadOfStatementStatisticsIsRetriedOnlyBriefly(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	n.FollowUp = func(context.Context, approval.Request, alarm.State) (f incidents.FollowUp, ok bool) { return f, false }
	readCount := 0
	n.Databases = n.Databases[:1]
	n.Databases[0].OnlyOnRequest = true
	n.ReadStatementCosts = func(context.Context, string) (r trend.StatementReading, err error) {
		readCount++
		return r, errors.New("the extension is missing")
	}
	n.addFinishedMigration(t, "ana migrates")
	messages := ""
	for range 60 {
		messages += n.advanceAndTick(t, minute)
	}
	if got := fmt.Sprint(readCount, " ", messages); got != "4 " {
		t.Errorf("reads and messages = %s, want 4 reads and no message", got)
	}
}

// An hour after an index was built, dbbot says once whether it helps. The index is no new change for which a migration is no longer checked.
func TestEffectOfNewIndexIsReportedOnceAfterAnHour(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	checks := 0
	n.FollowUp = func(context.Context, approval.Request, alarm.State) (f incidents.FollowUp, ok bool) {
		checks++
		return f, true
	}
	n.FollowUpUntil = func(next incidents.LaterChange) (f incidents.FollowUp, ok bool) {
		if next.Name == "request #3" {
			checks++
		}
		return f, true
	}
	n.DescribeIndexEffect = func(_ context.Context, r approval.Request, history []trend.StatementReading, now time.Time) answer.Text {
		if now.Sub(r.EndedAt) < time.Hour || len(history) == 0 {
			t.Errorf("got %d readings after %s, want some after at least an hour", len(history), now.Sub(r.EndedAt))
		}
		return answer.PlainText("The index helped.")
	}
	n.addFinishedMigration(t, "ana migrates")
	n.advanceAndTick(t, minute)
	id := n.addFinishedRequest(t, "ana builds", ops.CommandCall{Path: "run", Args: ops.Args{"statement": "create index concurrently on orders (note)", "database": "orders"}})
	n.addFinishedRequest(t, "ana updates", ops.CommandCall{Path: "run", Args: ops.Args{"statement": "UPDATE orders SET note = ''", "database": "orders"}})
	messages := ""
	for range 85 {
		messages += n.advanceAndTick(t, minute)
	}
	if messages != "C0ORDERS, thread reply: The index helped." || checks != len(followUpTimes) {
		t.Errorf("checks = %d, messages = %q, want %d and that the index helped", checks, messages, len(followUpTimes))
	}
	if card := bot.ParseCardSupplement(n.supplements[id]).Section.Summary.String(); card != "The index helped." {
		t.Errorf("card = %q, want that the index helped", card)
	}
}

// A release without a request has no card, so its report is a notice. If a migration ran for the release, the migration's card has the report.
func TestStatementsSlowerAfterReleaseAreReportedAsNoticeOrOnMigrationCard(t *testing.T) {
	for _, isMigrated := range []bool{false, true} {
		n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
		n.FollowUp = func(context.Context, approval.Request, alarm.State) (f incidents.FollowUp, ok bool) { return f, false }
		n.FindSlowerStatements = func(_ context.Context, change incidents.DatabaseChange, _ []trend.StatementReading, _ time.Time) (answer.View, bool) {
			return answer.View{Lead: answer.Textf("1 statement is slower since %v", change.Name)}, true
		}
		n.advanceAndTick(t, minute)
		if isMigrated {
			n.addFinishedMigration(t, "ana migrates")
		}
		live := vercel.Deployment{ID: "dpl_old", CreatedAt: n.now.Add(-minute), ReadyAt: n.now.Add(minute), State: vercel.Ready, Commit: vercel.Commit{SHA: "c0ffee1234"}}
		n.Apps = []command.App{{Name: "web", Target: orders, Deployments: &rolledBackApp{builds: []vercel.Deployment{live}, promotedAt: live.ReadyAt}}}
		messages := ""
		for range 70 {
			messages += n.advanceAndTick(t, minute)
		}
		want := "C0ORDERS: orders is slower since a release of web: warning / 1 statement is slower since c0ffee1"
		if isMigrated {
			want = "C0ORDERS, thread reply: orders is slower since this change: warning / 1 statement is slower since #1"
		}
		if messages != want {
			t.Errorf("migrated = %t: messages = %q, want %q", isMigrated, messages, want)
		}
	}
}

// If the next change follows soon, dbbot compares only the time until then, so that each change has its own report.
func TestComparisonOfStatementTimesEndsAtTheNextChange(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	n.FollowUp = func(context.Context, approval.Request, alarm.State) (f incidents.FollowUp, ok bool) { return f, false }
	var compared []string
	n.FindSlowerStatements = func(_ context.Context, change incidents.DatabaseChange, history []trend.StatementReading, _ time.Time) (view answer.View, found bool) {
		until := "now"
		if !change.NextChangeAt.IsZero() {
			until = change.NextChangeAt.Sub(change.EndedAt).String()
		}
		compared = append(compared, fmt.Sprintf("%s until %s", change.Name.Text, until))
		if last := history[len(history)-1].At; last.Before(change.EndedAt.Add(5 * minute)) {
			t.Errorf("%s: last reading at %s, want at least 5 minutes after the change", change.Name.Text, last)
		}
		return view, false
	}
	n.addFinishedMigration(t, "first")
	for range 12 {
		n.advanceAndTick(t, minute)
	}
	n.addFinishedMigration(t, "second")
	for range 40 {
		n.advanceAndTick(t, minute)
	}
	if got := strings.Join(compared, ", "); got != "#1 until 12m0s, #2 until now" {
		t.Errorf("comparisons = %s, want #1 until 12m0s, #2 until now", got)
	}
}
