package tablerows

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
)

// objectName is the name of a table or function in SQL text.
type objectName struct{ schema, name string }

// namedWrite is a statement that writes to a table.
type namedWrite struct {
	table objectName
	kinds writeKinds
}

// bodyEffects is what the text of a function or statement shows of its effects, whatever its conditions are.
type bodyEffects struct {
	writes    []namedWrite
	calls     []objectName
	isDynamic bool // it builds statements when it runs, or its text cannot be read
}

// sqlWord is a token. Its text is in lower case unless it was quoted.
type sqlWord struct {
	text             string
	isName, isQuoted bool
}

type sqlWords []sqlWord

// scanBody finds the effects of a function or statement. It uses the scanner, because the parser for functions needs the types of
// the database.
func scanBody(body string) (effects bodyEffects) {
	words, err := scanWords(body)
	if err != nil {
		return bodyEffects{isDynamic: true}
	}

	addWrite := func(start int, kinds writeKinds) (end int) {
		for words.isAt(start, "only", "table") {
			start++
		}
		name, end := words.nameAt(start)
		effects.writes = append(effects.writes, namedWrite{name, kinds})
		return end
	}

	for i := range words {
		switch {
		case words.isAt(i-1, "."):
		case words.isAt(i, "execute"):
			effects.isDynamic = true
		case words.isAt(i, "insert") && words.isAt(i+1, "into"):
			addWrite(i+2, inserts)
		case words.isAt(i, "merge") && words.isAt(i+1, "into"):
			addWrite(i+2, inserts|updates|deletes)
		case words.isAt(i, "delete") && words.isAt(i+1, "from"):
			addWrite(i+2, deletes)
		case words.isAt(i, "update") && words.isAt(i-1, "do") && len(effects.writes) > 0: // ON CONFLICT DO UPDATE
			effects.writes[len(effects.writes)-1].kinds |= updates
		case words.isAt(i, "update") && !words.isAt(i-1, "for", "key") && !words.isAt(i+1, "set"):
			addWrite(i+1, updates)
		case words.isAt(i, "truncate"):
			for end := addWrite(i+1, deletes); words.isAt(end, ","); {
				end = addWrite(end+1, deletes)
			}
		default:
			if name, end := words.nameAt(i); end > i && words.isAt(end, "(") && !words.isAt(i-1, "into") {
				effects.calls = append(effects.calls, name)
			}
		}
	}
	return effects
}

func scanWords(sql string) (words sqlWords, err error) {
	scanned, err := pg.Scan(sql)
	for _, token := range scanned.GetTokens() {
		text := sql[token.GetStart():token.GetEnd()]
		isName := token.GetToken() == pg.Token_IDENT || token.GetKeywordKind() != pg.KeywordKind_NO_KEYWORD
		switch {
		case token.GetToken() == pg.Token_SQL_COMMENT || token.GetToken() == pg.Token_C_COMMENT:
		case isName && strings.HasPrefix(text, `"`):
			words = append(words, sqlWord{text: strings.ReplaceAll(text[1:len(text)-1], `""`, `"`), isName: true, isQuoted: true})
		default:
			words = append(words, sqlWord{text: strings.Map(lowerASCII, text), isName: isName})
		}
	}
	return words, err
}

// lowerASCII folds a letter as PostgreSQL does in names.
func lowerASCII(r rune) rune {
	if 'A' <= r && r <= 'Z' {
		return r - 'A' + 'a'
	}
	return r
}

// isAt reports whether one of the keywords or signs stands at a position.
func (s sqlWords) isAt(i int, texts ...string) bool {
	return 0 <= i && i < len(s) && !s[i].isQuoted && slices.Contains(texts, s[i].text)
}

// nameAt returns the name that begins at a position, and the position after it.
func (s sqlWords) nameAt(i int) (name objectName, end int) {
	for end = i; end < len(s) && s[end].isName; end += 2 {
		name = objectName{schema: name.name, name: s[end].text}
		if !s.isAt(end+1, ".") {
			return name, end + 1
		}
	}
	return name, end
}
