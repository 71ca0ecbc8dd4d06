package clock

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// mergeCommands knows "migrate up orders".
type mergeCommands struct{ planErr error }

func (*mergeCommands) BindErrorOfMessage(string, string) (command.BoundCall, error) {
	return command.BoundCall{}, parse.ErrNoErrorInMessage
}

func (m *mergeCommands) ParseLine(string) (command.BoundCall, error) {
	call := ops.CommandCall{Path: "migrate up", Args: ops.Args{"database": "orders"}}
	return command.BoundCall{CommandInfo: command.CommandInfo{Path: call.Path, Risk: ops.RiskChange}, Call: call, Targets: []ops.Target{orders}, Change: &command.BoundChange{
		Plan: func(context.Context) (command.PlannedChange[json.RawMessage], error) {
			return backupPlan, m.planErr
		},
	}}, nil
}

func (m *mergeCommands) Bind(ops.CommandCall) (command.BoundCall, error) { return m.ParseLine("") }

// fullMemberDirectory knows everybody as a member of the workspace.
type fullMemberDirectory struct{ chat.Directory }

func (fullMemberDirectory) FetchPerson(_ context.Context, id ops.PersonID) (ops.Person, error) {
	return ops.Person{ID: id, AccountKind: ops.FullMember}, nil
}

func newMergeFixture(t *testing.T, repository *mergeCommands, mergerEmail string) *schedulerFixture {
	t.Helper()
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	n.Scheduler.Bot = bot.New(bot.Options{
		Commands: repository, Team: func() string { return testTeam }, Log: slog.New(slog.DiscardHandler), Directory: fullMemberDirectory{},
		StateDB: func() (bot.StateDB, error) { return nil, ops.ErrUnavailable },
		FindPersonByEmail: func(_ context.Context, email string) (id ops.PersonID, _ error) {
			if email == "ana@example.com" {
				id = ops.PersonID{Team: testTeam, User: "U0ANA"}
			}
			return id, nil
		},
		Policy: policy.Policy{
			Groups: map[string]policy.Group{"engineers": {Users: []string{"U0ANA"}}, "leads": {Users: []string{"U0LEE"}}},
			Entries: []policy.Entry{{Environments: []string{"production"}, Rules: map[ops.Risk]policy.Rule{
				ops.RiskChange: {Allow: []string{"engineers"}, Approve: &policy.RequiredApprovals{By: []string{"leads"}, Count: 1}},
			}}},
		},
	})
	n.MergedMigrations = MergedMigrations{Databases: []ops.Target{orders}}
	n.merges = mergeFuncs{
		mergerEmail: mergerEmail,
		Read: func(context.Context, ops.Target, migrations.MergeSummary) (migrations.MergedMigrations, error) {
			return migrations.MergedMigrations{
				Target: orders, Due: make([]planner.Migration, 1), Fingerprint: "one",
				Commit: planner.Commit{Subject: "Regions", At: testStart.AddDate(0, 0, -2)},
			}, nil
		},
		FindUnmigratedReleases: func(context.Context, ops.Target) ([]ops.Finding, error) { return nil, nil },
	}
	return n
}

func TestOldCommitIsRequestedForWhoMergedItOrOffered(t *testing.T) {
	for email, isKnown := range map[string]bool{"ana@example.com": true, "somebody@example.com": false, "": false} {
		n := newMergeFixture(t, &mergeCommands{}, email)
		messages := n.advanceAndTick(t, minute)
		isRequested := strings.HasPrefix(n.formatRequests(t), "pending migrate up orders by U0ANA")
		if isRequested != isKnown || strings.Contains(messages, "Merged: ") == isKnown {
			t.Errorf("%q: requests = %q, messages = %q, want a request = %t", email, n.formatRequests(t), messages, isKnown)
		}
	}
}

func TestMergeDuringRestartOfDatabaseIsOfferedByNextCheck(t *testing.T) {
	for _, cause := range []error{ops.ErrUnavailable, context.DeadlineExceeded, context.Canceled} {
		commands := &mergeCommands{planErr: &ops.Error{Message: "orders did not answer.", Cause: cause}}
		n := newMergeFixture(t, commands, "")
		if messages := n.advanceAndTickDespiteErrors(t, minute); strings.Contains(messages, "erged") {
			t.Errorf("%v: messages = %q, want none about the merge", cause, messages)
		}

		commands.planErr = nil
		if messages := n.advanceAndTick(t, minute); !strings.Contains(messages, "Please request it") {
			t.Errorf("%v: messages = %q, want the offer", cause, messages)
		}
	}
}

func TestFilesOfLocalFolderAreRememberedWhenHistoryChanges(t *testing.T) {
	n := newSchedulerFixture(t)
	for _, step := range []struct {
		name     string
		tool     planner.Tool
		version  string
		err      error
		isCalled bool
	}{
		{"tool with checksums", planner.Prisma, "1", nil, false},
		{"unreadable folder", planner.Goose, "1", ops.ErrUnavailable, true},
		{"second attempt", planner.Goose, "1", nil, true},
		{"no change", planner.Goose, "1", nil, false},
		{"new version", planner.Goose, "2", nil, true},
	} {
		isCalled := false
		n.merges.RememberAppliedFiles = func(context.Context, ops.Target) error {
			isCalled = true
			return step.err
		}
		rows := []planner.HistoryRow{{Version: step.version}}
		status := postgres.Status{ReportHeader: postgres.ReportHeader{Target: orders}}
		status.MigrationHistory.Value = planner.History{Tool: step.tool, Rows: rows}
		current := &tick{Scheduler: n.Scheduler, state: n.fakeStateDB}
		current.readings.statuses = []postgres.Status{status}

		err := current.checkMergesUnlessMigrating(t.Context(), orders)
		if err != nil && !errors.Is(err, errSkipped) {
			t.Errorf("%s: error = %v, want none that can become an alarm", step.name, err)
		}
		if isCalled != step.isCalled {
			t.Errorf("%s: called = %t, want %t", step.name, isCalled, step.isCalled)
		}
	}
}

func TestMergeCheckForgetsWhatARequestOrNewSettingsMayHaveChanged(t *testing.T) {
	history := migrations.SeenHistory{AppliedVersions: []uint64{1}}
	last := mergeCheck{Merged: migrations.MergeSummary{Fingerprint: "one", History: history}, NewestStart: testStart}

	for name, tt := range map[string]struct {
		pendingIDs []approval.RequestID
		startedAt  time.Time
		want       migrations.MergeSummary
	}{
		"the same process":    {nil, testStart, last.Merged},
		"an earlier instance": {nil, testStart.Add(-time.Hour), last.Merged},
		"a restart":           {nil, testStart.Add(time.Hour), migrations.MergeSummary{History: history}},
		"a new request":       {[]approval.RequestID{1}, testStart, migrations.MergeSummary{}},
	} {
		if got := last.removeOutdated(tt.pendingIDs, tt.startedAt).Merged; !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, tt.want)
		}
	}
}
