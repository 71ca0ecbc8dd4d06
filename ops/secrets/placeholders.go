package secrets

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

var (
	// publicKeyPart matches the parts of a key that are the same for everybody: the header of a JSON Web Token, and the key
	// ID in Amazon's documentation, up to its last word.
	publicKeyPart = lazyregexp.New(`eyJhbGci[\w-]*\.|AKIAIOSFODNN7`)
	// templateVariable matches a name that another program should have replaced: <KEY>, ${KEY}, {{ key }}, [KEY] or __KEY__.
	templateVariable = lazyregexp.New(`<[a-z_]+>|\{[a-z_]+\}|\[[a-z_]+\]|__[a-z_]+__|\.\.\.|…`)

	// placeholderWords matches words that ask for a real value, or say that this is none. One blank separates them.
	placeholderWords = lazyregexp.New(`\b(?:your|replace(?:me)?|change ?(?:me|it|this)|placeholder|dummy|fake|todo|tbd|fixme|redacted)\b|` +
		`\b(?:x{3,}|0{8,})\b|^(?:set|put|insert|paste|enter|not|example|sample)\b|` +
		`^(?:password|secret|token)$|\b(?:key|password|secret|token) (?:goes )?here$`)

	// valuePart includes the special characters that people put into passwords.
	valuePart = lazyregexp.New(`[\pL\pN!#%&+?@^~]+`)
	// ordinaryPart is too short and too simple for a part of a random value.
	ordinaryPart = lazyregexp.New(`^(?:[a-z]{1,14}|\d{1,4}|0?123456(?:7|78|789|7890)?|x+|0+)$`)
)

// IsPlaceholder reports whether a value only stands for a secret, such as YOUR_API_KEY or sk_live_xxxx. It must say so, and must
// have no part that looks random.
func IsPlaceholder(value string) bool {
	value = toSnakeCase(publicKeyPart.ReplaceAllString(value, ""))
	parts := valuePart.FindAllString(value, -1)
	if slices.ContainsFunc(parts, func(part string) bool { return !ordinaryPart.MatchString(part) }) {
		return false
	}

	return templateVariable.MatchString(value) || placeholderWords.MatchString(strings.Join(parts, " "))
}
