package rows_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
)

const accountsSchemaSQL = `CREATE TABLE users (id int PRIMARY KEY, email text UNIQUE, plan text, password text, edits int DEFAULT 0);
	CREATE TABLE orders (id int PRIMARY KEY, user_id int REFERENCES users ON DELETE CASCADE);
	CREATE TABLE members (team int, user_id int REFERENCES users, PRIMARY KEY (team, user_id));
	INSERT INTO users SELECT n, n || '@x', 'pro', 'old' FROM generate_series(1, 4) n;
	INSERT INTO orders VALUES (1, 1), (2, 2), (3, 2); INSERT INTO members VALUES (7, 2)`

const usersSQL = "SELECT string_agg(concat_ws(' ', id, plan, password), ', ' ORDER BY id) FROM users"

func TestUndoRestoresOnlyChangedColumnsAndNamesLaterChanges(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, accountsSchemaSQL)
	d.run("UPDATE users SET plan = 'free', edits = edits + 1")
	statement := d.last
	if got, want := d.readText("SELECT was::text FROM "+statement.String()+" LIMIT 1"), `{"plan": "pro", "edits": "0"}`; got != want {
		t.Errorf("got the saved row %s, want %s", got, want)
	}
	d.exec(`UPDATE users SET password = 'new', edits = edits + 1 WHERE id = 1; UPDATE users SET plan = 'team', password = 'new' WHERE id = 2;
		DELETE FROM users WHERE id = 4; ALTER TABLE users DROP email`)

	preview, _ := d.undoLast()
	later := formatNamed(preview.Forecast)
	const wantLater = "edited 2 users [1 2], gone 1 users [4]"
	const want = "1 free new, 2 team new, 3 pro old"
	if got := d.readText(usersSQL); got != want || later != wantLater {
		t.Errorf("got %s and the later changes %s, want %s", got, later, want)
	}

	d.failOnError("undo of all", d.change(func(u saved.UndoTable) relation.TxFunc {
		return saved.Undo{Of: statement, OverwritesEdits: true}.Run(u, 2, &saved.ChangeResult{})
	}))
	if got, want := d.readText(usersSQL), "1 pro new, 2 pro new, 3 pro old"; got != want {
		t.Errorf("after the undo of all: got %s, want %s", got, want)
	}
}

func TestSeriesIsUndoneAlthoughTheApplicationWroteBetweenItsStatements(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, accountsSchemaSQL)
	series := saved.UndoTable{Request: 100, RequestedAt: time.Now()}
	limits := fix.SeriesLimits{Tables: []string{"public.users"}, Rows: 20}
	for _, sql := range []string{"UPDATE users SET plan = 'free' WHERE id > 2", "UPDATE users SET edits = 1 WHERE id = 3", "DELETE FROM users WHERE id = 4"} {
		d.failOnError(sql, d.change(func(u saved.UndoTable) relation.TxFunc {
			return fix.RunInSeries(u, series, limits,
				fix.Statements{{Node: parseStatement(t, sql), SQL: sql}}, 2, &saved.ChangeResult{})
		}))
		d.exec("UPDATE users SET password = 'new'", "ALTER TABLE users ADD IF NOT EXISTS note text")
	}

	d.last = series
	d.undoLast()
	if got, want := d.readText(usersSQL), "1 pro new, 2 pro new, 3 pro new, 4 pro new"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestStatementsThatMergeAccountsRunAndAreUndoneTogether(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newOwnedDatabase(t, accountsSchemaSQL)
	before := d.readState()
	merge := []string{
		"UPDATE orders SET user_id = 1 WHERE user_id = 2", "INSERT INTO members SELECT team, 1 FROM members WHERE user_id = 2",
		"DELETE FROM members WHERE user_id = 2", "DELETE FROM users WHERE id = 2", "UPDATE users SET email = '2@x' WHERE id = 1",
	}

	if _, err := d.runTogether(append(merge[:4:4], "UPDATE users SET email = '3@x' WHERE id = 1")...); err == nil {
		t.Error("got no error for a taken address")
	}
	d.expectState("after the failure of the last statement", before)

	effects, err := d.runTogether(merge...)
	d.failOnError("merge", err)
	got := strings.Join(ops.Map(effects, func(e fix.StatementEffect) string {
		return formatTables(e.ChangedTables())
	}), "; ")
	if want := "2 orders; 1 members; 1 members; 1 users; 1 users"; got != want {
		t.Errorf("got the rows %s, want %s", got, want)
	}
	d.undoLast()
	d.expectState("after the undo", before)
}

func TestPreviewHasQueryForOldAndNewValuesOfFewRows(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, accountsSchemaSQL, "INSERT INTO orders SELECT n, 1 FROM generate_series(10, 30) n")
	for sql, want := range map[string]string{
		"UPDATE users u SET plan = upper(plan), edits = 1.6 FROM orders o WHERE o.user_id = u.id AND o.id = 2": "(2,pro,PRO,0,2)",
		"UPDATE users SET edits = DEFAULT WHERE id < 3":                                                        "(1,0) (2,0)",
		"DELETE FROM orders WHERE id = 3":                                                                      "(3,2)",
		"DELETE FROM orders":                                                                                   "",
	} {
		effect, err := d.preview(sql)
		d.failOnError(sql, err)

		got := ""
		if effect.ValuesSQL != "" {
			got = d.readText("SELECT string_agg(t::text, ' ') FROM (" + effect.ValuesSQL + ") t")
		}
		if got != want {
			t.Errorf("%s: got %q from %s, want %q", sql, got, effect.ValuesSQL, want)
		}
	}
}
