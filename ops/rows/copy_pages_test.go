package rows_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestRestoreFromCopyRestoresColumnsOfLargeTableInPages(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const schema = `CREATE TABLE users (team text, id int, phone text UNIQUE, credits int, PRIMARY KEY (team, id));
		INSERT INTO users SELECT 't' || n / 20, n, CASE WHEN n > 10 THEN 'p' || n END, n FROM generate_series(1, 35) n;
		CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE division_by_zero; END';`
	const loss = `ALTER TABLE users DROP phone; ALTER TABLE users ADD phone text UNIQUE; DELETE FROM users WHERE id = 33;
		UPDATE users SET credits = 0 WHERE id IN (2, 12, 32); INSERT INTO users VALUES ('t9', 1, 0, 'p15'), ('t9', 2, 0, 'p25');
		CREATE TRIGGER fail BEFORE UPDATE ON users FOR EACH ROW EXECUTE FUNCTION fail()`
	const stateSQL = "SELECT concat_ws(' ', count(*), count(*) FILTER (WHERE phone = 'p' || id), sum(credits)) FROM users"
	live, copied := newOwnedDatabase(t, schema, loss), newOwnedDatabase(t, schema)
	from := fromcopy.Connection{Conn: copied.conn, PageRows: 10}
	before := live.readState()
	phones, credits := []string{"phone"}, []string{"credits"}

	for _, tt := range []struct {
		columns                 []string
		condition, estimate     string
		restored, skipped, want string
	}{
		{phones, "", "&{10 35}", "22 users", "2 users: taken", "36 22 551"}, // no row of the first page differs
		{phones, "phone IS NULL AND users.id > 15", "&{10 19}", "18 users", "1 users: taken", "36 18 551"},
		{credits, "", "&{10 35}", "3 users", "", "36 0 597"},
		{credits, "credits = 0", "<nil>", "3 users", "", "36 0 597"},
		{nil, "credits IN (0, 33)", "<nil>", "4 users", "", "37 3 630"},
		{nil, "id > 0", "<nil>", "24 users", "2 users: taken", "37 23 630"},
	} {
		preview, done := live.restoreFrom(from,
			fromcopy.Selection{Table: "users", IncludeChanged: true, Columns: tt.columns, Condition: tt.condition})
		got := fmt.Sprint(preview.Estimate, preview.Triggers.Disabled, formatTables(done.Tables),
			formatSkipped(done.Skipped), live.readText(stateSQL))
		if want := fmt.Sprint(tt.estimate, " [fail]", tt.restored, tt.skipped, tt.want); got != want {
			t.Errorf("%v where %s: got %s, want %s", tt.columns, tt.condition, got, want)
		}
		live.undoLast()
		live.expectState("after the undo", before)
	}

	err := live.change(func(u saved.UndoTable) relation.TxFunc {
		return fromcopy.Restore(u, from,
			fromcopy.Selection{Table: "users", IncludeChanged: true, Columns: phones}, 15, &saved.ChangeResult{})
	})
	if !strings.Contains(ops.ErrorMessage(err, ""), "at most 15 were approved") {
		t.Errorf("got %v, want a refusal of more rows than were approved", err)
	}
	live.expectState("after the refusal", before)
}
