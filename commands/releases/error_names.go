package releases

import (
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/breaking"
)

// explainsError reports whether an error's text names the changed object: a column with its table, or any name in
// quotation marks.
func explainsError(c breaking.Change, text string) bool {
	hasType := strings.Contains(c.Object, " ") // "the table carts", not "carts.note"
	name := strings.ToLower(c.Object[strings.LastIndexByte(c.Object, ' ')+1:])
	unqualifiedName := name[strings.LastIndexByte(name, '.')+1:]
	if !c.BreaksOlderCode() || unqualifiedName == "" {
		return false
	}
	text = strings.ToLower(text)
	if hasType || strings.Contains(name, ".") {
		words := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \t\n\"'`“”‘’(),;:", r) })
		for _, word := range words {
			if strings.TrimSuffix(strings.TrimPrefix(word, "public."), ".") == name {
				return true
			}
		}
	}
	for _, quoted := range []string{`"%s"`, "`%s`", "'%s'"} {
		if strings.Contains(text, fmt.Sprintf(quoted, unqualifiedName)) {
			return true
		}
	}
	return false
}
