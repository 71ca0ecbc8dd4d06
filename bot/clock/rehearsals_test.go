package clock

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// addPendingMigration returns a request that waits for an approval.
func (s *schedulerFixture) addPendingMigration(t *testing.T) approval.Request {
	t.Helper()
	r := approval.Request{
		IdempotencyKey: "ana", Command: "migrate up", EncodedCall: "migrate up orders", Risk: ops.RiskChange, Target: orders,
		DatabaseIdentity: backupPlan.DatabaseIdentity, Plan: backupPlan.Plan, Requester: ops.PersonID{Team: testTeam, User: "U0ANA"},
		Conversation:      approval.Conversation{Channel: "C0ORDERS"},
		RequiredApprovals: approval.RequiredApprovals{Groups: []string{"keepers"}, Count: 1, Timeout: time.Hour},
	}
	r.Digest = approval.Digest(r.Command, r.DatabaseIdentity, r.Plan)
	q, created, err := s.CreateRequest(t.Context(), func(now time.Time) (approval.Transition, error) { return approval.NewRequest(r, now) })
	if err != nil || !created {
		t.Fatalf("CreateRequest = %t, %v, want a new request", created, err)
	}
	return q
}

// rehearsalTextOnCard returns what the card says about the rehearsal.
func (s *schedulerFixture) rehearsalTextOnCard(r approval.Request) string {
	card, _ := s.FindCard(context.Background(), r.ID)
	rehearsal := bot.ParseCardSupplement(card.Body).Rehearsal
	if rehearsal == nil {
		return "nothing"
	}
	return rehearsal.Section.Summary.String()
}

func TestInterruptedRowRehearsalIsRepeatedButCompletedOneIsNot(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	count, isStopping, duringRehearsal := 0, true, ""
	r := n.addPendingMigration(t)
	n.rehearsals = rehearsalFuncs{
		CanRehearse: func(q approval.Request) bool { return q.Command == "migrate up" },
		Rehearse: func(context.Context, approval.Request) (answer.Section, bool) {
			count++
			duringRehearsal = n.rehearsalTextOnCard(r)
			return answer.Section{Summary: answer.PlainText("3.2 s")}, !isStopping
		},
	}
	rehearseQueued := func() {
		t.Helper()
		for len(n.queuedRehearsals) > 0 {
			if err := n.rehearseAndUpdateCard(t.Context(), <-n.queuedRehearsals); err != nil {
				t.Error(err)
			}
		}
	}
	// The process stops during the rehearsal. Another one repeats it when the lease has expired.
	n.QueueRowRehearsal(r)
	rehearseQueued()
	n.advanceAndTick(t, minute)
	rehearseQueued()
	if count != 1 || duringRehearsal != "dbbot is trying it." || n.rehearsalTextOnCard(r) != duringRehearsal {
		t.Errorf("rehearsals = %d, card = %q, then %q, want 1 that stays in progress", count, duringRehearsal, n.rehearsalTextOnCard(r))
	}
	isStopping = false
	n.advanceAndTick(t, 2*minute)
	rehearseQueued()
	if count != 2 || n.rehearsalTextOnCard(r) != "3.2 s" {
		t.Errorf("rehearsals = %d, card = %q, want 2 and the result", count, n.rehearsalTextOnCard(r))
	}
	n.advanceAndTick(t, 10*minute)
	n.QueueRowRehearsal(r)
	rehearseQueued()
	if count != 2 {
		t.Errorf("rehearsals = %d, want 2: a complete one is not repeated", count)
	}
}

func TestWithdrawnRequestIsNotRehearsed(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	r := n.addPendingMigration(t)
	n.rehearsals = rehearsalFuncs{
		CanRehearse: func(approval.Request) bool { return true },
		Rehearse: func(context.Context, approval.Request) (answer.Section, bool) {
			t.Error("Rehearse was called, want no rehearsal of a withdrawn request")
			return answer.Section{}, true
		},
	}
	n.QueueRowRehearsal(r)
	_, err := n.UpdateRequest(t.Context(), r.ID, func(q approval.Request, now time.Time) (approval.Transition, error) {
		return q.Withdraw(approval.Voter{ID: q.Requester}, now)
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := n.rehearseAndUpdateCard(t.Context(), <-n.queuedRehearsals); err != nil || n.rehearsalTextOnCard(r) != "nothing" {
		t.Errorf("error = %v, card = %q, want nil and nothing", err, n.rehearsalTextOnCard(r))
	}
}

func TestRowRehearsalThatKeepsFailingRaisesAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
		n.addPendingMigration(t)
		n.rehearsals = rehearsalFuncs{
			CanRehearse: func(approval.Request) bool { return true },
			Rehearse:    func(context.Context, approval.Request) (answer.Section, bool) { panic("a fault") },
		}

		for range 15 {
			n.now = n.now.Add(minute)
			_ = n.Tick(t.Context())

			ctx, stop := context.WithCancel(t.Context())
			go n.RunRowRehearsals(ctx)
			synctest.Wait()
			stop()
			synctest.Wait()
		}

		if got := n.takeMessages(); strings.Count(got, "C0: Rehearsing on real rows fails") != 1 {
			t.Errorf("messages = %q, want one alarm about the rehearsals", got)
		}
	})
}
