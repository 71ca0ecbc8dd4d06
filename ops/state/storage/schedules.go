package storage

import (
	"context"
	"errors"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"

	"github.com/jackc/pgx/v5"
)

// ScheduleSlot is one time at which scheduled work was due.
type ScheduleSlot struct {
	Key string // the scheduled work, for example "backup orders"
	Due time.Time
}

// scheduleOverlap is subtracted from the time of a changed schedule. While two instances have different configuration
// files, each one sees a changed schedule every minute. Without the overlap, due work could be lost between these
// changes.
const scheduleOverlap = "2 minutes"

// RegisterSchedule returns the time until which all due work of a schedule is handled, and the current time. The history
// of a new or changed schedule begins now.
func (s *Store) RegisterSchedule(ctx context.Context, key, expression string) (handledUntil, now time.Time, err error) {
	type row struct {
		HandledUntil, Now time.Time
		IsUnchanged       bool
	}
	readRow := func() (row, error) {
		return queryOne(ctx, s, pgx.RowToStructByPos[row],
			"SELECT greatest(since, last), clock_timestamp(), expression = $2 FROM dbbot.schedules WHERE key = $1", key, expression)
	}
	found, err := readRow()
	isNew := errors.Is(err, approval.ErrNotFound)
	isChanged := err == nil && !found.IsUnchanged
	if isNew || isChanged {
		_, err = s.exec(ctx, `INSERT INTO dbbot.schedules (key, expression, since) VALUES ($1, $2, clock_timestamp()) ON CONFLICT (key)
			DO UPDATE SET expression = excluded.expression, since = excluded.since - interval '`+scheduleOverlap+`'
			WHERE schedules.expression <> excluded.expression`, key, expression)
		if err == nil {
			found, err = readRow()
		}
	}
	return found.HandledUntil, found.Now, err
}

var errSlotHandled = errors.New("this is already handled")

const markSlotHandledSQL = "UPDATE dbbot.schedules SET last = $2 WHERE key = $1 AND coalesce(last < $2, true)"

// markSlotHandled marks a slot as handled, or returns errSlotHandled if that was done before.
func (t *transaction) markSlotHandled(ctx context.Context, slot ScheduleSlot) error {
	tag, err := t.Exec(ctx, markSlotHandledSQL, slot.Key, slot.Due)
	if err == nil && tag.RowsAffected() == 0 {
		return errSlotHandled
	}
	return err
}

func (s *Store) MarkSlotHandled(ctx context.Context, slot ScheduleSlot) error {
	_, err := s.exec(ctx, markSlotHandledSQL, slot.Key, slot.Due)
	return err
}

// CreateRequestUnlessSlotHandled does the same as CreateRequest for scheduled work, and marks the slot as handled in the same
// transaction. If another instance has handled the slot, it returns created = false and an empty request.
func (s *Store) CreateRequestUnlessSlotHandled(
	ctx context.Context, slot ScheduleSlot, newRequest func(now time.Time) (approval.Transition, error),
) (r approval.Request, created bool, err error) {
	markHandled := func(ctx context.Context, t *transaction) error { return t.markSlotHandled(ctx, slot) }
	r, created, err = s.createRequestAfter(ctx, markHandled, newRequest)
	if errors.Is(err, errSlotHandled) {
		return approval.Request{}, false, nil
	}
	return r, created, err
}

// AddMessageUnlessSlotHandled stores a message about a slot and an audit entry, and marks the slot as handled. If the slot was
// handled before, it does nothing.
func (s *Store) AddMessageUnlessSlotHandled(ctx context.Context, slot ScheduleSlot, m Message, entry audit.Entry) error {
	err := s.inTransaction(ctx, func(ctx context.Context, t *transaction) error {
		if err := t.markSlotHandled(ctx, slot); err != nil {
			return err
		}
		if err := t.addMessage(ctx, m); err != nil {
			return err
		}
		return t.commitWithEntry(ctx, entry)
	})
	if errors.Is(err, errSlotHandled) {
		return nil
	}
	return err
}

// AddMessage stores a message and an audit entry. It updates a message with the same key.
func (s *Store) AddMessage(ctx context.Context, m Message, entry audit.Entry) error {
	return s.inTransaction(ctx, func(ctx context.Context, t *transaction) error {
		if err := t.addMessage(ctx, m); err != nil {
			return err
		}
		return t.commitWithEntry(ctx, entry)
	})
}

// addMessage stores a message that no transition causes, and adds the work of sending it. A message with the same key
// is updated. If dbbot had given up that message, dbbot tries again to send it to the given recipient, because somebody
// may have invited dbbot to the channel since. A notice that has become a card stays as it is.
func (t *transaction) addMessage(ctx context.Context, m Message) error {
	return t.scanPendingWork(approval.WorkDeliverMessage)(t.QueryRow(ctx, `INSERT INTO dbbot.messages AS m
			(key, request, kind, recipient, thread, body) VALUES ($1, $6, $2, $3, $4, $5)
		ON CONFLICT (key) DO UPDATE SET body = excluded.body, wanted = m.wanted + 1, due = clock_timestamp(), lost = false,
			recipient = CASE WHEN m.lost THEN excluded.recipient ELSE m.recipient END, attempts = CASE WHEN m.lost THEN 0 ELSE m.attempts END,
			created = CASE WHEN m.lost THEN clock_timestamp() ELSE m.created END
		WHERE m.kind <> 'card' OR excluded.kind = 'card'
		RETURNING id`, m.Key, m.Kind, m.Recipient, m.Thread, m.Body, m.RequestID))
}
