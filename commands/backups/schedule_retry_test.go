package backups_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/backups"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestFailedBackupAnnouncesExactlyTheRetriesThatFollow(t *testing.T) {
	dbbot := ops.PersonID{User: ops.DbbotUser}
	lost := &ops.Error{Message: "The connection was lost.", Cause: ops.ErrUnavailable}
	for name, tt := range map[string]struct {
		requester          ops.PersonID
		attempt            int
		takeErr, verifyErr error
		wantDelay          time.Duration
	}{
		"lost connection":        {dbbot, 1, lost, nil, 2 * time.Minute},
		"lost while verifying":   {dbbot, 3, nil, lost, 30 * time.Minute},
		"last attempt":           {dbbot, 4, lost, nil, 0},
		"a person's request":     {AnaID, 1, lost, nil, 0},
		"only the same sentence": {dbbot, 1, &ops.Error{Message: lost.Message}, nil, 0},
	} {
		f, tools := backupTakerTools(NightlyBackups())
		f.changeErr, f.verifyErr = tt.takeErr, tt.verifyErr
		change := ParseChange(t, tools, "backup now orders")
		planned, err := change.Plan(t.Context())
		testkit.FailOnError(t, err)

		r := approval.Request{Requester: tt.requester, IdempotencyKey: backups.ScheduledKey("orders", BackupsReadAt, tt.attempt)}
		view, _ := change.Run(t.Context(), r, planned.Plan, func(string, int64, int64) {})
		r.State, r.EndedAt = approval.Failed, BackupsReadAt
		r.Result = &view.Result
		if want := (ops.RequestResult{IsRetried: tt.wantDelay > 0}); view.Result != want {
			t.Errorf("result = %+v, want %+v", view.Result, want)
		}

		attempt, due := backups.FindRetry(r)
		text := view.Short.FormatText()
		switch {
		case tt.wantDelay == 0 && (attempt != 0 || strings.Contains(text, "tries again")):
			t.Errorf("%s: attempt %d follows %q, want none", name, attempt, text)
		case tt.wantDelay == 0:
		case attempt != tt.attempt+1 || due.Sub(r.EndedAt) != tt.wantDelay:
			t.Errorf("%s: attempt %d follows at %s, want the next one after %s", name, attempt, due, tt.wantDelay)
		case !strings.Contains(text, "dbbot tries again in about "+ops.Duration(tt.wantDelay).String()):
			t.Errorf("%s: card = %q, want the next attempt", name, text)
		}
	}
}

func TestBackupThatAPersonCancelledIsNotRetried(t *testing.T) {
	r := approval.Request{Requester: ops.PersonID{User: ops.DbbotUser}, State: approval.Cancelled, Cancellation: &approval.Cancellation{By: AnaID}}
	if attempt, _ := backups.FindRetry(r); attempt != 0 {
		t.Errorf("attempt %d follows, want none", attempt)
	}
}
