package definition

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// Mask hides what a definition from the real database may hold, although the repository never had it. script.Redact
// finds secrets by their names and forms. A Mask also hides all comments, and each string that could be a key and that
// the migration does not show itself.
type Mask struct {
	shownSQL string          // the migration, as people see it
	names    map[string]bool // of roles, relations, columns and enum values

	keepsLayout bool // and the quotes around the body of a function
}

// NewMask takes the statements of the migration.
func NewMask(migrationSQL []string) Mask {
	return Mask{shownSQL: strings.Join(ops.Map(migrationSQL, script.Redact), "\n")}
}

// allowNames returns a mask that leaves the strings that name something in the database.
func (m Mask) allowNames(database *catalog.Database) Mask {
	m.names = map[string]bool{}
	for _, role := range database.Roles {
		m.names[role.Name] = true
	}
	for _, schema := range database.Schemas {
		m.names[schema.Name] = true
	}

	for _, relation := range database.Relations {
		m.names[relation.Name] = true
		for _, column := range relation.Columns {
			m.names[column.Name] = true
			for _, value := range column.EnumValues {
				m.names[value] = true
			}
		}
	}
	return m
}

// Apply takes a whole definition or condition. It keeps the lines of a function, but not the quotes around them.
func (m Mask) Apply(sql string) string {
	var masked strings.Builder
	m.writeCode(&masked, script.Redact(sql), codeWithKeys.MatchString(sql))
	return masked.String()
}

// ApplyToStatement is Apply for a statement that must stay valid SQL. The values of an enum are names.
func (m Mask) ApplyToStatement(sql string) string {
	if enumStatement.MatchString(sql) {
		return script.Redact(sql)
	}
	m.keepsLayout = true
	return m.Apply(sql)
}

var (
	enumStatement = lazyregexp.New(`^\s*(?:CREATE|ALTER) TYPE `)
	// codeWithKeys matches code that signs, encrypts or sends something. Even its short strings may be secret.
	codeWithKeys = lazyregexp.New(`(?i)hmac|crypt|digest|\bsign\s*\(|\bverify\s*\(|\bhttp|\bmd5|\bsha\d|dblink`)
	// bodyQuote matches the quote with which PostgreSQL begins the body of a function.
	bodyQuote = lazyregexp.New(`^\$(?:function|procedure)x*\$`)
)

func (m Mask) writeCode(masked *strings.Builder, sql string, mayUseKeys bool) {
	var previous [2]string // the last two tokens, in lower case
	for kind, token := range splitTokens(sql) {
		switch {
		case kind == ops.SQLBlank && m.keepsLayout && strings.TrimSpace(token) == "":
			masked.WriteString(token)
		case kind == ops.SQLBlank && strings.Contains(token, "\n"):
			masked.WriteByte('\n')
		case kind == ops.SQLBlank:
			masked.WriteByte(' ')
		case kind != ops.SQLString:
			masked.WriteString(token)
		case previous[1] == "as" && bodyQuote.MatchString(token):
			quote := bodyQuote.FindString(token)
			opening := "\n"
			closing := ""
			if m.keepsLayout {
				opening = quote
				closing = quote
			}
			masked.WriteString(opening)
			m.writeCode(masked, strings.TrimSuffix(token[len(quote):], quote), mayUseKeys)
			masked.WriteString(closing)
		case m.mayShow(token, previous, mayUseKeys):
			masked.WriteString(token)
		default:
			masked.WriteString("'***'")
		}

		if kind != ops.SQLBlank {
			previous = [2]string{previous[1], strings.ToLower(token)}
		}
	}
}

const (
	maxSeparatorLength = 2  // such strings are always shown
	minKeyLength       = 8  // shorter strings are shown
	minLongLength      = 16 // shorter strings are shown if they are plain words
)

var (
	plainWords = lazyregexp.New(`^(?:\d+ )?(?:[a-z_. -]+|[A-Z_. -]+)$`)
	plainName  = lazyregexp.New(`^\{?[A-Za-z_.]+(?:, ?[A-Za-z_.]+)*\}?$`)
)

// mayShow takes a string constant with its quotes.
func (m Mask) mayShow(literal string, previous [2]string, mayUseKeys bool) bool {
	content := strings.TrimSuffix(strings.TrimPrefix(literal, "'"), "'")
	switch {
	case len(content) <= maxSeparatorLength, m.names[content], strings.Contains(m.shownSQL, literal):
		return true
	case previous[0] == "raise" && slices.Contains(levelsForCallers, previous[1]):
		return true
	case previous == [2]string{"nextval", "("}: // the name of a sequence
		return true
	case slices.Contains(tokensBeforeNames, previous):
		return plainName.MatchString(content)
	case mayUseKeys:
		return false
	}
	return len(content) < minKeyLength || (len(content) < minLongLength && plainWords.MatchString(content))
}

// levelsForCallers are those of the messages that each caller of a function gets.
var levelsForCallers = []string{"exception", "warning", "notice"}

// tokensBeforeNames precede the name of a setting, or a key or path in a JSON document.
var tokensBeforeNames = [][2]string{{"current_setting", "("}, {"-", ">"}, {">", ">"}, {"#", ">"}}
