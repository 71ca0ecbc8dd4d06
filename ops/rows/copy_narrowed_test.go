package rows_test

import (
	"fmt"
	"testing"

	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/testkit"
)

// In each case with a loss, the new type holds the second value and NULL.
var typeChanges = []struct {
	from, to, first, second string
	isNarrowed              bool
}{
	{"numeric(12,2)", "numeric(12,0)", "9007.37", "5", true},
	{"numeric(12,2)", "real", "1234567.89", "5", true},
	{"varchar(20)", "varchar(3)", "abcdef", "abc", true},
	{"timestamp", "date", "2026-01-01 10:30", "2026-01-02", true},
	{"bigint", "double precision", "9007199254740993", "5", true},
	{"bigint", "double precision", "9223372036854775807", "5", true},
	{"numeric(12,2)[]", "integer[]", "{1.5}", "{2}", true},
	{"numeric(12,2)", "numeric(12,0)", "9007", "5", false},
	{"integer", "bigint", "2147483647", "5", false},
	{"integer", "numeric(12,2)", "7", "5", false},
	{"varchar(20)", "text", "abcdef", "", false},
	{"numeric(12,2)", "numeric(14,4)", "9007.37", "5", false},
	{"numeric", "numeric(12,2)", "1.5", "5", false},
	{"real", "double precision", "0.1", "NaN", false},
	{"timestamp", "timestamptz", "2026-01-01 10:30", "infinity", false},
	{"json", "jsonb", `{"b":1,  "a":2}`, "[]", false},
	{"json", "text", `{"b":1,  "a":2}`, "[]", false},
}

func TestComparisonFindsValuesThatANewTypeHasCut(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	copied := newOwnedDatabase(t)
	live := newOwnedDatabase(t)
	from := fromcopy.Connection{Conn: copied.conn}
	selection := fromcopy.Selection{Table: "rates", Columns: []string{"amount"}, IncludeChanged: true}

	const createSQL = `DROP TABLE IF EXISTS rates; CREATE TABLE rates (id int PRIMARY KEY, amount %s);
		INSERT INTO rates VALUES (1, '%s'), (2, '%s'), (3, NULL)`
	const alterSQL = "ALTER TABLE rates ALTER amount TYPE %[1]s USING amount::%[1]s"

	for _, tt := range typeChanges {
		t.Run(tt.from+" to "+tt.to, func(t *testing.T) {
			copied.t = t
			live.t = t
			create := fmt.Sprintf(createSQL, tt.from, tt.first, tt.second)
			copied.exec(create)
			live.exec(create, fmt.Sprintf(alterSQL, tt.to))

			var preview fromcopy.Preview
			live.failOnError("preview", live.read(relation.StoreResult(&preview, from.PreviewRestore(selection))))
			if got := preview.Differences[0].NarrowedColumns; (len(got) > 0) != tt.isNarrowed {
				t.Errorf("got the narrowed columns %v, want one: %t", got, tt.isNarrowed)
			}
			if !tt.isNarrowed {
				live.expectDifferences(from, fromcopy.Scope{WithValues: true}, "")
				return
			}
			live.expectDifferences(from, fromcopy.Scope{WithValues: true}, "rates -0 ~1 amount:1")

			live.exec("UPDATE rates SET amount = NULL WHERE id = 1", fmt.Sprintf(alterSQL, tt.from))
			live.restore(copied, selection)
			live.expectState("after the restore", copied.readState())
		})
	}
}

func TestAssignedColumnIsNotNarrowed(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const createSQL = "CREATE TABLE rates (id int PRIMARY KEY, amount numeric); INSERT INTO rates VALUES (1, 1.25)"
	live := newOwnedDatabase(t, createSQL, "DELETE FROM rates", "ALTER TABLE rates ALTER amount TYPE int")

	selection := fromcopy.Selection{Table: "rates", Assignments: "amount = round(amount * 100)"}
	preview, _ := live.restore(newOwnedDatabase(t, createSQL), selection)

	if got := preview.Differences[0].NarrowedColumns; len(got) > 0 {
		t.Errorf("got the narrowed columns %v, want none", got)
	}
}

func TestComparisonSkipsATableWhoseKeysWereCut(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const createSQL = `CREATE TABLE days (day timestamp PRIMARY KEY); INSERT INTO days VALUES ('2026-01-01 10:30');
		CREATE TABLE ids (id int PRIMARY KEY); INSERT INTO ids VALUES (1)`
	from := fromcopy.Connection{Conn: newOwnedDatabase(t, createSQL).conn}
	live := newOwnedDatabase(t, createSQL,
		"ALTER TABLE days ALTER day TYPE date", "ALTER TABLE ids ALTER id TYPE bigint")

	live.expectDifferences(from, fromcopy.Scope{WithValues: true}, "days uncompared")
}
