package migrations_test

import (
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
)

func TestPlanGivesOneAdviceForRename(t *testing.T) {
	for sql, want := range map[string]string{
		"ALTER TABLE orders RENAME total TO amount":                        "SELECT total AS amount",
		"ALTER TABLE orders DROP total, ADD amount numeric":                "SELECT total AS amount",
		"ALTER TABLE orders RENAME TO sales":                               "FROM orders AS sales",
		"DROP TABLE orders; CREATE TABLE sales (id bigint, total numeric)": "FROM orders AS sales",
	} {
		plan := Ask(t, newCardFixture(t, sql).Tools, Lee, "migrate plan orders").FirstAnswer().FormatText()

		if strings.Count(plan, want) != 1 || strings.Contains(plan, "after the release") {
			t.Errorf("got\n%s\nwant only the advice %q", plan, want)
		}
	}
}

func TestPrivateAndPublicCommentsGiveTheAdviceOfThePlan(t *testing.T) {
	f := newCommentFixture(t)
	for _, f.IsPublic = range []bool{false, true} {
		f.push("4_rename.up.sql", "ALTER TABLE orders DROP total, ADD amount numeric")
		f.expectComment("SELECT total AS amount")

		f.push("4_rename.up.sql", "DROP TABLE orders; CREATE TABLE sales (id bigint, total numeric)")
		f.expectComment("FROM orders AS sales")

		f.push("4_rename.up.sql", "ALTER TABLE orders RENAME total TO price")
		f.expectComment("SELECT total AS price")
	}
}
