package rows_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const (
	manyRows = 3000
	// maxReadsPerRow is more than a change needs at any size. A scan for each row would need thousands.
	maxReadsPerRow = 500
)

// countReadsSQL counts the rows, index entries and pages that the session has read since its last report.
const countReadsSQL = `SELECT sum(pg_stat_get_xact_tuples_returned(oid) + pg_stat_get_xact_blocks_fetched(oid))::bigint
	FROM pg_class
	WHERE relkind IN ('r', 'i') AND relnamespace IN ('public'::regnamespace, 'dbbot_migrations'::regnamespace)`

// changeInLinearTime fails if the server reads too much. Unlike a time, that does not depend on the machine.
func (o *ownedDatabase) changeInLinearTime(action string, build func(saved.UndoTable) relation.TxFunc) {
	o.t.Helper()
	var before, after int64
	o.failOnError(action, o.change(func(u saved.UndoTable) relation.TxFunc {
		return func(ctx context.Context, tx *pgx.Conn) error {
			o.failOnError("count reads", tx.QueryRow(ctx, countReadsSQL).Scan(&before))
			if err := build(u)(ctx, tx); err != nil {
				return err
			}
			return tx.QueryRow(ctx, countReadsSQL).Scan(&after)
		}
	}))

	if reads := (after - before) / manyRows; reads > maxReadsPerRow {
		o.t.Errorf("%s: got %d reads for each row, want at most %d", action, reads, maxReadsPerRow)
	}
}

func (o *ownedDatabase) undoLastInLinearTime(action string) {
	o.t.Helper()
	earlier := o.last
	o.changeInLinearTime(action, func(u saved.UndoTable) relation.TxFunc {
		return saved.Undo{Of: earlier}.Run(u, 10*manyRows, &saved.ChangeResult{})
	})
}

// manyRowsSQL has indexes that PostgreSQL finds as good as the key while it believes that their table is empty.
var manyRowsSQL = fmt.Sprintf(`
	CREATE TABLE users (id int PRIMARY KEY, email text UNIQUE, team int, boss int REFERENCES users ON DELETE SET NULL)
		WITH (autovacuum_enabled = false);
	CREATE INDEX ON users (boss);
	CREATE TABLE likes (liker int REFERENCES users ON DELETE CASCADE, topic int, PRIMARY KEY (liker, topic))
		WITH (autovacuum_enabled = false);
	CREATE INDEX ON likes (topic);
	INSERT INTO users SELECT n, n || '@example.com', n %% 2, nullif(n + 1, %[1]d + 1) FROM generate_series(1, %[1]d) n;
	INSERT INTO likes SELECT id, id %% 2 FROM users;
	ANALYZE users, likes`, manyRows)

func (o *ownedDatabase) restoreAndUndoInLinearTime(name string, copied *ownedDatabase) {
	o.t.Helper()
	whole, damaged := copied.readState(), o.readState()

	o.changeInLinearTime(name+": restore", func(u saved.UndoTable) relation.TxFunc {
		from := fromcopy.Connection{Conn: copied.conn}
		return fromcopy.Restore(u, from, fromcopy.Selection{}, 10*manyRows, &saved.ChangeResult{})
	})
	o.expectState(name+": after the restore", whole)

	o.undoLastInLinearTime(name + ": undo")
	o.expectState(name+": after the undo", damaged)

	o.exec("ANALYZE users, likes")
	o.undoLastInLinearTime(name + ": undo of the undo")
	o.expectState(name+": after the undo of the undo", whole)
}

// holdTransactionOpen keeps the shared server from removing deleted rows from its indexes, until the test ends.
func holdTransactionOpen(t *testing.T) {
	t.Helper()
	newOwnedDatabase(t).exec("BEGIN", "SELECT txid_current()")
}

// The test has its own server, because open transactions of other tests would change the number of reads.
func TestRowsReturnInLinearTimeWhateverTheStatisticsSay(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := clustertest.Start(t, map[string]string{"autovacuum": "off"})
	copied := newOwnedDatabase(t, manyRowsSQL)

	for name, loss := range map[string][]string{
		"emptied_and_analysed": {"DELETE FROM users", "ANALYZE users, likes"},
		"emptied_and_vacuumed": {"DELETE FROM users", "VACUUM ANALYZE users, likes"},
		"nearly_emptied":       {"DELETE FROM users WHERE id > 2", "ANALYZE users, likes"},
		"only_the_children":    {"DELETE FROM likes", "ANALYZE likes"},
	} {
		clustertest.Exec(t, server.URL("postgres"), "CREATE DATABASE "+name)
		live := newOwnedDatabaseAt(t, server.URL(name), slices.Concat([]string{manyRowsSQL}, loss)...)
		live.restoreAndUndoInLinearTime(name, copied)
	}
}

func TestRowsReturnInLinearTimeWhileOlderTransactionIsOpen(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	copied := newOwnedDatabase(t, manyRowsSQL)
	holdTransactionOpen(t)

	for name, lossSQL := range map[string]string{
		"emptied":      "DELETE FROM users",
		"2 rows left":  "DELETE FROM users WHERE id > 2",
		"20 rows left": "DELETE FROM users WHERE id > 20",
	} {
		live := newOwnedDatabase(t, manyRowsSQL, lossSQL, "ANALYZE users, likes")
		live.restoreAndUndoInLinearTime(name, copied)
	}
}

func TestRowFixTakesLinearTimeIfStatisticsSayThatTableIsEmpty(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	holdTransactionOpen(t)
	fillSQL := fmt.Sprintf("INSERT INTO items SELECT n, n, n FROM generate_series(1, %d) n", manyRows)

	for _, sql := range []string{
		"UPDATE items SET price = 0",
		"UPDATE items SET place = place - 1",
		"DELETE FROM items",
		"DELETE FROM items USING (VALUES (1), (2)) twice WHERE price > 0",
	} {
		d := newOwnedDatabase(t,
			"CREATE TABLE items (id int PRIMARY KEY, place int UNIQUE, price int) WITH (autovacuum_enabled = false)",
			fillSQL, "DELETE FROM items", "ANALYZE items", fillSQL)
		before := d.readState()

		d.changeInLinearTime(sql, func(u saved.UndoTable) relation.TxFunc {
			statements := fix.Statements{{Node: parseStatement(t, sql), SQL: sql}}
			return fix.SaveRowsThenRun(u, statements, manyRows, &saved.ChangeResult{})
		})
		d.undoLastInLinearTime("undo of " + sql)
		d.expectState("after the undo of "+sql, before)
	}
}

// Each entry refers to the next one, which is on a later page.
func TestRestoreFromCopySkipsChainOfRowsAcrossPagesAndReportsProgress(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const schema = `CREATE TABLE entries (id int PRIMARY KEY, code text UNIQUE, next int REFERENCES entries);
		INSERT INTO entries SELECT n, 'c' || n, nullif(n + 1, 25001) FROM generate_series(1, 25000) n`
	live := newOwnedDatabase(t, schema, "TRUNCATE entries", "INSERT INTO entries VALUES (0, 'c12000')")
	from := fromcopy.Connection{Conn: newOwnedDatabase(t, schema).conn}

	var done saved.ChangeResult
	var reports []string
	report := func(phase string, done, total int64) {
		reports = append(reports, fmt.Sprint(phase, " ", done, "/", total))
	}
	live.failOnError("restore", live.change(func(u saved.UndoTable) relation.TxFunc {
		return fromcopy.Restore(u.WithProgress(report), from, fromcopy.Selection{}, 25_000, &done)
	}))

	const wantSkipped = "1 entries: taken, 11999 entries: no entries"
	if skipped := formatSkipped(done.Skipped); done.Rows != 13_000 || skipped != wantSkipped {
		t.Errorf("got %d rows, skipped %q; want 13000, skipped %q", done.Rows, skipped, wantSkipped)
	}
	for _, want := range []string{"Checking keys and unique values 20000/25000", "Reading rows 10000/13000"} {
		if !slices.Contains(reports, want) {
			t.Errorf("got the progress %q, want %q among it", reports, want)
		}
	}
}

// Rows that an undo removes itself do not count against the limit for rows that foreign keys change.
func TestUndoRemovesMoreRestoredChildrenThanRowFixMayChange(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	schema := fmt.Sprintf(`CREATE TABLE teams (id int PRIMARY KEY);
		CREATE TABLE events (id int PRIMARY KEY, team int REFERENCES teams ON DELETE CASCADE);
		INSERT INTO teams VALUES (1);
		INSERT INTO events SELECT n, 1 FROM generate_series(0, %d) n`, relation.MaxRows)
	live, copied := newOwnedDatabase(t, schema, "DELETE FROM teams"), newOwnedDatabase(t, schema)

	live.restore(copied, fromcopy.Selection{Table: "teams"})
	live.exec("INSERT INTO events VALUES (-1, 1)")
	preview, _ := live.undoLast()

	const want = "100001 events, referenced 1 teams [1]"
	if got := formatTables(preview.Forecast.ListReturnedTables()) + ", " + formatNamed(preview.Forecast); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestRestoreFromCopyComparesKeysAsTheirTypeDoes(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const schema = `CREATE TABLE people (name citext PRIMARY KEY, note text);
		CREATE TABLE pets (id int PRIMARY KEY, owner citext REFERENCES people ON DELETE CASCADE);
		CREATE TABLE codes (code text PRIMARY KEY, label text UNIQUE);
		CREATE TABLE uses (id int PRIMARY KEY, code text REFERENCES codes ON DELETE CASCADE);
		INSERT INTO people VALUES ('Ana', 'old'), ('Bob', 'old');
		INSERT INTO pets VALUES (1, 'ANA');
		INSERT INTO codes VALUES ('aB', 'first'), ('Ab', 'second');
		INSERT INTO uses VALUES (1, 'aB'), (2, 'Ab')`
	live, copied := newOwnedDatabase(t), newOwnedDatabase(t)
	for _, d := range []*ownedDatabase{live, copied} {
		clustertest.Exec(t, d.adminURL, "CREATE EXTENSION citext")
		d.exec(schema)
	}
	live.exec("DELETE FROM people", "INSERT INTO people VALUES ('bob', 'new')",
		"DELETE FROM codes", "INSERT INTO codes VALUES ('x', 'second')")

	_, done := live.restore(copied, fromcopy.Selection{})

	const wantRestored = "1 codes, 1 people, 1 pets, 1 uses"
	const wantSkipped = "1 codes: taken, 1 people: taken, 1 uses: no codes"
	if restored, skipped := formatTables(done.Tables), formatSkipped(done.Skipped); restored != wantRestored ||
		skipped != wantSkipped {
		t.Errorf("got %s, skipped %q; want %s, skipped %q", restored, skipped, wantRestored, wantSkipped)
	}
}

// Rows of different partitions have the same `ctid`.
func TestRestoreFromCopyTellsRowsOfPartitionsApart(t *testing.T) {
	t.Parallel()
	const schema = `CREATE TABLE events (id int PRIMARY KEY, note text) PARTITION BY HASH (id);
		CREATE TABLE events_0 PARTITION OF events FOR VALUES WITH (MODULUS 2, REMAINDER 0);
		CREATE TABLE events_1 PARTITION OF events FOR VALUES WITH (MODULUS 2, REMAINDER 1);
		INSERT INTO events SELECT n, 'old' FROM generate_series(1, 20) n`
	live := newOwnedDatabase(t, schema,
		"DELETE FROM events WHERE id < 4", "UPDATE events SET note = 'new' WHERE id = 9")
	copied := newOwnedDatabase(t, schema)
	damaged := live.readState()

	_, done := live.restore(copied, fromcopy.Selection{IncludeChanged: true})
	if done.Rows != 4 {
		t.Errorf("got %d restored rows, want 4", done.Rows)
	}
	live.expectState("after the restore", copied.readState())

	live.undoLast()
	live.expectState("after the undo", damaged)
}
