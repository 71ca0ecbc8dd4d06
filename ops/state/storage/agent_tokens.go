package storage

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype/zeronull"
)

// maxAgentTokens is the number of valid tokens that one person can have.
const maxAgentTokens = 10

const agentTokenColumns = "id, team, member, created, expires, used"

func readAgentToken(row pgx.CollectableRow) (t ops.AgentToken, err error) {
	err = row.Scan(&t.ID, &t.Owner.Team, &t.Owner.User, &t.CreatedAt, &t.ExpiresAt, (*zeronull.Timestamptz)(&t.UsedAt))
	return t, err
}

// CreateAgentToken stores a new token. The database never gets the secret text, only its hash.
func (s *Store) CreateAgentToken(ctx context.Context, owner ops.Person) (created ops.AgentToken, err error) {
	secret := ops.NewAgentSecret()
	id, hash := ops.ParseAgentSecret(secret)
	err = s.inTransaction(ctx, func(ctx context.Context, t *transaction) error {
		_, err := t.Exec(ctx, "DELETE FROM dbbot.agent_tokens WHERE team = $1 AND member = $2 AND expires < now()", owner.ID.Team, owner.ID.User)
		if err != nil {
			return err
		}
		rows, _ := t.Query(ctx, `INSERT INTO dbbot.agent_tokens (id, hash, team, member, created, expires)
			SELECT $1, $2, $3, $4, now(), now() + $5::interval
			WHERE (SELECT count(*) FROM dbbot.agent_tokens WHERE team = $3 AND member = $4) < $6
			RETURNING `+agentTokenColumns, id, hash, owner.ID.Team, owner.ID.User, ops.AgentTokenTTL, maxAgentTokens) // CollectOneRow has the error
		created, err = pgx.CollectOneRow(rows, readAgentToken)
		if errors.Is(err, pgx.ErrNoRows) {
			return &ops.Error{Message: fmt.Sprintf("You already have %d agent tokens.", maxAgentTokens), Hint: "Revoke one with /db agent list."}
		}
		if err != nil {
			return err
		}
		return t.commitWithEntry(ctx, newAgentTokenEntry(audit.AgentTokenCreated, owner, id))
	})
	created.Secret = secret
	return created, err
}

func newAgentTokenEntry(event string, owner ops.Person, id string) audit.Entry {
	return audit.Entry{Event: event, Team: owner.ID.Team, User: owner.ID.User, Name: owner.Name, Detail: "token " + id}
}

// ListAgentTokens returns the valid tokens of a person, the newest first.
func (s *Store) ListAgentTokens(ctx context.Context, owner ops.PersonID) ([]ops.AgentToken, error) {
	return queryAll(ctx, s, readAgentToken, "SELECT "+agentTokenColumns+` FROM dbbot.agent_tokens
		WHERE team = $1 AND member = $2 AND expires > now() ORDER BY created DESC, id`, owner.Team, owner.User)
}

// ListAllAgentTokens returns the valid tokens of all people, the newest first.
func (s *Store) ListAllAgentTokens(ctx context.Context) ([]ops.AgentToken, error) {
	return queryAll(ctx, s, readAgentToken, "SELECT "+agentTokenColumns+` FROM dbbot.agent_tokens
		WHERE expires > now() ORDER BY created DESC, id`)
}

// RevokeAgentToken is RevokeAnyAgentToken for a person's own token. It returns approval.ErrNotFound if the person has no such token.
func (s *Store) RevokeAgentToken(ctx context.Context, owner ops.Person, id string) error {
	const sql = "SELECT id FROM dbbot.agent_tokens WHERE id = $1 AND team = $2 AND member = $3"
	if _, err := queryOne(ctx, s, pgx.RowTo[string], sql, id, owner.ID.Team, owner.ID.User); err != nil {
		return err
	}
	return s.RevokeAnyAgentToken(ctx, owner, id)
}

// RevokeAnyAgentToken deletes a token, and ends its open requests and series. It returns approval.ErrNotFound if there is no such
// token. It ends the requests first, so that people can repeat it after an error, and again afterwards, for those made in between.
func (s *Store) RevokeAnyAgentToken(ctx context.Context, revoker ops.Person, id string) error {
	if err := s.endRequestsOfToken(ctx, revoker, id); err != nil {
		return err
	}

	err := s.inTransaction(ctx, func(ctx context.Context, t *transaction) error {
		var member string
		if err := t.QueryRow(ctx, "DELETE FROM dbbot.agent_tokens WHERE id = $1 RETURNING member", id).Scan(&member); err != nil {
			return translateNoRows(err)
		}
		entry := newAgentTokenEntry(audit.AgentTokenRevoked, revoker, id)
		if member != revoker.ID.User {
			entry.Detail += " of " + member
		}
		return t.commitWithEntry(ctx, entry)
	})
	if err != nil {
		return err
	}
	return s.endRequestsOfToken(ctx, revoker, id)
}

func (s *Store) endRequestsOfToken(ctx context.Context, revoker ops.Person, tokenID string) error {
	const sql = "SELECT id FROM dbbot.requests WHERE state IN ('pending', 'approved', 'running') AND starts_with(key, $1) ORDER BY id"
	open, err := queryAll(ctx, s, pgx.RowTo[approval.RequestID], sql, approval.AgentKeyStart(tokenID))
	if err != nil {
		return err
	}

	// With the key of the request, the audit entry would count as an action of the revoker's agent.
	revocation := approval.ButtonPress{IdempotencyKey: "revoke/" + tokenID}
	for _, id := range open {
		_, err := s.findAndUpdateRequest(ctx, findByID(id), revocation, func(r approval.Request, now time.Time) (approval.Transition, error) {
			return r.EndWithToken(revoker, now)
		})
		if err != nil && !errors.Is(err, approval.ErrWrongState) {
			return err
		}
	}
	return nil
}

// FindAgentToken returns the valid token with this secret text, or approval.ErrNotFound.
func (s *Store) FindAgentToken(ctx context.Context, secret ops.Secret) (ops.AgentToken, error) {
	id, hash := ops.ParseAgentSecret(secret)
	found, err := queryOne(ctx, s, readAgentToken, "SELECT "+agentTokenColumns+` FROM dbbot.agent_tokens
		WHERE id = $1 AND hash = $2 AND expires > now()`, id, hash)
	if err != nil {
		return ops.AgentToken{}, err
	}
	_, err = s.exec(ctx, `UPDATE dbbot.agent_tokens SET used = now()
		WHERE id = $1 AND (used IS NULL OR used < now() - interval '1 minute')`, id)
	return found, err
}
