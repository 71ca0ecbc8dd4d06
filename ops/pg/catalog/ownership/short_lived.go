package ownership

import "github.com/dbbot/dbbot/ops/lazyregexp"

// minTurnover is how often all rows of a short-lived table have been replaced.
const minTurnover = 5

// shortLivedName matches the usual names of tables for logins and background jobs.
var shortLivedName = lazyregexp.New(`(?i)(session|token|job|queue|cache)s?$`)

// IsShortLived reports whether the application probably deletes the rows of a table as a routine, so that missing rows
// are no sign of a loss. earlierDeletions is from the statistics. A restart or a suspension may have reset them, so
// the name counts too. Callers only choose by this what they offer first.
func IsShortLived(schema, name string, rows, earlierDeletions int64) bool {
	hasTurnover := earlierDeletions >= minTurnover*max(rows, 1)
	hasUsualName := isNamedLikeQueueSchema(schema) || shortLivedName.MatchString(name)
	return hasTurnover || IsAuthSignInTable(schema, name) || hasUsualName
}
