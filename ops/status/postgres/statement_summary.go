package postgres

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// commandAndTable matches the beginning of a statement up to the name of its first table.
var commandAndTable = lazyregexp.New(`(?is)^(SELECT .*? FROM|DELETE FROM|INSERT INTO|UPDATE) (?:ONLY )?((?:"[^"]*"|[^\s",()])+)`)

// Summarize returns what a statement does to which table: "SELECT … FROM orders". It returns the whole text if that is not clear.
func (n NormalizedSQL) Summarize() string {
	if name, hasTable := n.nameCommandAndTable(); hasTable {
		return name
	}
	return string(n)
}

// apiRequest matches how PostgREST begins the statement of each request.
var apiRequest = lazyregexp.New(`^WITH pgrst_source AS ?\( ?`)

// apiFunctionCall matches how PostgREST calls a function, which it always names with its schema.
var apiFunctionCall = lazyregexp.New(`^SELECT "?pgrst_call\b.*? ("[^"]+"\."[^"]+")\(`)

// unwrapAPIRequest leaves out what PostgREST adds to a statement to build its answer.
func (n NormalizedSQL) unwrapAPIRequest() NormalizedSQL {
	prefix := apiRequest.FindString(string(n))
	if prefix == "" {
		return n
	}

	var inner strings.Builder
	depth := 0
	for _, token := range n[len(prefix):].splitTokens() {
		switch {
		case token == ")" && depth == 0:
			return NormalizedSQL(strings.TrimSpace(inner.String()))
		case token == ")":
			depth--
		case token == "(":
			depth++
		}
		inner.WriteString(token)
	}
	return NormalizedSQL(inner.String()) // the server has cut the text
}

func (n NormalizedSQL) nameCommandAndTable() (name string, hasTable bool) {
	inner := n.unwrapAPIRequest()
	if call := apiFunctionCall.FindStringSubmatch(string(inner)); call != nil {
		return "SELECT … FROM " + formatTableName(call[1]) + "()", true
	}

	var outside strings.Builder // the text without what is in brackets
	depth := 0
	for _, token := range inner.splitTokens() {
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
		return "", false
	}
	command := strings.ToUpper(match[1])
	if strings.HasPrefix(command, "SELECT") {
		command = "SELECT … FROM"
	}
	return command + " " + formatTableName(match[2]), true
}

func formatTableName(quoted string) string {
	return strings.TrimPrefix(strings.ReplaceAll(quoted, `"`, ""), "public.")
}

// IsPlannable reports whether the statement begins with a keyword for which PostgreSQL makes a plan.
func (n NormalizedSQL) IsPlannable() bool {
	first, _, _ := strings.Cut(strings.TrimLeft(string(n), "( "), " ")
	return slices.Contains([]string{"SELECT", "INSERT", "UPDATE", "DELETE", "MERGE", "VALUES", "WITH", "TABLE"}, strings.ToUpper(first))
}

// maxListRunes is the longest list of columns that an abbreviated statement keeps.
const maxListRunes = 30

// Abbreviate shortens a statement to what people recognize it by: "SELECT … FROM orders WHERE customer_id = $1". ORMs
// list every column, each with its schema and table, so the condition would not fit into a message. The result is not
// valid SQL.
func (n NormalizedSQL) Abbreviate() string {
	n = n.unwrapAPIRequest()

	var words []string
	var table string
	listStarts := map[int]int{} // of the lists of columns that have not ended, by the depth of brackets
	depth, tableCount, hasReturning := 0, 0, false
	for _, token := range n.splitTokens() {
		keyword := strings.ToUpper(token)
		switch start, isInList := listStarts[depth]; {
		case token == "(":
			depth++
		case token == ")":
			delete(listStarts, depth)
			depth--
		case keyword == "SELECT":
			listStarts[depth] = len(words) + 1
		case keyword == "RETURNING" && depth == 0:
			listStarts[depth], hasReturning = len(words)+1, true
		case keyword == "FROM" && isInList:
			words = abbreviateList(words, start)
			delete(listStarts, depth)
		}

		if keyword == "FROM" || keyword == "JOIN" || keyword == "UPDATE" && len(words) == 0 {
			tableCount++
		}
		words = append(words, token)
	}
	if start, isInList := listStarts[0]; isInList && hasReturning { // a SELECT without FROM has nothing but its list
		words = abbreviateList(words, start)
	}

	if match := commandAndTable.FindStringSubmatch(string(n)); match != nil && tableCount == 1 {
		table = match[2][strings.LastIndex(match[2], ".")+1:]
	}
	return joinWithoutQualifiers(words, "public", strings.Trim(table, `"`))
}

func (n NormalizedSQL) splitTokens() (tokens []string) {
	for rest := string(n); rest != ""; {
		_, size := ops.NextSQLToken(rest)
		tokens, rest = append(tokens, rest[:size]), rest[size:]
	}
	return tokens
}

// abbreviateList replaces the words from start on if they are too long.
func abbreviateList(words []string, start int) []string {
	if utf8.RuneCountInString(joinWithoutQualifiers(words[start:])) <= maxListRunes {
		return words
	}
	return append(words[:start], " … ")
}

// joinWithoutQualifiers removes the quotes of names, and the given names if a dot follows them.
func joinWithoutQualifiers(words []string, qualifiers ...string) string {
	var text strings.Builder
	for i := 0; i < len(words); i++ {
		word := strings.Trim(words[i], `"`)
		if i+1 < len(words) && words[i+1] == "." && slices.Contains(qualifiers, word) {
			i++
			continue
		}
		text.WriteString(word)
	}
	return strings.TrimSpace(text.String())
}

// WithParameters returns the statement with a numbered parameter for each value that was removed, so that PostgreSQL can
// plan it.
func (n NormalizedSQL) WithParameters() string {
	tokens, lastNumber := n.splitTokens(), 0
	for _, token := range tokens {
		if digits, isParameter := strings.CutPrefix(token, "$"); isParameter {
			number, _ := strconv.Atoi(digits) // the parser refuses what is no number
			lastNumber = max(lastNumber, number)
		}
	}

	for i, token := range tokens {
		if token == "?" {
			lastNumber++
			tokens[i] = "$" + strconv.Itoa(lastNumber)
		}
	}
	return strings.Join(tokens, "")
}
