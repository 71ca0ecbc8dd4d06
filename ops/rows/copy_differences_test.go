package rows_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/testkit"
)

const membersSQL = `
	CREATE TABLE members (id int PRIMARY KEY, edited timestamptz, email text, note text, settings json, photo bytea);
	CREATE TABLE "Members" (id int PRIMARY KEY, "a, ""b""" text);
	CREATE TABLE roles (member int, role text, since date, PRIMARY KEY (member, role)) PARTITION BY HASH (member);
	CREATE TABLE roles_0 PARTITION OF roles FOR VALUES WITH (MODULUS 2, REMAINDER 0);
	CREATE TABLE roles_1 PARTITION OF roles FOR VALUES WITH (MODULUS 2, REMAINDER 1);
	CREATE TABLE unused (note text);
	INSERT INTO members SELECT n, '2026-01-01', n || '@example.com', NULL, '{}', 'x' FROM generate_series(1, 10) n;
	INSERT INTO "Members" VALUES (1, 'x');
	INSERT INTO roles SELECT n, 'reader', '2026-01-01' FROM generate_series(1, 4) n`

func formatDifferences(losses fromcopy.Losses) string {
	tables := ops.Map(losses.Differing, func(table fromcopy.DifferingTable) string {
		text := fmt.Sprintf("%s -%d ~%d", withoutPublic(table.Table), table.MissingRows, table.ChangedRows)
		for _, column := range table.ChangedColumns {
			text += fmt.Sprintf(" %s:%d", column.Name, column.Rows)
		}
		if !table.AreValuesCompared {
			text += " unchecked"
		}
		return text
	})

	for _, table := range losses.Uncompared {
		tables = append(tables, withoutPublic(table.Table)+" uncompared")
	}
	return strings.Join(tables, "; ")
}

func (o *ownedDatabase) expectDifferences(from fromcopy.Connection, scope fromcopy.Scope, want string) {
	o.t.Helper()
	var losses fromcopy.Losses
	o.failOnError("compare", o.read(relation.StoreResult(&losses, from.FindLosses(scope))))

	if got := formatDifferences(losses); got != want {
		o.t.Errorf("got %q, want %q", got, want)
	}
}

func TestComparisonCountsChangedRowsByColumn(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()

	for _, tt := range []struct{ name, change, want string }{
		{"only new rows", "INSERT INTO members (id) VALUES (11); INSERT INTO unused VALUES ('x')", ""},
		{"the same values again", "UPDATE members SET email = email", ""},
		{
			"beside a deletion",
			"UPDATE members SET email = 'x', edited = now(); DELETE FROM members WHERE id = 1",
			"members -1 ~9 email:9 edited:9",
		},
		{
			"other rows in each column",
			"UPDATE members SET note = 'x' WHERE id < 4; UPDATE members SET photo = 'y' WHERE id IN (3, 9)",
			"members -0 ~4 note:3 photo:2",
		},
		{"an empty text for NULL", "UPDATE members SET note = '' WHERE id = 1", "members -0 ~1 note:1"},
		{"only capitals", "UPDATE members SET email = upper(email)", "members -0 ~10 email:10"},
		{"swapped values", "UPDATE members SET note = email, email = note", "members -0 ~10 email:10 note:10"},
		{"a type without equality", `UPDATE members SET settings = '[]' WHERE id = 2`, "members -0 ~1 settings:1"},
		{"partitions", "UPDATE roles SET since = NULL WHERE member < 4", "roles -0 ~3 since:3"},
		{"a name with quotes", `UPDATE "Members" SET "a, ""b""" = 'y'`, `"Members" -0 ~1 a, "b":1`},
		{"a wider type", "ALTER TABLE roles ALTER since TYPE timestamp", ""},
		{"a new column", "ALTER TABLE members ADD plan text DEFAULT 'free'", ""},
		{"a dropped table that was empty", "DROP TABLE unused", ""},
		{
			"a renamed column",
			"ALTER TABLE members RENAME email TO mail; UPDATE members SET mail = '' WHERE id = 1",
			"members -0 ~1 mail:1",
		},
		{
			"several tables",
			"DELETE FROM roles WHERE member = 1; UPDATE members SET note = 'x'",
			"members -0 ~10 note:10; roles -1 ~0",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			live := newOwnedDatabase(t, membersSQL)
			from := fromcopy.Connection{Conn: newOwnedDatabase(t, membersSQL).conn}
			live.exec(tt.change)

			live.expectDifferences(from, fromcopy.Scope{WithValues: true}, tt.want)
		})
	}
}

func TestComparisonSaysWhichValuesItHasNotRead(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const largeSQL = "INSERT INTO members (id, note) SELECT n, repeat('x', 500) FROM generate_series(11, 2000) n"
	from := fromcopy.Connection{Conn: newOwnedDatabase(t, membersSQL, largeSQL).conn, MaxValueBytes: 500_000}
	live := newOwnedDatabase(t, membersSQL, largeSQL,
		"UPDATE members SET email = 'x' WHERE id < 4", "UPDATE roles SET since = NULL", `DELETE FROM "Members"`)

	live.expectDifferences(from, fromcopy.Scope{WithValues: true},
		`roles -0 ~4 since:4; "Members" -1 ~0; members -0 ~0 unchecked`)
	live.expectDifferences(from, fromcopy.Scope{Table: "public.members", WithValues: true}, "members -0 ~3 email:3")
	live.expectDifferences(from, fromcopy.Scope{}, `"Members" -1 ~0 unchecked`)
}

func TestComparisonReportsAFailedQueryAndLeavesTheCopyUsable(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	from := fromcopy.Connection{Conn: newOwnedDatabase(t, membersSQL).conn}
	live := newOwnedDatabase(t, membersSQL)

	var preview fromcopy.Preview
	failing := from.PreviewRestore(fromcopy.Selection{Table: "members", Condition: "1 / (id - 5) = 0"})
	if err := live.read(relation.StoreResult(&preview, failing)); err == nil {
		t.Error("got no error, want the division by zero")
	}
	live.expectDifferences(from, fromcopy.Scope{WithValues: true}, "")
}
