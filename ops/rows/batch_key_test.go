package rows_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const (
	timeKeySQL = `CREATE TABLE things (
			id int, at timestamptz, total int DEFAULT 1, note text, PRIMARY KEY (at, id));
		INSERT INTO things SELECT n, timestamptz '2026-01-01' + n * interval '1.000001 s'
			FROM generate_series(1, 300) n`

	partitionKeySQL = `CREATE TABLE things (
			id int, status text DEFAULT 'open', total int DEFAULT 1, note text, PRIMARY KEY (id, status))
		PARTITION BY LIST (status);
		CREATE TABLE open_things PARTITION OF things FOR VALUES IN ('open');
		CREATE TABLE paid_things PARTITION OF things DEFAULT;
		INSERT INTO things SELECT generate_series(1, 300)`
)

func TestBatchesAreRefusedIfKeyMayMove(t *testing.T) {
	t.Parallel()
	const fillSQL = "UPDATE things SET note = 'a' WHERE note IS NULL"
	for _, test := range []struct{ table, trigger, sql, want string }{
		{thingsSQL, "NEW.id := NEW.id + 1000", fillSQL, "can change the key column id"},
		{thingsSQL, "SELECT 1, 2 INTO NEW.total, NEW.id", fillSQL, "can change the key column id"},
		{thingsSQL, "NEW := jsonb_populate_record(NEW, '{}')", fillSQL, "can change the key column id"},
		{timeKeySQL, "NEW.at = now()", fillSQL, "can change the key column at"},
		{timeKeySQL, "NULL", multiplySQL, "has the time at"},
		{partitionKeySQL, "NULL", multiplySQL, "has the partition column status"},
		{partitionKeySQL, "NULL", "UPDATE open_things SET total = total + 1", "has the partition column status"},

		{thingsSQL, "IF NEW.id = 1 THEN NEW.note := NEW.id; END IF", multiplySQL, ""},
		{thingsSQL, "NEW.id := 0", "DELETE FROM things", ""},
		{timeKeySQL, "NULL", fillSQL, ""},
		{timeKeySQL, "NULL", "UPDATE things SET total = 5", ""},
		{partitionKeySQL, "NULL", multiplySQL + " WHERE total < 50", ""},
		{partitionKeySQL, "NULL", "DELETE FROM things", ""},
	} {
		d := newOwnedDatabase(t, test.table, triggerPrefix+test.trigger+beforeEachRow)
		_, err := d.previewBatches(test.sql)
		if got := fmt.Sprint(err); (err == nil) != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s with %s: got %s, want %q", test.sql, test.trigger, got, test.want)
		}
	}
}

func TestResumedBatchesFindEachRowOfTimeKey(t *testing.T) {
	t.Parallel()
	const sql = multiplySQL + " WHERE total < 50"
	d := newOwnedDatabase(t, timeKeySQL)

	d.stopBatchesHalfway(sql)
	_, err := d.runBatches(sql, neverStop)
	d.failOnError(sql, err)
	d.expectText(distinctTotals, "100")
}

// The trigger changes after the approval.
func TestBatchIsRolledBackIfRowsGetLaterKeys(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, thingsSQL, triggerPrefix+"NULL"+beforeEachRow)
	const moveSQL = `CREATE OR REPLACE FUNCTION f() RETURNS trigger LANGUAGE plpgsql
		AS 'BEGIN NEW.id := NEW.id + 1000; RETURN NEW; END'`

	_, err := d.runBatches(multiplySQL, onceAfter(50, func() error {
		return d.conn.PgConn().Exec(t.Context(), moveSQL).Close()
	}))
	if err == nil {
		t.Error("got no error, want a stop")
	}
	d.expectText("SELECT max(id) || ' ' || max(total) FROM things", "300 100")
}

func TestKeyOfExtensionOutsideSearchPathFindsEachRow(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"(email)", "(shop, email)", "(email, shop)"} {
		d := newOwnedDatabase(t)
		clustertest.Exec(t, d.adminURL, `CREATE SCHEMA extensions; CREATE EXTENSION citext SCHEMA extensions;
			GRANT USAGE ON SCHEMA extensions TO PUBLIC`)
		d.exec(`CREATE TABLE things (email extensions.citext, shop int, total int DEFAULT 1, PRIMARY KEY `+key+`)`,
			"INSERT INTO things SELECT (ARRAY['anna', 'Bob'])[n % 2 + 1] || n, n % 3 FROM generate_series(1, 300) n")

		d.stopBatchesHalfway(multiplySQL)
		_, err := d.runBatches(multiplySQL, neverStop)
		d.failOnError(key, err)
		d.expectText(distinctTotals, "100")

		// The key stays the same for PostgreSQL, so the undo must find that row.
		d.run("UPDATE things SET total = 0 WHERE shop = 1")
		d.exec("UPDATE things SET email = upper(email::text)")
		d.undoLast()
		d.expectText(distinctTotals, "100")
	}
}
