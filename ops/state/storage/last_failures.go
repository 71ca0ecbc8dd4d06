package storage

import (
	"context"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// lastFailuresSQL also counts dbbot's own requests that were stopped or never ran, unless a person wanted that.
const lastFailuresSQL = selectRequestSQL + ` WHERE r.state <> 'succeeded' AND r.id IN (
	SELECT (SELECT max(e.id) FROM dbbot.requests e WHERE e.database = d.name AND e.command = c.path AND (
		e.state IN ('succeeded', 'failed', 'interrupted')
		OR e.state IN ('cancelled', 'invalidated') AND e.requester_user = $3 AND coalesce(e.cancel_user, '') = ''))
	FROM unnest($1::text[]) d (name), unnest($2::text[]) c (path)
	UNION ALL
	SELECT newest.id FROM unnest($1::text[]) d (name), unnest($2::text[]) c (path), LATERAL (
		SELECT e.id, e.state FROM dbbot.requests e
		WHERE e.database = d.name AND e.command = c.path AND e.state NOT IN ('withdrawn', 'expired', 'invalidated')
		ORDER BY e.id DESC LIMIT 1) newest
	WHERE newest.state = 'rejected')
ORDER BY r.id DESC`

// ListLastFailures returns the last run of each command on each database, if it did not succeed. The newest comes first.
// It also returns a rejected request that nobody has made again.
func (s *Store) ListLastFailures(ctx context.Context, databases, commands []string) ([]approval.Request, error) {
	return queryAll(ctx, s, collectRequest, lastFailuresSQL, databases, commands, ops.DbbotUser)
}
