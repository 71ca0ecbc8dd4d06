package secrets

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// Column is a column of an application's table. Times, booleans and enums are neither text nor numbers.
type Column struct {
	Name     string `json:"name"`
	IsText   bool   `json:"is_text"` // also UUIDs, JSON, bytes and arrays
	IsNumber bool   `json:"is_number"`
}

// ListSecretColumns returns the columns that are named like a secret, and those with which one can sign in. Libraries
// give the latter ordinary names, such as id or value, so the table's name and its other columns decide.
func ListSecretColumns(tableName string, columns []Column) (names []string) {
	table := newSignInTable(tableName, columns)
	for _, c := range columns {
		name := toSnakeCase(c.Name)
		mayBeSecret := c.IsText || (c.IsNumber && numericCodeName.MatchString(name))
		if mayBeSecret && (IsNameOfSecretColumn(tableName, c.Name) || table.holdsSecretIn(name)) {
			names = append(names, c.Name)
		}
	}
	return names
}

// These patterns match the names of tables in snake_case. People can add prefixes, and Django joins the words.
var (
	// copySuffix is what a migration adds to the name of a table that it copies.
	copySuffix = lazyregexp.New(`(_(old|new|tmp|copy|backup|bak|archive|v?\d+))+$`)

	sessionTable = lazyregexp.New(`sessions?$`)
	// otherSessionTable matches sessions that also expire, but with which nobody signs in.
	otherSessionTable = lazyregexp.New(`(checkout|payment|billing|upload|chat|game|exam|quiz|parking)_?sessions?$`)

	challengeTable = lazyregexp.New(`(verification|confirmation|(^|_|password)reset|magic_?link|token)s?` +
		`(_?(request|session|code|challenge)s?)?$`)
	// signInChallengeTable needs no time of expiry, because the application may compute that.
	signInChallengeTable = lazyregexp.New(`^verifications?$|` +
		`(email|phone|sms|password|login|sign_?in|auth)_?(verification|confirmation|reset)`)
)

// These patterns match the names of columns in snake_case.
var (
	// numericCodeName omits pin_code, which is a postal code.
	numericCodeName = lazyregexp.New(`(^|_)otp$|(^|otp_|reset_|verification_|login_|auth_|mfa_|factor_)code$`)

	expiryName = lazyregexp.New(`(^|_)(expir|valid_(until|till|to)$)`)
	// ownTokenName holds what the browser sends. A table without such a column uses its key for that.
	ownTokenName = lazyregexp.New(`^(session_|hashed_)?(token|secret)(_hash|_digest)?$`)
	// sessionContentName includes a session's data, where Django keeps the token during a password reset.
	sessionContentName = lazyregexp.New(`^(sid|key|sess|session_data)$`)
)

// pluginSecrets are columns of single libraries, as table.column in snake_case.
var pluginSecrets = lazyregexp.New(`(^|_)(` +
	`device_codes?\.(device|user)_code|` + // Better Auth: signing in on another device
	`sso_providers?\.(oidc|saml)_config|` + // Better Auth: JSON with a client secret or a private key
	`mfa_authenticator\.data|` + // django-allauth: the seed of one-time codes
	`oauth2_provider_grant\.code` + // Django OAuth Toolkit
	`)$`)

// signInTable is a table that may hold sessions, or challenges such as reset tokens. Its names are in snake_case.
type signInTable struct {
	name    string
	columns []Column
}

func newSignInTable(name string, columns []Column) signInTable {
	return signInTable{
		name: copySuffix.ReplaceAllString(toSnakeCase(name), ""),
		columns: ops.Map(columns, func(c Column) Column {
			c.Name = toSnakeCase(c.Name)
			return c
		}),
	}
}

func (s signInTable) holdsSecretIn(column string) bool {
	isOfPlugin := pluginSecrets.MatchString(s.name + "." + column)
	return isOfPlugin || s.holdsSaltedHashIn(column) || s.holdsSessionIn(column) || s.holdsChallengeIn(column)
}

// holdsSaltedHashIn hides hash beside salt, where Payload keeps a password. Its tables of versions add a prefix.
func (s signInTable) holdsSaltedHashIn(column string) bool {
	prefix, isHash := strings.CutSuffix(column, "hash")
	return isHash && s.hasColumn(prefix+"salt")
}

// holdsSessionIn hides the id in Lucia's table, but not in those of Better Auth and Auth.js, which have a token.
func (s signInTable) holdsSessionIn(column string) bool {
	if !sessionTable.MatchString(s.name) || otherSessionTable.MatchString(s.name) {
		return false
	}

	// The stores of Rails and Laravel have no time of expiry.
	isOfRails := s.hasColumn("session_id") && s.hasColumn("data")
	isOfLaravel := s.hasColumn("payload") && s.hasColumn("last_activity")
	if !s.hasExpiry() && !isOfRails && !isOfLaravel {
		return false
	}

	if column == "id" || column == "session_id" {
		return !s.hasOwnToken()
	}
	return sessionContentName.MatchString(column)
}

// holdsChallengeIn hides the identifier in Better Auth's table, but not in that of Auth.js, where it is an address.
func (s signInTable) holdsChallengeIn(column string) bool {
	isChallenge := challengeTable.MatchString(s.name) && s.hasExpiry()
	if !isChallenge && !signInChallengeTable.MatchString(s.name) {
		return false
	}

	switch column {
	case "identifier":
		return !s.hasOwnToken()
	case "id":
		return s.usesIDAsToken()
	default:
		return contentName.MatchString(column)
	}
}

// tokenTable matches the tables whose rows are tokens. Rows about the verification of a passport also expire.
var tokenTable = lazyregexp.New(`token|reset|magic|email`)

func (s signInTable) usesIDAsToken() bool {
	hasOtherSecret := slices.ContainsFunc(s.columns, func(c Column) bool {
		return contentName.MatchString(c.Name) || (c.IsText && IsNameOfSecretColumn(s.name, c.Name))
	})
	return tokenTable.MatchString(s.name) && s.hasExpiry() && !hasOtherSecret
}

func (s signInTable) hasColumn(name string) bool {
	return slices.ContainsFunc(s.columns, func(c Column) bool { return c.Name == name })
}

func (s signInTable) hasExpiry() bool {
	return slices.ContainsFunc(s.columns, func(c Column) bool { return expiryName.MatchString(c.Name) })
}

func (s signInTable) hasOwnToken() bool {
	return slices.ContainsFunc(s.columns, func(c Column) bool { return ownTokenName.MatchString(c.Name) })
}
