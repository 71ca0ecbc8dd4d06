package bot

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/losses"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

func TestOnlyApproversCanCloseALossAsIntended(t *testing.T) {
	n := newBackupFixture(t)
	n.state.Store = &tasktest.MemoryStore{}
	n.AcceptIntended = losses.Tools{Records: n.state}.Accept
	wiped := losses.Record{Contents: loss.Contents{Wipe: &loss.Wipe{}}}
	testkit.FailOnError(t, losses.Records.Write(t.Context(), n.state, "orders", wiped))

	n.state.alarms = alarm.State{}.Evaluate(alarm.CheckResult{
		Observations: []problem.Problem{
			{Database: "orders", Kind: problem.DataWiped, Summary: "The migration history has vanished"},
			{Database: "orders", Kind: problem.SessionsBlocked, Summary: "1 session is blocked"},
		},
		IsWatched: func(string, problem.Kind) bool { return true }, ChannelOf: n.ChannelOf, NewToken: NewAlarmToken,
	}, time.Now()).State
	token := n.state.alarms.Open[0].ButtonToken
	origin := chat.Location{Team: testTeam, Channel: "C0ORDERS", MessageTimestamp: "18.1", IsEphemeral: true}

	for _, step := range []struct {
		user, reply string
		openCount   int
	}{
		{"U0ANA", "Only leads can say that this was intended.", 2},
		{"U0GUS", "fault: ", 2},
		{"U0LEE", "dbbot no longer reports this.", 1},
		{"U0MIA", "It is resolved.", 1},
	} {
		reply := n.pressButtonAt(step.user, incidents.Intended, token, origin)
		open := n.state.alarms.OpenAlarms("orders")
		if !strings.Contains(reply, step.reply) || len(open) != step.openCount {
			t.Errorf("got %q and %d alarms, want %+v", reply, len(open), step)
		}

		record, err := losses.Records.Read(t.Context(), n.state, "orders")
		if err != nil || record.Value.Contents.IsWiped(false) != (step.openCount == 2) {
			t.Errorf("%s: record = %+v, %v, want it to agree with the alarm", step.user, record, err)
		}
	}
}

func TestAnswerToABackupAlarmReleasesNoBackupThatNeedsTwoApprovals(t *testing.T) {
	for _, tt := range []struct {
		button, reply string
		approvals     int
		storeErr      error
		want          loss.Answer
	}{
		{incidents.IntendedThisTime, "no longer reports", 1, nil, loss.Answer{MayRelease: true}},
		{incidents.ShrinksRegularly, "no longer reports", 2, nil, loss.Answer{IsRegular: true}},
		{incidents.IntendedThisTime, "the alarm will return", 2, errors.New("full"), loss.Answer{}},
		{incidents.Intended, "no longer reports", 2, nil, loss.Answer{}},
	} {
		var got loss.Answer
		var gotKind problem.Kind
		n := newChangeFixture(t, func(o *Options) {
			rules := maps.Clone(changePolicy.Entries[0].Rules)
			required := &policy.RequiredApprovals{By: []string{"leads"}, Count: tt.approvals}
			rules[ops.RiskDestroy] = policy.Rule{Allow: []string{"leads"}, Approve: required}
			o.Policy.Entries = []policy.Entry{{Environments: []string{"production"}, Rules: rules}}
			o.Databases, o.AlertGroups = []ops.Target{orders}, func(string) []string { return nil }
			o.AcceptIntended = func(_ context.Context, p problem.Problem, answer loss.Answer) error {
				got = answer
				gotKind = p.Kind
				return tt.storeErr
			}
		})

		n.state.alarms = alarm.State{}.Evaluate(alarm.CheckResult{
			Observations: []problem.Problem{
				{
					Database: "orders", Kind: problem.BackupUnusual, Summary: "Newer backups lack public.events",
					NewestBackup: "orders-2", LostTables: []string{"public.events"},
				},
				{Database: "orders", Kind: problem.BackupKeyLost, Summary: "dbbot no longer has the key"},
			},
			IsWatched: func(string, problem.Kind) bool { return true }, ChannelOf: n.ChannelOf, NewToken: NewAlarmToken,
		}, time.Now()).State
		origin := chat.Location{Team: testTeam, Channel: "C0ORDERS", MessageTimestamp: "18.1", IsEphemeral: true}
		reply := n.pressButtonAt("U0LEE", tt.button, n.state.alarms.Open[0].ButtonToken, origin)

		if (gotKind == problem.BackupKeyLost) != (tt.button == incidents.Intended) {
			t.Errorf("%s has answered the alarm %s", tt.button, gotKind)
		}
		tt.want.By = "U0LEE"
		if !reflect.DeepEqual(got, tt.want) || !strings.Contains(reply, tt.reply) {
			t.Errorf("got %+v and %q, want %+v and %q", got, reply, tt.want, tt.reply)
		}
	}
}
