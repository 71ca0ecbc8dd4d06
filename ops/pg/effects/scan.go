package effects

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
)

// ScanCode finds the writes and calls in SQL or PL/pgSQL by its keywords. It is for the Code of Unknown: without a
// catalogue, the parser refuses some valid functions. Its updates name no column. Only EXECUTE remains Unknown.
func ScanCode(code string) (found []Effect) {
	words := splitWords(code)
	var target *pg.RangeVar // of the last INSERT or MERGE
	addWrite := func(action Action, start int) (end int) {
		for words.isAt(start, "only", "table", "into", "from") {
			start++
		}
		target, end = words.readName(start)
		found = append(found, Effect{Action: action, Object: Table, Table: target})
		return end
	}

	for i := range words {
		switch {
		case words.isAt(i-1, "."):
		case words.isAt(i, "execute"):
			found = append(found, Effect{Action: Unknown, Code: code})
		case words.isAt(i, "insert") && words.isAt(i+1, "into"):
			addWrite(Insert, i+1)
		case words.isAt(i, "merge") && words.isAt(i+1, "into"):
			for _, action := range []Action{Insert, Update, Delete} {
				addWrite(action, i+1)
			}
		case words.isAt(i, "delete") && words.isAt(i+1, "from"):
			addWrite(Delete, i+1)
		case words.isAt(i, "update") && words.isAt(i-1, "do"): // ON CONFLICT DO UPDATE
			found = append(found, Effect{Action: Update, Object: Table, Table: target})
		case words.isAt(i, "update") && !words.isAt(i-1, "for", "key") && !words.isAt(i+1, "set"):
			addWrite(Update, i+1)
		case words.isAt(i, "truncate"):
			for end := addWrite(Truncate, i+1); words.isAt(end, ","); {
				end = addWrite(Truncate, end+1)
			}
		case !words.isAt(i-1, "into"):
			if f, end := words.readName(i); end > i && words.isAt(end, "(") {
				found = append(found, Effect{Action: Call, Object: Function, Schema: f.Schemaname, Name: f.Relname})
			}
		}
	}
	return found
}

// wordList has the tokens of some code, without comments. Those without quotes are in lower case.
type wordList []token

type token struct {
	kind ops.SQLTokenKind
	text string
}

func splitWords(code string) (words wordList) {
	for code != "" {
		kind, length := ops.NextSQLToken(code)
		if kind == ops.SQLWord {
			words = append(words, token{kind, strings.Map(lowerASCII, code[:length])})
		} else if kind != ops.SQLBlank {
			words = append(words, token{kind, code[:length]})
		}
		code = code[length:]
	}
	return words
}

// lowerASCII folds a letter as PostgreSQL does in names.
func lowerASCII(r rune) rune {
	if 'A' <= r && r <= 'Z' {
		return r - 'A' + 'a'
	}
	return r
}

// isAt reports whether one of the keywords or signs stands at a position.
func (w wordList) isAt(i int, texts ...string) bool {
	return 0 <= i && i < len(w) && slices.Contains(texts, w[i].text)
}

// readName returns the name that begins at a position, and the position after it.
func (w wordList) readName(i int) (name *pg.RangeVar, end int) {
	name = &pg.RangeVar{}
	for end = i; end < len(w) && (w[end].kind == ops.SQLWord || w[end].kind == ops.SQLQuotedName); end += 2 {
		name = &pg.RangeVar{Schemaname: name.Relname, Relname: ops.UnquoteName(w[end].text)}
		if !w.isAt(end+1, ".") {
			return name, end + 1
		}
	}
	return name, end
}
