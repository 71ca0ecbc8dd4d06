package sqltree

import (
	"errors"
	"strings"
	"sync"

	pg "github.com/pganalyze/pg_query_go/v6"
	"github.com/pganalyze/pg_query_go/v6/parser"

	"github.com/dbbot/dbbot/ops"
)

// maxPrefixRunes is enough to recognize SQL, and too short for a tree that overflows the parser's stack.
const maxPrefixRunes = 200

// AcceptedPrefix returns the beginning of a text that PostgreSQL's parser reads before it finds a syntax error.
func AcceptedPrefix(text string) string {
	runes := []rune(text)
	runes = runes[:min(len(runes), maxPrefixRunes)]

	_, err := pg.Parse(string(runes))
	if syntaxError, ok := errors.AsType[*parser.Error](err); ok && syntaxError.Cursorpos > 0 {
		runes = runes[:min(len(runes), syntaxError.Cursorpos-1)]
	}
	return string(runes)
}

// Keywords returns the keywords of PostgreSQL's parser in lower case.
var Keywords = sync.OnceValue(func() (keywords []string) {
	for token := pg.Token_ABORT_P; token <= pg.Token_ZONE; token++ {
		keywords = append(keywords, strings.TrimSuffix(strings.ToLower(token.String()), "_p"))
	}
	return keywords
})

// ReplaceTokens returns a text in which replace has rewritten each token. The text need not be valid SQL.
func ReplaceTokens(sql string, replace func(kind ops.SQLTokenKind, token string) string) string {
	var replaced strings.Builder
	for sql != "" {
		kind, length := ops.NextSQLToken(sql)
		replaced.WriteString(replace(kind, sql[:length]))
		sql = sql[length:]
	}
	return replaced.String()
}

// RemoveComments replaces each comment and each run of white space with a space. It does not look into strings.
func RemoveComments(sql string) string {
	return ReplaceTokens(sql, func(kind ops.SQLTokenKind, token string) string {
		if kind == ops.SQLBlank {
			return " "
		}
		return token
	})
}
