package ops

import "strings"

// NameUse says where and how a name counts as that of a secret. The uses differ, because hiding too much has different costs:
// a log loses a word, approvers do not see a value, and a query loses a column.
type NameUse int

const (
	InText       NameUse = 1 << iota // in logs and messages: any part of a name before = or :
	InSQL                            // in statements: the end of a name
	InColumnName                     // any part of a column's name in snake_case
	AsColumnWord                     // whole words of a column's name in snake_case
)

// secretNames are all names that look like secrets. A name that is only for columns may be a regular expression.
var secretNames = []struct {
	names string
	uses  NameUse
}{
	{"password passwd passphrase apikey", InText | InSQL | InColumnName},
	{"pwd token api_key access_key", InText | InSQL | AsColumnWord},
	{"secret accesskey", InText | InSQL},

	// In text, the word after these is often the name of a part. Hiding that word would show the value of the part.
	{"credentials credential", InSQL | InColumnName},
	{"private_key", InSQL | AsColumnWord},
	{"privatekey", InSQL},

	// These are secret in URLs, but ordinary in an application's tables.
	{"ticket signature", InText},

	{"secret(s|_|$)", InColumnName}, // but not secretary
	{"pass pin salt otp totp jwt (access|refresh|auth|session)?tokens? key_hash$", AsColumnWord},
	{"(api|access|private|signing|encryption|license|ssh|auth|webhook|master|hashed|service_role)_keys?", AsColumnWord},
	{"(recovery|backup|reset|verification|auth)_codes?", AsColumnWord},
	{"(login|sign_?in|magic|one_time|two_factor|2fa|mfa)_codes? (session|reset|verification)_key", AsColumnWord},
}

// ListSecretNames returns the names for one use, in lower case.
func ListSecretNames(use NameUse) (names []string) {
	for _, group := range secretNames {
		if group.uses&use != 0 {
			names = append(names, strings.Fields(group.names)...)
		}
	}
	return names
}

// SecretNamePattern returns a regular expression that matches each name for one use.
func SecretNamePattern(use NameUse) string {
	return "(?:" + strings.Join(ListSecretNames(use), "|") + ")"
}
