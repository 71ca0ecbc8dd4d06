package storage

import (
	"context"
	"errors"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype/zeronull"
)

const messageColumns = `m.id, m.key, m.request, m.kind, m.recipient, m.thread, m.body, m.wanted, m.sent, m.channel, m.stamp, m.link,
	m.attempts, m.created, m.sent_at, coalesce(clock_timestamp() - m.sent_at, interval '0'), m.turn, m.lost,
	coalesce((SELECT t.token FROM dbbot.tokens t WHERE t.message = m.id), '')`

// readMessage reads messageColumns, and the columns after them into more.
func readMessage(row pgx.Row, more ...any) (m Message, err error) {
	err = row.Scan(append([]any{
		&m.ID, &m.Key, &m.RequestID, &m.Kind, &m.Recipient, &m.Thread, &m.Body, &m.WantedVersion, &m.SentVersion, &m.Channel,
		&m.Timestamp, &m.Link, &m.Attempts, &m.CreatedAt, (*zeronull.Timestamptz)(&m.SentAt), &m.SinceSent, &m.LeaseNumber,
		&m.IsGivenUp, &m.ButtonToken,
	}, more...)...)
	return m, err
}

func collectMessage(row pgx.CollectableRow) (Message, error) { return readMessage(row) }

// queueMessages creates or updates the request's card, and stores the other messages that the transition causes. It
// adds the work of sending them to pendingWork.
func (t *transaction) queueMessages(batch *pgx.Batch, m approval.Transition) {
	scanMessage := t.scanPendingWork(approval.WorkDeliverMessage) // A statement returns no id if dbbot already stored or gave up the message.
	id := m.After.ID
	messages := t.store.options.MessagesFor(m) // bot/announce.go
	isNew := m.Before.ID == 0
	hasChannel := m.After.Conversation.Channel != "" // Otherwise the card is created with the first message about the request.
	if m.OfferKey != "" {
		// The row keeps its key and its lease, so a delivery of the offer cannot overwrite the card. The index messages_card
		// then refuses the new card below.
		batch.Queue(`WITH card AS (UPDATE dbbot.messages
				SET kind = 'card', request = $2, body = NULL, wanted = wanted + 1, due = clock_timestamp()
				WHERE key = $1 AND kind = 'notice' AND NOT lost RETURNING id)
			INSERT INTO dbbot.tokens (token, request, message) SELECT $3, $2, id FROM card RETURNING message`,
			m.OfferKey, id, newButtonToken(id)).QueryRow(scanMessage)
	}
	if isNew && hasChannel {
		card := Message{
			Key: "card " + id.String(), Kind: CardMessage, ButtonToken: newButtonToken(id),
			Recipient: m.After.Conversation.Channel, Thread: m.After.Conversation.Thread,
		}
		messages = append([]Message{card}, messages...)
	}
	if !isNew {
		batch.Queue(`UPDATE dbbot.messages SET wanted = wanted + 1, due = clock_timestamp()
			WHERE request = $1 AND kind = 'card' AND NOT lost RETURNING id`, id).QueryRow(scanMessage)
	}
	for _, message := range messages {
		if message.Kind == CardMessage && message.ButtonToken == "" { // the card of a request without a channel
			message.ButtonToken = newButtonToken(id)
		}
		batch.Queue(`WITH new AS (
				INSERT INTO dbbot.messages (key, request, kind, recipient, thread, body) VALUES ($1, $2, $3, $4, $5, $6)
				ON CONFLICT DO NOTHING RETURNING id),
			button AS (INSERT INTO dbbot.tokens (token, request, message) SELECT $7, $2, id FROM new WHERE $7 <> '')
			SELECT id FROM new`,
			message.Key, id, message.Kind, message.Recipient, message.Thread, message.Body, message.ButtonToken).QueryRow(scanMessage)
	}
	if m.ReplacedRequest != 0 {
		// The new request takes over the old card. If that card is not posted yet, or is being updated, each request keeps its own.
		batch.Queue(`WITH old AS (UPDATE dbbot.messages SET lost = true
				WHERE request = $1 AND kind = 'card' AND stamp <> '' AND leased IS NULL AND NOT lost
				RETURNING channel, stamp, link)
			UPDATE dbbot.messages m SET channel = old.channel, stamp = old.stamp, link = old.link
			FROM old WHERE m.request = $2 AND m.kind = 'card'`, m.ReplacedRequest, id)
	}
}

// LeaseMessage reserves a message for the caller, who then sends it. In the same round trip it reads the message's
// request, which is at least as new as WantedVersion. ok is false if there is nothing to send, or if somebody else is
// sending the message. MayBePosted is true if a post was begun before and nobody knows whether it arrived.
func (s *Store) LeaseMessage(
	ctx context.Context, messageID int64, lease time.Duration,
) (m Message, r approval.Request, ok bool, err error) {
	err = s.retry(ctx, func(ctx context.Context, s *Store) error {
		var batch pgx.Batch
		batch.Queue(`WITH m AS (UPDATE dbbot.messages
			SET leased = clock_timestamp() + $2::interval, turn = turn + 1, posts = posts + CASE stamp WHEN '' THEN 1 ELSE 0 END
			WHERE id = $1 AND sent < wanted AND NOT lost AND (leased IS NULL OR leased < clock_timestamp()) RETURNING *)
		SELECT `+messageColumns+`, m.stamp = '' AND m.posts > 1 FROM m`, messageID, lease).QueryRow(func(row pgx.Row) (err error) {
			var mayBePosted bool
			m, err = readMessage(row, &mayBePosted)
			m.MayBePosted = mayBePosted
			ok = err == nil
			return ignoreNoRows(err)
		})
		// This is a separate statement, so that it sees what others committed while the first one waited for the row.
		const requestSQL = selectRequestSQL + " WHERE r.id = (SELECT request FROM dbbot.messages WHERE id = $1)"
		batch.Queue(requestSQL, messageID).QueryRow(func(row pgx.Row) (err error) {
			r, err = readRequest(row)
			return ignoreNoRows(err)
		})
		return s.poolFor(ctx).SendBatch(ctx, &batch).Close()
	})
	if err != nil || !ok {
		return Message{}, approval.Request{}, false, err
	}
	return m, r, true, nil
}

// RecordDelivery records where a message was posted (the caller sets Channel, Timestamp and Link) and which version it
// shows. The message's buttons work only there. hasNewer is true if the message must be updated again: a newer version
// is wanted, or another lease has begun since, and nobody knows whose text the message shows now.
func (s *Store) RecordDelivery(ctx context.Context, m Message, shownVersion int64) (hasNewer bool, err error) {
	return queryOne(ctx, s, pgx.RowTo[bool], `UPDATE dbbot.messages SET
			channel = $3, stamp = $4, link = CASE $5 WHEN '' THEN link ELSE $5 END,
			posts = 0, attempts = 0, trouble = '', sent_at = clock_timestamp(),
			sent = greatest(sent, $6), wanted = CASE turn WHEN $2 THEN wanted ELSE wanted + 1 END, due = clock_timestamp(),
			leased = CASE turn WHEN $2 THEN NULL ELSE leased END
		WHERE id = $1 RETURNING sent < wanted`, m.ID, m.LeaseNumber, m.Channel, m.Timestamp, m.Link, shownVersion)
}

// PostponeMessage returns the lease of a message that was not sent. With a reason this counts as a failed attempt,
// without one as a pause. The caller sets m.MayBePosted if the post may have arrived anyway.
func (s *Store) PostponeMessage(ctx context.Context, m Message, reason string) error {
	_, err := s.exec(ctx, `UPDATE dbbot.messages SET leased = NULL, attempts = attempts + CASE $4 WHEN '' THEN 0 ELSE 1 END,
		posts = CASE WHEN $3 THEN 1 ELSE 0 END, trouble = $4,
		due = clock_timestamp() + least(interval '5 minutes', interval '1 second' * 2 ^ least(attempts, 9)) WHERE id = $1 AND turn = $2`,
		m.ID, m.LeaseNumber, m.MayBePosted, printableReason(reason))
	return err
}

// IsDeliveryStalled reports whether a message has failed and waited for minDelay, and no other one has been sent since
// it began to wait. For a message that was sent before, that is taken to be the time when it was last sent.
func (s *Store) IsDeliveryStalled(ctx context.Context, minDelay time.Duration) (bool, error) {
	return queryOne(ctx, s, pgx.RowTo[bool], `SELECT EXISTS (
		SELECT FROM dbbot.messages m, greatest(m.created, m.sent_at) AS waits_since
		WHERE m.sent < m.wanted AND NOT m.lost AND m.attempts > 0
			AND waits_since <= clock_timestamp() - $1::interval
			AND waits_since >= (SELECT coalesce(max(sent_at), '-infinity') FROM dbbot.messages))`, minDelay)
}

func printableReason(reason string) string { return ops.Printable(ops.Redact(reason), 400) }

// RedirectMessage sends a message to another channel or person, as if it had never been sent before.
func (s *Store) RedirectMessage(ctx context.Context, m Message, recipient string) error {
	_, err := s.exec(ctx, `UPDATE dbbot.messages SET recipient = $3, thread = '', channel = '', stamp = '', link = '',
		sent = 0, posts = 0, attempts = 0, leased = NULL, due = clock_timestamp()
		WHERE id = $1 AND turn = $2`, m.ID, m.LeaseNumber, recipient)
	return err
}

// GiveUpMessage marks a message as undeliverable for good, and records that in the audit.
func (s *Store) GiveUpMessage(ctx context.Context, m Message, reason string) error {
	reason = printableReason(reason)
	const giveUpSQL = "UPDATE dbbot.messages SET lost = true, leased = NULL, trouble = $3 WHERE id = $1 AND turn = $2 AND NOT lost"
	return s.inTransaction(ctx, func(ctx context.Context, t *transaction) error {
		tag, err := t.Exec(ctx, giveUpSQL, m.ID, m.LeaseNumber, reason)
		if err != nil || tag.RowsAffected() == 0 {
			return err
		}
		r, err := readRequest(t.QueryRow(ctx, selectRequestSQL+" WHERE r.id = $1", m.RequestID))
		if ignoreNoRows(err) != nil {
			return err
		}
		e := newRequestEntry(r, approval.ButtonPress{})
		e.Event, e.Channel, e.IdempotencyKey = audit.MessageUndeliverable, m.Recipient, m.Key
		e.Detail = string(m.Kind) + ": " + reason
		return t.commitWithEntry(ctx, e)
	})
}

// FindCard returns the message with the request's card, or approval.ErrNotFound.
func (s *Store) FindCard(ctx context.Context, id approval.RequestID) (Message, error) {
	return queryOne(ctx, s, collectMessage, "SELECT "+messageColumns+" FROM dbbot.messages m WHERE m.request = $1 AND m.kind = 'card'", id)
}

// FindLastNoticeKey returns the key of the newest notice whose key has the prefix, or "" if there is none.
func (s *Store) FindLastNoticeKey(ctx context.Context, prefix string) (key string, err error) {
	const sql = "SELECT key FROM dbbot.messages WHERE kind = 'notice' AND starts_with(key, $1) ORDER BY id DESC LIMIT 1"
	return ignoreNotFound(queryOne(ctx, s, pgx.RowTo[string], sql, prefix))
}

// ReadCardLinks returns the links to the cards of the requests. Requests without a posted card are missing in the map.
func (s *Store) ReadCardLinks(ctx context.Context, ids []approval.RequestID) (map[approval.RequestID]string, error) {
	const sql = "SELECT request, link FROM dbbot.messages WHERE request = ANY ($1) AND kind = 'card' AND link <> ''"
	return queryMap[approval.RequestID, string](ctx, s, sql, ids)
}

func ignoreNoRows(err error) error {
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	}
	return err
}

// RedrawPendingCards marks the cards of all pending requests as overdue, so that the next search for orphaned work updates
// them. It sends no notification, which would reach only the instances that have started earlier.
func (s *Store) RedrawPendingCards(ctx context.Context) error {
	_, err := s.exec(ctx, `UPDATE dbbot.messages SET wanted = wanted + 1, due = clock_timestamp() - interval '`+sendTimeout+`'
		WHERE kind = 'card' AND NOT lost AND request IN (SELECT id FROM dbbot.requests WHERE state = 'pending')`)
	return err
}
