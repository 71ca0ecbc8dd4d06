package ops

import (
	"strings"
	"unicode"
)

// These words name an environment.
var (
	ProductionWords       = strings.Fields("live prod production")
	OtherEnvironmentWords = strings.Fields("dev development local preview qa sandbox stage staging test testing uat")
)

// IsProduction decides about releases, rights and defaults.
func (t Target) IsProduction() bool {
	return strings.EqualFold(t.Environment, "production") || strings.EqualFold(t.Environment, "prod")
}

// MayBeProduction decides about copies and typed confirmations. It is false only for a name such as "staging-eu".
func (t Target) MayBeProduction() bool {
	isSeparator := func(r rune) bool { return !unicode.IsLetter(r) }
	words := strings.FieldsFunc(strings.ToLower(t.Environment), isSeparator)
	return ContainsAny(words, ProductionWords) || !ContainsAny(words, OtherEnvironmentWords)
}
