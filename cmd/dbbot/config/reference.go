package config

import (
	"net/url"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// reference is a reference to a variable in the file, such as ${NAME:-default}. It has the same forms as in a shell and in
// docker compose.
type reference struct {
	originalText string
	name         string // empty if the reference is invalid
	operator     string // one of :- - :? ? :+ +, or empty
	operand      string // the text after the operator, which may contain references
}

// While YAML is parsed, placeholders between these two private characters replace the references: a brace would end {url:
// ${NAME}} early.
const placeholderStart, placeholderEnd = "\ue000", "\ue001"

var (
	bracedReferencePattern = lazyregexp.New(`^([A-Za-z_][A-Za-z0-9_]*)(?:(:?[-?+])(.*))?$`)
	plainReferencePattern  = lazyregexp.New(`^\$[A-Z_][A-Z0-9_]+`)
	placeholderPattern     = lazyregexp.New(placeholderStart + "([0-9]+)" + placeholderEnd)
	pureReferencePattern   = lazyregexp.New(`\$\{[A-Za-z_][A-Za-z0-9_]*\}`) // a reference with a name only
)

// extractReferences replaces the references in a text with placeholders, which contain an index of the returned references.
func extractReferences(text string) (_ string, references []reference) {
	var out strings.Builder
	for i := 0; i < len(text); {
		r, length := parseReferenceAt(text, i)
		if length == 0 {
			out.WriteByte(text[i])
			i++
			continue
		}
		out.WriteString(placeholderStart + strconv.Itoa(len(references)) + placeholderEnd)
		references = append(references, r)
		i += length
	}
	return out.String(), references
}

// parseReferenceAt parses a reference that begins at start. The length is 0 if there is none.
func parseReferenceAt(text string, start int) (r reference, length int) {
	if text[start] != '$' {
		return r, 0
	}
	line, _, _ := strings.Cut(text[start:], "\n")
	if strings.HasPrefix(line, "${") {
		return parseBracedReference(line)
	}
	// $NAME only counts as a reference if it is a whole part of a value or an address.
	name := plainReferencePattern.FindString(line)
	after := line[len(name):]
	isStart := start == 0 || strings.ContainsRune(" \t\n\"'[{,:/@=", rune(text[start-1]))
	isEnd := after == "" || strings.ContainsRune(" \t\r\"']},:/@?&", rune(after[0]))
	if name == "" || !isStart || !isEnd {
		return r, 0
	}
	return reference{originalText: name, name: name[1:]}, len(name)
}

// parseBracedReference parses a reference up to its own closing brace. Its operand may contain other references.
func parseBracedReference(line string) (r reference, length int) {
	depth := 0
	for i := range len(line) {
		if strings.HasPrefix(line[i:], "${") {
			depth++
			continue
		}
		if line[i] != '}' {
			continue
		}
		depth--
		if depth > 0 {
			continue
		}
		r.originalText = line[:i+1]
		parts := bracedReferencePattern.FindStringSubmatch(line[2:i])
		switch {
		case parts != nil:
			r.name, r.operator, r.operand = parts[1], parts[2], parts[3]
		case strings.ContainsAny(r.originalText, `"'`): // the reference has no closing brace, and this one belongs to YAML
			return r, 0
		}
		return r, i + 1
	}
	return r, 0
}

// printableText returns the reference without its default value, which may be a secret.
func (r reference) printableText() string {
	if r.operand != "" && !strings.HasSuffix(r.operator, "?") {
		return "${" + r.name + r.operator + "***}"
	}
	return "${" + r.name + "}"
}

// unsetProblem is the problem of a required variable that is not set.
const unsetProblem = "is not set in the environment"

func (r reference) resolve(env Environment) (string, *Fault) {
	if r.name == "" {
		return "", &Fault{
			Problem: "contains something like a variable, but dbbot cannot read its name",
			Fix:     "Write ${NAME}, ${NAME:-default value} or ${NAME:?what to do}.",
		}
	}
	value, set, fault := env.Get(r.name)
	if fault != nil {
		return "", fault
	}
	hasValue := set && (value != "" || !strings.HasPrefix(r.operator, ":"))
	switch strings.TrimPrefix(r.operator, ":") {
	case "-":
		if !hasValue {
			return resolveReferences(r.operand, env)
		}
	case "+":
		if hasValue {
			return resolveReferences(r.operand, env)
		}
		return "", nil
	case "?":
		if !hasValue && r.operand != "" {
			return "", &Fault{Problem: unsetProblem, Fix: "Set " + r.name + " (or " + r.name + "_FILE): " + maskIfSensitive(r.operand) + "."}
		}
		set = hasValue
	}
	switch {
	case set:
		return value, nil
	case !strings.HasPrefix(r.originalText, "${"): // $NAME may be a part of a password
		return r.originalText, nil
	}
	return "", &Fault{Field: r.name, Problem: unsetProblem}
}

func resolveReferences(text string, env Environment) (string, *Fault) {
	text, inner := extractReferences(text)
	return replacePlaceholders(text, inner, env)
}

// addressLoginPattern matches the beginning of an address up to the @, if it contains placeholders for user and password.
var addressLoginPattern = lazyregexp.New(`^[A-Za-z][A-Za-z0-9+]*://[^/?@]*@`)

// escapeLogin escapes a user or a password for an address, unless it is escaped already.
func escapeLogin(text string) string {
	if _, err := url.PathUnescape(text); err != nil {
		text = strings.ReplaceAll(text, "%", "%25")
	}
	return strings.NewReplacer("@", "%40", "/", "%2F", "?", "%3F").Replace(text)
}

// replacePlaceholders replaces the placeholders in a text with the values of their references. It returns the first fault.
func replacePlaceholders(text string, references []reference, env Environment) (string, *Fault) {
	var firstFault *Fault
	resolve := func(placeholder string) string {
		value, fault := findReference(references, placeholder).resolve(env)
		if fault != nil && firstFault == nil {
			firstFault = fault
		}
		return value
	}
	resolveLogin := func(placeholder string) string { return escapeLogin(resolve(placeholder)) }
	login := addressLoginPattern.FindString(text)
	rest := placeholderPattern.ReplaceAllStringFunc(text[len(login):], resolve)
	text = placeholderPattern.ReplaceAllStringFunc(login, resolveLogin) + rest
	if firstFault == nil && text != "" && plainReferencePattern.FindString(text) == text { // only $NAME, which is not set
		firstFault = &Fault{Field: text[1:], Problem: unsetProblem}
	}
	return text, firstFault
}

func findReference(references []reference, placeholder string) reference {
	i, err := strconv.Atoi(placeholder[len(placeholderStart) : len(placeholder)-len(placeholderEnd)])
	if err != nil || i >= len(references) { // the file itself contains these private characters
		return reference{}
	}
	return references[i]
}

// unreplacedPattern matches references that another tool should have replaced: a template, a shell, a file of variables or a
// secret manager.
var unreplacedPattern = lazyregexp.New(`\$\{[A-Za-z_]\w*\}|^\$\{[A-Za-z_]\w*$|^\$[A-Z_][A-Z0-9_]+$|^\$\(.*\)$|` +
	`^\$?\{\{.*\}\}$|^%[A-Za-z_]\w*%$|^\$env:\w+$|^env\(.*\)$|^process\.env\.\w+!?$|^<%=.*%>$|^ENC\[|` +
	`^(?:op|sm|vault|akeyless|ref\+\w+)://|^(?:encrypted|vault):|` +
	`^arn:aws[a-z-]*:(?:secretsmanager|ssm):|^@Microsoft\.KeyVault\(|^projects/[^/]+/secrets/`)
