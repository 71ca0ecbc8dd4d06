package script

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// secretNamePattern matches the end of a name whose value is secret. So reset_token is one, and token_type is not.
var secretNamePattern = ops.SecretNamePattern(ops.InSQL) + `(?:_?(?:hash|digest|key|value|encrypted))?`

var secretName = lazyregexp.New(`(?i)` + secretNamePattern + `"?$`)

// secretNameParts are in all secret names. To search for them is much faster than the pattern.
var secretNameParts = append(ops.ListSecretNames(ops.InSQL), "pass", "-key", "bearer")

func mayContainSecretName(text string) bool {
	lower := strings.ToLower(text)
	return slices.ContainsFunc(secretNameParts, func(part string) bool { return strings.Contains(lower, part) })
}

// maxStringNesting limits the code in strings that Redact reads, such as an EXECUTE in a function. It hides deeper strings.
const maxStringNesting = 8

// HasSecret reports whether the statement contains a password, a token or a key.
func (s Statement) HasSecret() bool { return Redact(s.Text) != s.Text }

// HidesOnly reports whether matches is true for each part of the statement that Redact hides. It returns false if the borders of a
// part are unclear, because Redact has changed the quotes around it.
func (s Statement) HidesOnly(matches func(hidden string) bool) bool {
	visibleParts := strings.Split(asterisks.ReplaceAllString(Redact(s.Text), "***"), "***")
	rest, isFound := strings.CutPrefix(s.Text, visibleParts[0])

	for i := 1; isFound && i < len(visibleParts); i++ {
		var hidden string
		if i == len(visibleParts)-1 {
			hidden, isFound = strings.CutSuffix(rest, visibleParts[i])
		} else {
			hidden, rest, isFound = strings.Cut(rest, visibleParts[i])
		}
		isFound = isFound && (strings.Trim(hidden, "*") == "" || matches(hidden)) // the statement may have its own asterisks
	}
	return isFound
}

var asterisks = lazyregexp.New(`\*{3,}`)

// Redact hides the secrets in SQL, also in the bodies of functions. It changes only string constants and comments, so
// people always see the names, numbers and expressions. A string is secret if it is the value of a secret name, or if it
// contains a secret in a known form.
func Redact(sql string) string { return redactCode(sql, 0) }

func redactCode(sql string, nesting int) string {
	if !mayContainSecretName(sql) && ops.Redact(sql) == sql {
		return sql
	}
	isWrittenSecret := findWrittenSecrets(sql)

	var b strings.Builder
	previous, previousString, followsSecretName := "", "", false
	for offset := 0; offset < len(sql); {
		kind, length := ops.NextSQLToken(sql[offset:])
		token, rest := sql[offset:offset+length], sql[offset+length:]

		switch {
		case kind == ops.SQLBlank:
			b.WriteString(redactComment(token))
		case kind == ops.SQLString:
			mask := ""
			isValueOfPair := previous == "," && isSecretPair(previousString, token)
			isBearerToken := isAppendedToBearer(sql[:offset], token)
			if followsSecretName && !beginsConcatenation(rest) {
				mask = "***"
			} else if isValueOfPair || isBearerToken || isWrittenSecret(offset) || nesting >= maxStringNesting {
				mask = "'***'"
			}
			b.WriteString(redactString(token, previous, mask, nesting))
			previousString = token
		case kind == ops.SQLQuotedName && nesting > 0: // a string in languages such as JavaScript
			b.WriteString(redactKnownForms(token))
		default:
			b.WriteString(token)
		}

		if kind != ops.SQLBlank && kind != ops.SQLString {
			previous = strings.ToLower(token)
			if token != "," {
				previousString = ""
			}
			isSecretName := mayContainSecretName(token) && secretName.MatchString(token)
			followsSecretName = isSecretName || followsSecretName && slices.Contains(tokensBeforeValue, previous)
		}
		offset += length
	}
	return b.String()
}

var (
	nameOfPair  = lazyregexp.New(`(?i)^'[\w.-]*(?:` + secretNamePattern + `|-key)'$`)
	randomValue = lazyregexp.New(`^'[\w+/=-]{8,}\d[\w+/=-]{8,}'$`)
	// passwordWord has no dot and no slash, unlike an email address, a URL or a pattern.
	passwordWord = lazyregexp.New(`^'[A-Za-z\d][\w!#$&*@^-]{7,}'$`)
)

// isSecretPair reports whether two strings in a list are a secret name and its value: jsonb_build_object('x-cron-key', '7c1e…').
// The value must look secret too, because it may be a translation or just the next name.
func isSecretPair(name, value string) bool {
	if !nameOfPair.MatchString(name) {
		return false
	}

	isPassword := passwordWord.MatchString(value) && strings.ContainsAny(value, "0123456789") && strings.ContainsAny(value, "!#$&*@^")
	return isPassword || randomValue.MatchString(value)
}

// bearerToken has the length from which a token is also hidden inside one string.
var bearerToken = lazyregexp.New(`^'[\w.~+/=-]{16,}'$`)

// isAppendedToBearer reports whether a string is the token in 'Bearer ' || '…'.
func isAppendedToBearer(sqlBefore, value string) bool {
	const prefix = "'bearer '"
	before, isAppended := strings.CutSuffix(strings.TrimSpace(sqlBefore), "||")
	before = strings.TrimSuffix(strings.TrimSpace(before), "::text")
	ending := before[max(0, len(before)-len(prefix)):]
	return isAppended && strings.EqualFold(ending, prefix) && bearerToken.MatchString(value)
}

// tokensBeforeValue may stand between a name and its value: token = 'x', key => 'x', secret text := 'x', PASSWORD U&'x'.
var tokensBeforeValue = []string{"=", ":", "<", ">", "!", "to", "constant", "text", "varchar", "u", "&"}

func beginsConcatenation(sql string) bool {
	return strings.HasPrefix(sql[ops.FirstSQLTokenOffset(sql):], "||")
}

// ordinaryValues are no secrets, whatever their name is.
var ordinaryValues = []string{"", "null", "true", "false", "t", "f", "on", "off", "{}", "[]"}

var statementStart = lazyregexp.New(`(?i)^\s*(?:select|insert|update|delete|with|create|alter|begin|declare|do)\s`)

// redactString redacts a string constant with its quotes. previous is the token before it, in lower case. mask
// replaces the whole string, and is empty unless its place makes the string secret.
func redactString(literal, previous, mask string, nesting int) string {
	opening, content, closing := splitString(literal)
	var redacted string
	switch {
	case slices.Contains(ordinaryValues, content):
		return literal
	case mask != "":
		return mask
	case previous == "as" || previous == "do" || statementStart.MatchString(content):
		redacted = redactCode(content, nesting+1)
	default:
		redacted = redactText(content)
	}

	if redacted == content {
		return literal
	}
	if opening[0] != '$' {
		redacted = strings.ReplaceAll(redacted, "'", "''")
	}
	return opening + redacted + closing
}

// splitString returns the quotes and the content of a string constant. A truncated string has no closing quote.
func splitString(literal string) (opening, content, closing string) {
	closing = "'"
	opening = literal[:strings.IndexByte(literal, '\'')+1]
	if literal[0] == '$' {
		opening = literal[:strings.IndexByte(literal[1:], '$')+2]
		closing = opening
	}

	content, isClosed := strings.CutSuffix(literal[len(opening):], closing)
	if closing == "'" {
		content = strings.ReplaceAll(content, "''", "'")
	}
	if !isClosed {
		closing = ""
	}
	return opening, content, closing
}

var (
	// quotedSecret matches "api_key": "x" and password='x'.
	quotedSecret = lazyregexp.New(`(?i)(` + secretNamePattern + `[\\"']{0,2}\s*[=:]\s*|\bpassword\s+)` +
		`(?:\\?'[^'%$.<][^']*'?|\\?"[^"%$.<][^"]*"?)`)
	// unquotedSecret matches a parameter of a connection string or URL, but no placeholder or pattern.
	unquotedSecret = lazyregexp.New(`(?i)(` + secretNamePattern + `=)` +
		`(?:[^\s%$'"\[(){<|\\]\S*|[|)]\S*[^\s)](?P<end>\s|$))`) // the rest of a pattern, such as |b), ends with a bracket
	// secretWithContext matches secrets that the text around them shows: in a URL, a header or a PEM block.
	secretWithContext = lazyregexp.New(`(?i)://[^\s:@/]*:[^@/%$][^@]*@|hooks\.slack[^/\s]*/\S|\bbearer\s+[\w.~+/-]{16}|` +
		`\bauthorization:\s*basic\s+[\w+/]{8}|PRIVATE KEY-----`)
	// possibleKey matches a word that is long enough for a key of a known service.
	possibleKey = lazyregexp.New(`[^\s=:'",;()]{12,}`)
)

// redactText redacts the content of a string that is no code.
func redactText(text string) string {
	text = redactKnownForms(text)
	if !mayContainSecretName(text) {
		return text
	}
	return unquotedSecret.ReplaceAllString(quotedSecret.ReplaceAllString(text, "$1***"), "$1***$end")
}

func redactComment(blank string) string {
	if blank[0] != '-' && blank[0] != '/' {
		return blank
	}
	return redactText(blank)
}

// redactKnownForms hides what is a secret under any name. ops.Redact gets single words, because in a sentence it also
// hides whatever follows "token:".
func redactKnownForms(text string) string {
	if secretWithContext.MatchString(text) {
		return ops.Redact(text)
	}
	return possibleKey.ReplaceAllStringFunc(ops.MaskWebhooks(text), ops.Redact)
}
