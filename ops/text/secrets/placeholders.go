package secrets

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

const secretNouns = `(?:key|apikey|password|secret|token)`

var (
	// publicKeyPart matches the parts of a key that are the same for everybody: the header of a JSON Web Token, and the key
	// ID in Amazon's documentation, up to its last word.
	publicKeyPart = lazyregexp.New(`eyJhbGci[\w-]*\.|AKIAIOSFODNN7`)

	// valuePart includes the special characters that people put into passwords.
	valuePart = lazyregexp.New(`[\pL\pN!#%&*+?@^~]+|\$[^{]`)
	// ordinaryPart is too short and too simple for a part of a random value, and is no year.
	ordinaryPart = lazyregexp.New(`^(?:[A-Za-z][a-z]{0,13}|[A-Z]{1,14}|\d{1,3}|0?1234(?:5|56|5678|56789|567890)?|[xX]+|0+)$`)

	// templateVariable matches a name that another program should have replaced, such as <KEY>, ${KEY}, {{ key }}, [KEY] or
	// __KEY__. It also matches the beginning of a key, with an ellipsis.
	templateVariable = lazyregexp.New(`^["']?(?:(?:<|\$?\{+|\[|__)[\w .-]+(?:>|\}|\]|__)|[\w-]*(?:\.\.\.|…))\W*$`)

	// placeholderWords matches words that ask for a real value, or say that this is none. One blank separates them.
	placeholderWords = lazyregexp.New(`(?i)` + strings.Join([]string{
		`\b(?:placeholder|redacted|(?:change|replace) ?(?:me|it|this|with)|x{3,}|0{8,})\b`,
		`\b(?:your|dummy|fake|example|sample|put|insert|paste|enter)\b.* ` + secretNouns + `\b`,
		`\b` + secretNouns + ` (?:goes )?here$`,
		`^(?:todo|tbd|fixme|dummy|example|` + secretNouns + `)$`,
		`^(?:set (?:in|me|later)|not (?:a real|set|needed))\b`,
	}, "|"))
)

// IsPlaceholder reports whether a value only stands for a secret, such as YOUR_API_KEY or sk_live_xxxx. It must say so, and must
// have no part that looks random or chosen. In doubt, the value is a secret.
func IsPlaceholder(value string) bool {
	value = publicKeyPart.ReplaceAllString(value, "")
	parts := valuePart.FindAllString(value, -1)
	if slices.ContainsFunc(parts, func(part string) bool { return !ordinaryPart.MatchString(part) }) {
		return false
	}

	return templateVariable.MatchString(value) || placeholderWords.MatchString(strings.Join(parts, " "))
}
