package script

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

func TestNameAtPositionOfErrorHasNoQualifier(t *testing.T) {
	for marked, want := range map[string]string{
		`SELECT ^note AS n FROM orders`:                        "note",
		`SELECT 'äö', ^"public"."User"."fullName" FROM "User"`: "fullName",
		`UPDATE orders SET ^Note = $1`:                         "note",
		`INSERT INTO orders (id, ^note) VALUES ($1, $2)`:       "note",
		`DELETE FROM ^shop.orders`:                             "orders",
		`SELECT ^shop.pay($1)`:                                 "pay",
		`SELECT id ^= 'a' FROM orders`:                         "",
		`SELECT ^FROM FROM`:                                    "",
		`SELECT note^`:                                         "",
	} {
		before, after, _ := strings.Cut(marked, "^")
		if got := sqltree.FindNameAt(before+after, utf8.RuneCountInString(before)+1); got != want {
			t.Errorf("%s: got %q, want %q", marked, got, want)
		}
	}
}
