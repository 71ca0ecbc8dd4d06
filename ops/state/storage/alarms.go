package storage

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/status/alarm"

	"github.com/jackc/pgx/v5"
)

// AlarmUpdate is the result of a check of the databases, or of a pressed alarm button.
type AlarmUpdate struct {
	State      alarm.State
	Messages   []Message   // a message with an existing key replaces the text of the existing one
	AuditEntry audit.Entry // without an event if the audit needs no entry
}

func (s *Store) ReadAlarmState(ctx context.Context) (state alarm.State, err error) {
	type row struct {
		Alarms        string
		Now           time.Time
		LastRequestAt *time.Time
	}
	const sql = `SELECT alarms, clock_timestamp(), (SELECT max(coalesce(ended, asked)) FROM dbbot.requests)
		FROM dbbot.board`
	stored, err := queryOne(ctx, s, pgx.RowToStructByPos[row], sql)
	if err == nil {
		err = json.Unmarshal([]byte(stored.Alarms), &state)
	}
	state.ReadAt = stored.Now
	if stored.LastRequestAt != nil {
		state.LastRequestAt = *stored.LastRequestAt
	}
	return state, err
}

// UpdateAlarms calls update with the current alarm state, and stores the new state together with its messages in one
// transaction. So each piece of news is posted once, however many instances check at the same time. update must be pure,
// because UpdateAlarms may call it more than once.
func (s *Store) UpdateAlarms(ctx context.Context, update func(alarm.State, time.Time) AlarmUpdate) error {
	return s.inTransaction(ctx, func(ctx context.Context, t *transaction) error {
		current, err := t.lockAlarmState(ctx)
		if err != nil {
			return err
		}
		return t.commitAlarmUpdate(ctx, current, update(current.State, current.now))
	})
}

// HandleAlarmButton does the same as UpdateAlarms for a pressed button. Each press counts once. If update returns an
// *approval.Refusal, HandleAlarmButton records it in the audit and returns it.
func (s *Store) HandleAlarmButton(
	ctx context.Context, press approval.ButtonPress, update func(alarm.State, time.Time) (AlarmUpdate, error),
) error {
	return s.inTransaction(ctx, func(ctx context.Context, t *transaction) error {
		var batch pgx.Batch
		t.queueButtonPress(&batch, press)
		if err := t.SendBatch(ctx, &batch).Close(); err != nil {
			return err
		}
		current, err := t.lockAlarmState(ctx)
		if err != nil {
			return err
		}
		next, err := update(current.State, current.now)
		if refusal, ok := errors.AsType[*approval.Refusal](err); ok {
			if err := t.commitRefusal(ctx, approval.Request{}, press, refusal); err != nil {
				return err
			}
			return refusal
		}
		if err != nil {
			return err
		}
		return t.commitAlarmUpdate(ctx, current, next)
	})
}

// lockedAlarmState is the locked row with the alarm state. The lock allows one check at a time.
type lockedAlarmState struct {
	alarm.State
	version    int64
	storedJSON string
	now        time.Time
	xid        string
}

func (t *transaction) lockAlarmState(ctx context.Context) (locked lockedAlarmState, err error) {
	var batch pgx.Batch
	queueScan(&batch, "SELECT turn, alarms, pg_current_xact_id()::text FROM dbbot.board FOR UPDATE", &locked.version, &locked.storedJSON, &locked.xid)
	// This is a separate statement, so that the time is read after the wait for the row.
	queueScan(&batch, "SELECT clock_timestamp()", &locked.now)
	if err := t.SendBatch(ctx, &batch).Close(); err != nil {
		return locked, err
	}
	return locked, json.Unmarshal([]byte(locked.storedJSON), &locked.State)
}

// commitAlarmUpdate stores an update. It writes nothing if nothing has changed.
func (t *transaction) commitAlarmUpdate(ctx context.Context, current lockedAlarmState, next AlarmUpdate) error {
	newJSON, err := json.Marshal(next.State)
	if err != nil {
		return err
	}
	isUnchanged := string(newJSON) == current.storedJSON && len(next.Messages) == 0 && next.AuditEntry.Event == ""
	if isUnchanged {
		return nil
	}
	_, err = t.Exec(ctx, "UPDATE dbbot.board SET turn = $1, alarms = $2", current.version+1, string(newJSON))
	if err != nil {
		return err
	}
	for _, m := range next.Messages {
		if err := t.addMessage(ctx, m); err != nil {
			return err
		}
	}
	if next.AuditEntry.Event != "" {
		return t.commitWithEntry(ctx, next.AuditEntry)
	}
	proof := commitProof{current.xid, "SELECT turn > $1 FROM dbbot.board", []any{current.version}}
	return t.commit(ctx, proof, &pgx.Batch{})
}

// FindMessage returns the message with the key, or approval.ErrNotFound.
func (s *Store) FindMessage(ctx context.Context, key string) (Message, error) {
	return queryOne(ctx, s, collectMessage, "SELECT "+messageColumns+" FROM dbbot.messages m WHERE m.key = $1", key)
}

// CountPostponedMessages counts the messages that dbbot has tried to send in vain, and will try again.
func (s *Store) CountPostponedMessages(ctx context.Context) (int, error) {
	return queryOne(ctx, s, pgx.RowTo[int], "SELECT count(*) FROM dbbot.messages WHERE sent < wanted AND NOT lost AND attempts > 0")
}
