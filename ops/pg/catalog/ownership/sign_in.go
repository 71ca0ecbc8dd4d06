package ownership

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// These patterns match names in lower case and without underscores.
var (
	oneTimeTokenTable = lazyregexp.New(
		`(verification|reset|refresh|onetime|confirmation|login|session)(token|code)s?$|^(passwordreset|magiclink)s?$`)

	// sessionTable also matches the tables of other things, such as the sessions of a conference.
	sessionTable  = lazyregexp.New(`^(users?|auth|login|admin|django)?(session|verification)s?$`)
	sessionColumn = lazyregexp.New(`token(hash)?$|expir|^useragent$|^secrethash$|^session(id|key|data)$`)
	neutralColumn = lazyregexp.New(`^(id|userid|createdat|updatedat)$`)
)

// IsSignInTable reports whether a table has a usual name and columns for sessions or one-time tokens.
func IsSignInTable(name string, columns []string) bool {
	normalize := func(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }
	if !sessionTable.MatchString(normalize(name)) {
		return oneTimeTokenTable.MatchString(normalize(name))
	}

	isOfSession := func(column string) bool { return sessionColumn.MatchString(normalize(column)) }
	isOfOtherThing := func(column string) bool { return !neutralColumn.MatchString(normalize(column)) }
	return slices.ContainsFunc(columns, isOfSession) || !slices.ContainsFunc(columns, isOfOtherThing)
}
