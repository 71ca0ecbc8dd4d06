package clock

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/audit"
)

// CheckpointThreadText is the first message of the thread with the checkpoints.
const CheckpointThreadText = "This thread collects the checkpoints of the audit log. There is nothing to do."

// CheckpointPublisher signs the end of the audit record regularly, and publishes the signature in a file and in a channel.
// With these checkpoints, anybody can find out whether the last entries were cut off. The next round checks that first.
type CheckpointPublisher struct {
	Checkpointer audit.Checkpointer
	StateDB      StateDB
	Messenger    chat.Messenger
	Channel      string // empty if nothing is posted
	UsesThread   bool   // people read the channel, so all checkpoints go into one thread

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

	entry := audit.Entry{Event: audit.Checkpointed, Detail: fmt.Sprintf("of entry %d", checkpoint.Seq), Channel: c.Channel}
	if c.UsesThread {
		entry.Message, err = c.postInThread(ctx, checkpointView(checkpoint))
	} else {
		_, err = c.postView(ctx, "", checkpointView(checkpoint))
	}
	return errors.Join(err, c.StateDB.RecordAuditEntry(ctx, entry))
}

// postInThread continues the thread that the audit entry of the last checkpoint names, or begins one. It returns the thread
// even with an error.
func (c *CheckpointPublisher) postInThread(ctx context.Context, view answer.View) (thread string, _ error) {
	last, err := c.StateDB.ListAuditEntries(ctx, audit.Filter{Events: []string{audit.Checkpointed}, Limit: 1})
	if err != nil {
		return "", err
	}
	if len(last) > 0 && last[0].Channel == c.Channel && last[0].Message != "" {
		thread = last[0].Message
		if _, err := c.postView(ctx, thread, view); !errors.Is(err, chat.ErrDestinationGone) {
			return thread, err
		}
	}

	purpose := answer.PlainText(CheckpointThreadText)
	newThread, err := c.postView(ctx, "", answer.View{Notes: []answer.Text{purpose}, Notification: purpose})
	if err != nil {
		return thread, err
	}
	_, err = c.postView(ctx, newThread, view)
	return newThread, err
}

func (c *CheckpointPublisher) postView(ctx context.Context, thread string, view answer.View) (timestamp string, _ error) {
	if c.Channel == "" {
		return "", nil
	}

	to := chat.Destination{Channel: c.Channel, Thread: thread}
	location, err := c.Messenger.PostMessage(ctx, to, ops.NewReference(), chat.Post{View: view})
	if location.HasLostThread {
		return "", chat.ErrDestinationGone
	}
	return location.Timestamp, err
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
	_, err := c.postView(ctx, "", answer.View{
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
	return errors.Join(err, c.StateDB.RecordAuditEntry(ctx, entry))
}
