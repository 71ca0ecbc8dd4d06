package secrets

import (
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

var (
	wordBoundary = lazyregexp.New(`([a-z0-9])([A-Z])|([A-Z])([A-Z][a-z])`)

	// secretName matches names in snake_case.
	secretName = lazyregexp.New(ops.SecretNamePattern(ops.InColumnName) + `|(^|_)` + ops.SecretNamePattern(ops.AsColumnWord) + `(_|$)`)
	// joinedTokenName matches names without a border before their last word, such as Payload's _verificationtoken.
	joinedTokenName = lazyregexp.New(`token$`)
	// descriptiveName matches columns that only describe a secret: token_type, api_key_id.
	descriptiveName = lazyregexp.New(`_(id|type|name|prefix|scope|status|algorithm|by)$`)
	// contentName matches columns that hold the content of their table, such as api_keys.key.
	contentName = lazyregexp.New(`^(key|value|hash|code|digest)$`)
)

// IsNameOfSecretColumn reports whether a column with text is named like a password, token or key.
func IsNameOfSecretColumn(table, column string) bool {
	column = toSnakeCase(column)
	if contentName.MatchString(column) {
		return secretName.MatchString(toSnakeCase(table))
	}
	if joinedTokenName.MatchString(column) {
		return true
	}
	return secretName.MatchString(column) && !descriptiveName.MatchString(column)
}

func toSnakeCase(name string) string {
	name = wordBoundary.ReplaceAllString(name, "$1${3}_$2$4")
	return strings.ToLower(strings.NewReplacer("-", "_", " ", "_").Replace(name))
}

var (
	// hashName leaves out passwords, which people choose, so that their hashes can be reversed by guessing.
	hashName = lazyregexp.New(`(?i)\b\w*(?:secret|token|key)_?(?:hash|digest)\b`)
	hashCall = lazyregexp.New(`(?i)\b(?:digest|crypt|hmac|md5|sha\d+|\w*hash\w*)\s*\(`)
)

// RenameHashColumns gives a neutral name to the columns that hold the hash of a random secret, so that their values count as no
// secrets. It changes nothing in a statement that may compute the hash from the secret itself.
func RenameHashColumns(sql string) string {
	if hashCall.MatchString(sql) {
		return sql
	}
	return hashName.ReplaceAllString(sql, "checksum")
}
