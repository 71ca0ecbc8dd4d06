package migrations_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/requests"
)

func TestCardGivesOneAdviceForRename(t *testing.T) {
	for sql, want := range map[string]string{
		"ALTER TABLE orders RENAME total TO amount":                        "SELECT total AS amount",
		"ALTER TABLE orders DROP total, ADD amount numeric":                "SELECT total AS amount",
		"ALTER TABLE orders RENAME TO sales":                               "FROM orders AS sales",
		"DROP TABLE orders; CREATE TABLE sales (id bigint, total numeric)": "FROM orders AS sales",
	} {
		request := planRequest(t, newCardFixture(t, sql), "migrate up orders")
		card := requests.CardView(request, requests.CardFacts{}).FormatText()

		if strings.Count(card, want) != 1 || strings.Contains(card, "after the release") {
			t.Errorf("got\n%s\nwant only the advice %q", card, want)
		}
	}
}
