package clock

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/audit"
)

// CheckpointPublisher signs the end of the audit record regularly, and publishes the signature in a file and in a channel.
// With these checkpoints, anybody can find out whether the last entries were cut off. The next round checks that first.
type CheckpointPublisher struct {
	Checkpointer     audit.Checkpointer
	RecordAuditEntry func(ctx context.Context, entry audit.Entry) error
	PostView         func(ctx context.Context, view answer.View) error

	running           sync.Mutex // held during a round, because a retry can overlap with the next round
	lastReportedFault string
}

// VerifyAuditAndPublishCheckpoint publishes a checkpoint if there are new entries, so that the channel gets no messages in quiet hours. If
// the message cannot be posted, the checkpoint is still in the file, and the next one covers the same entries.
func (c *CheckpointPublisher) VerifyAuditAndPublishCheckpoint(ctx context.Context) error {
	if !c.running.TryLock() {
		return nil // another round is running
	}
	defer c.running.Unlock()
	checkpoint, isNew, err := c.Checkpointer.VerifyAndStoreCheckpoint(ctx, time.Now())
	if fault, ok := errors.AsType[*audit.ChainFault](err); ok {
		return errors.Join(err, c.postAndRecordTampering(ctx, fault))
	}
	if err != nil || !isNew {
		return err
	}
	err = c.PostView(ctx, checkpointView(checkpoint))
	entry := audit.Entry{Event: audit.Checkpointed, Detail: fmt.Sprintf("of entry %d", checkpoint.Seq)}
	return errors.Join(err, c.RecordAuditEntry(ctx, entry))
}

// checkpointView is only small print, because nobody has to act on it. The notification has the checkpoint too, for
// operators who read the channel through Slack's API.
func checkpointView(checkpoint audit.Checkpoint) answer.View {
	line := answer.PlainText(checkpoint.String())
	purpose := answer.PlainText("Checkpoint of the audit log, for dbbot audit verify --checkpoint FILE. There is nothing to do.")
	return answer.View{Notes: []answer.Text{purpose, line}, Notification: line}
}

// postAndRecordTampering posts once that somebody has changed the audit record, in the channel where everybody who approves can read it.
func (c *CheckpointPublisher) postAndRecordTampering(ctx context.Context, fault *audit.ChainFault) error {
	if c.lastReportedFault == fault.Message {
		return nil
	}
	err := c.PostView(ctx, answer.View{
		Title: "The audit was tampered with", Severity: ops.Critical, Lead: answer.PlainText(fault.Message + "."),
		Parts: []answer.Part{{Section: &answer.Section{
			ID: "what_to_do", Title: "What to do",
			Summary: answer.PlainText("keep dbbot's database and its file of checkpoints as they are, " +
				"and find out who could write to the table"),
			Lines: []answer.Text{answer.PlainText("“dbbot audit verify” says the same. No checkpoint is made until this is settled.")},
		}}},
	})
	if err == nil {
		c.lastReportedFault = fault.Message
	}
	entry := audit.Entry{Event: audit.CheckpointMismatch, Outcome: string(fault.Kind), Detail: fault.Message}
	return errors.Join(err, c.RecordAuditEntry(ctx, entry))
}
