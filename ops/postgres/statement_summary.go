package postgres

import (
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// commandAndTable matches the beginning of a statement up to the name of its first table.
var commandAndTable = lazyregexp.New(`(?is)^(SELECT .*? FROM|DELETE FROM|INSERT INTO|UPDATE) (?:ONLY )?((?:"[^"]*"|[^\s",()])+)`)

// Summarize returns what a statement does to which table: "SELECT … FROM orders". It returns the whole text if that is not clear.
func (n NormalizedSQL) Summarize() string {
	var outside strings.Builder // the text without what is in brackets
	depth := 0
	for rest := string(n); rest != ""; {
		_, size := ops.NextSQLToken(rest)
		token := rest[:size]
		rest = rest[size:]
		if token == ")" {
			depth--
		}
		if depth == 0 {
			outside.WriteString(token)
		}
		if token == "(" {
			depth++
		}
	}
	match := commandAndTable.FindStringSubmatch(outside.String())
	if match == nil {
		return string(n)
	}
	command := strings.ToUpper(match[1])
	if strings.HasPrefix(command, "SELECT") {
		command = "SELECT … FROM"
	}
	return command + " " + strings.TrimPrefix(strings.ReplaceAll(match[2], `"`, ""), "public.")
}

// IsPlannable reports whether the statement begins with a keyword for which PostgreSQL makes a plan.
func (n NormalizedSQL) IsPlannable() bool {
	first, _, _ := strings.Cut(strings.TrimLeft(string(n), "( "), " ")
	switch strings.ToUpper(first) {
	case "SELECT", "INSERT", "UPDATE", "DELETE", "MERGE", "VALUES", "WITH", "TABLE":
		return true
	}
	return false
}
