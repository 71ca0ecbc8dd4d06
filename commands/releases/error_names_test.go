package releases

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/breaking"
)

func TestChangeMatchesOnlyErrorsAboutItsObject(t *testing.T) {
	t.Parallel()
	const sql = "ALTER TABLE orders DROP COLUMN note; DROP TABLE carts; ALTER TABLE orders ALTER total TYPE int"
	all, _ := breaking.FindChanges([]breaking.AppliedFile{{Name: "1", SQL: []byte(sql)}})
	for text, want := range map[string]string{
		"The column `orders.note` does not exist in the current database.":                    "orders.note",
		`column "note" of relation "orders" does not exist`:                                   "orders.note",
		"column orders.note does not exist":                                                   "orders.note",
		`relation "carts" does not exist`:                                                     "the table carts",
		"Invalid `prisma.orders.findMany()` invocation: take note of the total of this order": "",
		"orders.total": "",
	} {
		var found []string
		for _, b := range all {
			if explainsError(b, text) {
				found = append(found, b.Object)
			}
		}
		if got := strings.Join(found, ", "); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
