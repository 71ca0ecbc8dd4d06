package roles

import (
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// Setting is a setting that a role has in all databases.
type Setting struct {
	Role, Name string
	Value      string // the items of a list have commas and spaces between them, and no quotes
	SQL        string // sets it
}

// ListSettings returns the settings in a script of pg_dumpall.
func ListSettings(script string) (settings []Setting) {
	const valuesStart = 6 // after ALTER ROLE role SET name TO
	for _, tokens := range splitStatements(script) {
		if !hasPrefix(tokens, "ALTER", "ROLE") || len(tokens) <= valuesStart || tokens[3] != "SET" {
			continue
		}

		literals := ops.Filter(tokens[valuesStart:], func(token string) bool { return token != "," })
		settings = append(settings, Setting{
			Role:  ops.UnquoteName(tokens[2]),
			Name:  ops.UnquoteName(tokens[4]),
			Value: strings.Join(ops.Map(literals, unquoteLiteral), ", "),
			SQL:   strings.Join(tokens[:valuesStart], " ") + " " + strings.Join(literals, ", ") + ";",
		})
	}
	return settings
}

func unquoteLiteral(literal string) string {
	if escaped, hasEscapes := strings.CutPrefix(literal, "E"); hasEscapes {
		literal = strings.ReplaceAll(escaped, `\\`, `\`)
	}
	return strings.ReplaceAll(strings.TrimPrefix(strings.TrimSuffix(literal, "'"), "'"), "''", "'")
}
