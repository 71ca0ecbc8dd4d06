package roles

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

type role struct {
	name       string
	statements []string // give a new role its attributes, settings, comment and memberships
}

// defaultAttributes are left out, because only a superuser may name some of them.
var defaultAttributes = []string{"NOSUPERUSER", "NOCREATEROLE", "NOCREATEDB", "NOREPLICATION", "NOBYPASSRLS"}

// parseScript returns the roles that a script of pg_dumpall creates. It ignores everything else, such as tablespaces.
func parseScript(script string) (roles []role) {
	indexes := map[string]int{}
	for _, tokens := range splitStatements(script) {
		if slices.ContainsFunc(tokens, isTemporaryRole) { // a restore was running during the backup
			continue
		}
		if hasPrefix(tokens, "CREATE", "ROLE") {
			indexes[tokens[2]] = len(roles)
			roles = append(roles, role{name: ops.UnquoteName(tokens[2])})
			continue
		}

		subject, tokens := adaptStatement(tokens)
		if i, isCreated := indexes[subject]; isCreated {
			roles[i].statements = append(roles[i].statements, strings.Join(tokens, " "))
		}
	}
	return roles
}

// TemporaryPrefix begins the names of the roles through which restores have their memberships.
const TemporaryPrefix = "dbbot_membership_"

func isTemporaryRole(name string) bool { return strings.HasPrefix(name, TemporaryPrefix) }

// adaptStatement returns the role that a statement changes, and the statement as another server accepts it.
func adaptStatement(tokens []string) (subject string, adapted []string) {
	switch {
	case hasPrefix(tokens, "ALTER", "ROLE"):
		return tokens[2], slices.DeleteFunc(slices.Clone(tokens), func(token string) bool { return slices.Contains(defaultAttributes, token) })
	case hasPrefix(tokens, "COMMENT", "ON", "ROLE"):
		return tokens[3], tokens
	case len(tokens) >= 4 && tokens[0] == "GRANT" && tokens[2] == "TO":
		// The grantor may be the old server's superuser, which has no rights of its own here.
		if i := slices.Index(tokens, "GRANTED"); i >= 0 {
			return tokens[3], tokens[:i]
		}
		return tokens[3], tokens
	}
	return "", nil
}

// hasPrefix reports whether tokens begin with the keywords, and have at least one more.
func hasPrefix(tokens []string, keywords ...string) bool {
	return len(tokens) > len(keywords) && slices.Equal(tokens[:len(keywords)], keywords)
}

// splitStatements returns the tokens of each complete statement, without comments and commands of psql.
func splitStatements(script string) (statements [][]string) {
	var tokens []string
	for script != "" {
		if script[0] == '\\' {
			_, script, _ = strings.Cut(script, "\n")
			continue
		}

		kind, length := ops.NextSQLToken(script)
		switch token := script[:length]; {
		case token == ";":
			statements, tokens = append(statements, tokens), nil
		case kind != ops.SQLBlank:
			tokens = append(tokens, token)
		}
		script = script[length:]
	}
	return statements
}
