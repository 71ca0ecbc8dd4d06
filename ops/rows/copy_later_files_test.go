package rows_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

const beforeLaterFileSQL = `
	CREATE TABLE orders (id int PRIMARY KEY, total int, seen int);
	CREATE TABLE sums (id int PRIMARY KEY, total int);
	CREATE VIEW order_ids AS SELECT id FROM orders;
	CREATE TABLE dbbot_migrations.orders (total int);
	CREATE OR REPLACE PROCEDURE use_cents() LANGUAGE sql AS 'UPDATE orders SET total = total * 100';
	INSERT INTO orders SELECT n, n, n FROM generate_series(1, 9) n`

// laterFiles has what the preview says about each file. Meanwhile, the application has changed seen in all rows.
var laterFiles = []struct{ want, sql string }{
	{"written", "UPDATE orders SET total = total * 100"},
	{"named", "DELETE FROM PUBLIC.ORDERS WHERE total > 8"},
	{"named", "TRUNCATE orders"},
	{"named", "INSERT INTO orders VALUES (20, 1, 1) ON CONFLICT DO NOTHING"},
	{"named", "INSERT INTO orders SELECT 20 WHERE NOT EXISTS (SELECT FROM orders WHERE id = 20)"},
	{"named", "DELETE FROM orders WHERE id IN (SELECT max(id) FROM orders); UPDATE sums SET total = 0"},
	{"written", "INSERT INTO orders VALUES (2, 1, 1) ON CONFLICT (id) DO UPDATE SET total = 0"},
	{"written", "DELETE FROM orders WHERE id = 9; UPDATE orders SET total = 0"},
	{"written", "DELETE FROM orders WHERE id = 9; INSERT INTO orders VALUES (9, 900, 0)"},
	{"written", "INSERT INTO sums SELECT id, total FROM orders; DELETE FROM orders WHERE id = 9"},
	{"written", "DELETE FROM orders WHERE id = 9; DO $$ BEGIN EXECUTE 'UPDATE orders SET total = 0'; END $$"},
	{"written", "WITH changed AS (UPDATE orders SET total = 0 RETURNING id) SELECT count(*) FROM changed"},
	{"written", "ALTER TABLE orders ALTER total TYPE int USING total * 100"},
	{"written", `DO $$ BEGIN FOR i IN 1..2 LOOP UPDATE orders SET total = length('a\b'); END LOOP; END $$`},
	{"written", "CALL use_cents()"},
	{"named", "CREATE FUNCTION f() RETURNS void LANGUAGE sql AS 'DELETE FROM orders'; SELECT f(); DROP FUNCTION f"},
	{"written", "ALTER TABLE orders RENAME TO x; UPDATE x SET total = 0; ALTER TABLE x RENAME TO orders"},
	{"read", "INSERT INTO sums SELECT id, total FROM orders"},
	{"read", "INSERT INTO sums SELECT id FROM order_ids"},
	{"read", "UPDATE sums SET total = (SELECT sum(total) FROM orders)"},
	{"read", "DROP TABLE sums; CREATE TABLE sums AS TABLE orders"},
	{"read", "DO $$ DECLARE r record; BEGIN FOR r IN TABLE orders LOOP INSERT INTO sums SELECT r.id; END LOOP; END $$"},
	{"maybe", "DO $$ BEGIN EXECUTE format('UPDATE %I SET total = 0', 'ord' || 'ers'); END $$"},
	{"named", "DO $$ BEGIN EXECUTE 'DELETE FROM orders WHERE id = 9'; END $$"},
	{"maybe", "DO $$ BEGIN EXECUTE 'DELETE FROM orders WHERE id = ' || 9; END $$"},
	{"", "DO $$ BEGIN EXECUTE 'DELETE FROM sums WHERE id = 9'; END $$"},
	{"", "DO $$ BEGIN EXECUTE format('CREATE POLICY p ON %I FOR UPDATE USING (true)', 'orders'); END $$"},
	{"", "DO $$ BEGIN ALTER TABLE sums ADD FOREIGN KEY (id) REFERENCES orders ON UPDATE CASCADE; END $$"},
	{"", "UPDATE sums SET total = 0; SELECT count(*) FROM orders -- UPDATE orders SET total = 0"},
	{"", "UPDATE dbbot_migrations.orders SET total = 0"},
	{"", "ALTER TABLE orders ADD note text DEFAULT ''; CREATE INDEX ON orders (total); CREATE VIEW v AS TABLE orders"},
	{"", "CREATE FUNCTION unused() RETURNS void LANGUAGE sql AS 'DELETE FROM orders'"},
	{"", "ALTER TABLE orders RENAME total TO amount"},
	{"", "ALTER TABLE orders ALTER total TYPE bigint USING total::bigint"},
	{"unconfirmed", "ALTER TABLE orders RENAME seen TO visits"},
	{"unconfirmed", "ALTER TABLE orders ALTER seen TYPE bigint"},
	{"asks for cents", "ALTER TABLE orders RENAME total TO cents; UPDATE orders SET cents = 100 WHERE cents = 1"},
	{"asks for cents", "UPDATE orders SET total = 100 WHERE total = 1; ALTER TABLE orders RENAME total TO cents"},
	{"asks for total", "ALTER TABLE orders ALTER total TYPE bigint USING greatest(total, 2)"},
	{"asks for total", "ALTER TABLE orders RENAME total TO old_total; ALTER TABLE orders ADD total int"},
}

func TestPreviewNamesOnlyLaterFilesThatConcernRestoredRows(t *testing.T) {
	t.Parallel()
	copied, live := newOwnedDatabase(t, beforeLaterFileSQL), newOwnedDatabase(t)

	for _, tt := range laterFiles {
		live.exec("DROP TABLE IF EXISTS orders, sums, dbbot_migrations.orders CASCADE", beforeLaterFileSQL)
		from := fromcopy.Connection{Conn: copied.conn}
		const lastFileSQL = "SELECT max(relfilenode)::bigint FROM pg_class"
		live.failOnError(lastFileSQL, live.conn.QueryRow(t.Context(), lastFileSQL).Scan(&from.LastFileNode))

		live.exec("DELETE FROM orders WHERE id = 1", "UPDATE orders SET seen = 0", tt.sql)
		from.LaterFiles = []relation.LaterFile{{Name: "later", Script: script.Parse([]byte(tt.sql))}}

		if got := live.describeMissedFile(from); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.sql, got, tt.want)
		}
	}
}

func (o *ownedDatabase) describeMissedFile(from fromcopy.Connection) string {
	var preview fromcopy.Preview
	err := o.read(relation.StoreResult(&preview, from.PreviewRestore(fromcopy.Selection{Table: "orders"})))
	refusal, isMisfit := errors.AsType[*fromcopy.MisfitError](err)

	switch {
	case isMisfit:
		return "asks for " + refusal.Misfits[0].Column
	case err != nil:
		return err.Error()
	case slices.ContainsFunc(preview.Differences[0].AlteredColumns, isUnconfirmed):
		return "unconfirmed"
	case len(preview.MissedFiles) == 0:
		return ""
	case !preview.MissedFiles[0].NeedsValues:
		return "named"
	case len(preview.MissedFiles[0].Written) > 0:
		return "written"
	case len(preview.MissedFiles[0].Read) > 0:
		return "read"
	}
	return "maybe"
}

func isUnconfirmed(column relation.AlteredColumn) bool { return !column.IsConfirmed }
