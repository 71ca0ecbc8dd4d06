package effects

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// MaySetColumnOfNewRow reports whether the body of a trigger function in PL/pgSQL can give a column of its row another
// value. That includes code which replaces NEW, or returns another record.
func MaySetColumnOfNewRow(body, column string) bool {
	words := listWords(body)
	for i, word := range words {
		before := words[:i]
		after := words[i+1:]
		if word == "return" && !returnsOwnRow(after) {
			return true
		}
		if word != "new" && word != "old" { // a function may change OLD, and return that
			continue
		}

		if len(after) > 1 && after[0] == "." {
			if after[1] != column {
				continue
			}
			after = after[2:]
		}
		if isAssigned(before, after) {
			return true
		}
	}
	return false
}

// listWords returns the tokens of code, with names as PostgreSQL stores them.
func listWords(code string) (words []string) {
	for code != "" {
		kind, length := ops.NextSQLToken(code)
		switch kind {
		case ops.SQLBlank:
		case ops.SQLQuotedName:
			words = append(words, ops.UnquoteName(code[:length]))
		default:
			words = append(words, strings.ToLower(code[:length]))
		}
		code = code[length:]
	}
	return words
}

// returnsOwnRow takes the words after RETURN.
func returnsOwnRow(words []string) bool {
	end := slices.Index(words, ";")
	isOther := func(word string) bool {
		return !slices.Contains([]string{"new", "old", "null", "coalesce", "(", ",", ")"}, word)
	}
	return end >= 0 && !slices.ContainsFunc(words[:end], isOther)
}

// isAssigned takes the words around a variable.
func isAssigned(before, after []string) bool {
	if len(before) == 0 || len(after) == 0 {
		return false
	}

	previous := before[len(before)-1]
	beginsStatement := slices.Contains([]string{";", "begin", "then", "else", "loop"}, previous)
	hasAssignment := slices.Contains([]string{":", "=", "["}, after[0])
	return (beginsStatement && hasAssignment) || previous == "for" || followsInto(before)
}

// followsInto reports whether the words end inside the list of variables after INTO.
func followsInto(words []string) bool {
	for len(words) > 0 {
		switch last := words[len(words)-1]; {
		case last == "into" || last == "strict":
			return true
		case last != "," || len(words) < 2:
			return false
		}

		words = words[:len(words)-2]
		for len(words) > 1 && words[len(words)-1] == "." {
			words = words[:len(words)-2]
		}
	}
	return false
}
