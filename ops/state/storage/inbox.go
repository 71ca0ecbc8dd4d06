package storage

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"

	"github.com/jackc/pgx/v5"
)

// maxCommandLength limits the stored text of a command, in characters. Slack accepts up to four thousand.
const maxCommandLength = 4000

// maxKeyBytes limits keys and ids from outside, so that they fit their columns even if every character is escaped.
// Slack's have a few dozen bytes.
const maxKeyBytes = 96

// normalizeKey makes a key or id from outside storable, because PostgreSQL accepts neither a zero byte nor invalid
// characters in a text. It replaces a longer key by its hash, so that two long keys with the same beginning stay
// different.
func normalizeKey(s string) string {
	if len(s) > maxKeyBytes {
		return fmt.Sprintf("%x", sha256.Sum256([]byte(s)))
	}
	return ops.Printable(s, maxKeyBytes)
}

// AddInvocation stores a command before dbbot parses it. It returns approval.ErrDuplicate if the command was stored
// before. It sets ReceivedAt to the database's time, and WorkerID to this process.
func (s *Store) AddInvocation(ctx context.Context, in Invocation) error {
	return s.inTransaction(ctx, func(ctx context.Context, t *transaction) error {
		key := invocationKey(in.IdempotencyKey)
		var xid string
		var receivedAt time.Time
		err := t.QueryRow(ctx, `INSERT INTO dbbot.inbox (key, kind, team, member, words, channel, thread, worker)
			VALUES ($1, 'command', $2, $3, $4, $5, $6, $7)
			ON CONFLICT DO NOTHING RETURNING pg_current_xact_id()::text, received`,
			key, normalizeKey(in.Who.Team), normalizeKey(in.Who.User), ops.Printable(ops.Redact(in.Text), maxCommandLength),
			normalizeKey(in.Channel), normalizeKey(in.Thread), t.store.options.WorkerID()).Scan(&xid, &receivedAt)
		if errors.Is(err, pgx.ErrNoRows) {
			return approval.ErrDuplicate
		}
		if err != nil {
			return err
		}
		proof := commitProof{xid, "SELECT EXISTS (SELECT FROM dbbot.inbox WHERE key = $1 AND received = $2)", []any{key, receivedAt}}
		return t.commit(ctx, proof, new(pgx.Batch))
	})
}

// SettleInvocation stores the outcome of a command, once. It returns approval.ErrDuplicate if the command has an
// outcome already, and approval.ErrNotFound if there is no such command.
func (s *Store) SettleInvocation(ctx context.Context, key, outcome string) error {
	rows, err := s.exec(ctx, settleInvocationSQL, invocationKey(key), ops.Printable(outcome, 400))
	if err != nil || rows == 1 {
		return err
	}
	if _, err := s.FindInvocation(ctx, key); err != nil {
		return err
	}
	return approval.ErrDuplicate
}

// SettleOrphanedInvocation settles a command that nobody answered, and sends notice to the person who typed it. It adds entry to
// the audit. If several instances try this, one succeeds; the others get approval.ErrDuplicate.
func (s *Store) SettleOrphanedInvocation(ctx context.Context, key string, notice Message, entry audit.Entry) error {
	return s.inTransaction(ctx, func(ctx context.Context, t *transaction) error {
		tag, err := t.Exec(ctx, settleInvocationSQL, invocationKey(key), entry.Event)
		if err != nil {
			return err
		}
		if tag.RowsAffected() == 0 {
			return approval.ErrDuplicate
		}
		if err := t.addMessage(ctx, notice); err != nil {
			return err
		}
		return t.commitWithEntry(ctx, entry)
	})
}

// FindInvocation returns the stored command, or approval.ErrNotFound.
func (s *Store) FindInvocation(ctx context.Context, key string) (Invocation, error) {
	read := func(row pgx.CollectableRow) (in Invocation, err error) {
		err = row.Scan(&in.IdempotencyKey, &in.Who.Team, &in.Who.User, &in.Text, &in.Channel, &in.Thread,
			&in.ReceivedAt, &in.WorkerID, &in.Outcome)
		return in, err
	}
	const sql = "SELECT substr(key, 9), team, member, words, channel, thread, received, worker, outcome FROM dbbot.inbox WHERE key = $1"
	return queryOne(ctx, s, read, sql, invocationKey(key))
}

const settleInvocationSQL = "UPDATE dbbot.inbox SET settled = clock_timestamp(), outcome = $2 WHERE key = $1 AND settled IS NULL"

func invocationKey(key string) string { return "command " + normalizeKey(key) }

const (
	// dbbot redraws at most maxRefreshedHomes home tabs after a change: those that people opened last, within homeTTL.
	maxRefreshedHomes = 200
	homeTTL           = "7 days"
)

// ListHomeTabs returns the home tabs to keep up to date. The tab that was opened last comes first.
func (s *Store) ListHomeTabs(ctx context.Context) ([]HomeTab, error) {
	read := func(row pgx.CollectableRow) (h HomeTab, err error) {
		err = row.Scan(&h.Who.Team, &h.Who.User, &h.Digest)
		return h, err
	}
	const sql = "SELECT team, member, digest FROM dbbot.homes WHERE opened > now() - $1::text::interval ORDER BY opened DESC LIMIT $2"
	return queryAll(ctx, s, read, sql, homeTTL, maxRefreshedHomes)
}

// RecordHomeOpened records that somebody opened their home tab. It clears the stored digest, so that the tab is drawn
// now.
func (s *Store) RecordHomeOpened(ctx context.Context, person ops.PersonID) error {
	_, err := s.exec(ctx, `INSERT INTO dbbot.homes (team, member, opened) VALUES ($1, $2, clock_timestamp())
		ON CONFLICT (team, member) DO UPDATE SET opened = excluded.opened, digest = ''`, person.Team, person.User)
	return err
}

func (s *Store) RecordHomeShown(ctx context.Context, person ops.PersonID, digest string) error {
	_, err := s.exec(ctx, "UPDATE dbbot.homes SET digest = $3 WHERE team = $1 AND member = $2", person.Team, person.User, digest)
	return err
}

// EnsureHomeButtonTokens returns the button tokens of somebody's home tab, one for each request, and creates missing ones. A
// token works only there and only for this person, and stays the same.
func (s *Store) EnsureHomeButtonTokens(
	ctx context.Context, person ops.PersonID, requests []approval.RequestID,
) (map[approval.RequestID]string, error) {
	newTokens := ops.Map(requests, newButtonToken)
	_, err := s.exec(ctx, `INSERT INTO dbbot.tokens (token, request, team, member)
		SELECT u.token, u.request, $3, $4 FROM unnest($1::text[], $2::bigint[]) u(token, request) JOIN dbbot.requests r ON r.id = u.request
		ON CONFLICT DO NOTHING`, newTokens, requests, person.Team, person.User)
	if err != nil {
		return nil, err
	}
	const sql = "SELECT request, token FROM dbbot.tokens WHERE request = ANY ($1) AND team = $2 AND member = $3 AND message IS NULL"
	return queryMap[approval.RequestID, string](ctx, s, sql, requests, person.Team, person.User)
}
