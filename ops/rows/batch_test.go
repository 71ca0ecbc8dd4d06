package rows_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/batch"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const (
	thingsSQL = `CREATE TABLE things (id int PRIMARY KEY, total int DEFAULT 1, note text);
		INSERT INTO things SELECT generate_series(1, 300)`
	multiplySQL     = "UPDATE things SET total = total * 100"
	distinctTotals  = "SELECT string_agg(DISTINCT total::text, ' ') FROM things"
	triggerPrefix   = "CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN "
	afterEachRow    = "; RETURN NEW; END $$; CREATE TRIGGER f AFTER UPDATE ON things FOR EACH ROW EXECUTE FUNCTION f()"
	beforeEachRow   = "; RETURN NEW; END $$; CREATE TRIGGER f BEFORE UPDATE ON things FOR EACH ROW EXECUTE FUNCTION f()"
	selfReferenceOf = "ALTER TABLE things ADD parent int REFERENCES things "
)

var errTestStop = errors.New("stopped by the test")

func (o *ownedDatabase) previewBatches(sql string) (preview batch.Preview, err error) {
	statement := fix.Statement{Node: parseStatement(o.t, sql), SQL: sql, MayShowKeys: true}
	err = o.read(relation.StoreResult(&preview, batch.PreviewRun(statement)))
	return preview, err
}

// runBatches requests a statement, and continues its position. beforeBatch gets the passed keys, and may end the run.
func (o *ownedDatabase) runBatches(sql string, beforeBatch func(keys int64) error) (batch.Result, error) {
	o.t.Helper()
	preview, err := o.previewBatches(sql)
	o.failOnError("preview of "+sql, err)

	statement := fix.Statement{Node: parseStatement(o.t, sql), SQL: sql}
	start := batch.Start{Earlier: preview.Position.Request, Continues: preview.Position.IsUnfinished()}
	o.failOnError("start of "+sql, o.change(func(next saved.UndoTable) relation.TxFunc {
		return batch.StartRun(statement, next.Request, start)
	}))
	return newBatchRun(statement, o.last.Request, o.url, beforeBatch).Run(o.t.Context())
}

func newBatchRun(s fix.Statement, request int64, url string, beforeBatch func(int64) error) batch.Run {
	return batch.Run{
		Statement:     s,
		Request:       request,
		CountsMatches: true,
		Report:        func(fix.Position, int64, string) {},
		CheckServer:   func(_ context.Context, keys int64) (string, error) { return "", beforeBatch(keys) },
		Connect: func(ctx context.Context) (*pgx.Conn, error) {
			conn, err := pgx.Connect(ctx, url+"&default_query_exec_mode=exec&synchronous_commit=on")
			if err != nil {
				return nil, errors.Join(ops.ErrUnavailable, err)
			}
			return conn, nil
		},
	}
}

func neverStop(int64) error { return nil }

// onceAfter calls do before the first batch after some keys.
func onceAfter(keys int64, do func() error) func(int64) error {
	isDone := false
	return func(passed int64) error {
		if isDone || passed < keys {
			return nil
		}
		isDone = true
		return do()
	}
}

func (o *ownedDatabase) stopBatchesHalfway(sql string) {
	o.t.Helper()
	_, err := o.runBatches(sql, onceAfter(50, func() error { return errTestStop }))
	if !errors.Is(err, errTestStop) {
		o.t.Fatalf("%s: got %v, want the stop", sql, err)
	}
}

func (o *ownedDatabase) expectText(sql, want string) {
	o.t.Helper()
	if got := o.readText(sql); got != want {
		o.t.Errorf("%s = %s, want %s", sql, got, want)
	}
}

func TestResumedBatchesLeaveSameRowsAsOneStatement(t *testing.T) {
	t.Parallel()
	for _, key := range []string{
		"PRIMARY KEY (id)", "PRIMARY KEY (u)", `PRIMARY KEY (size, "Name")`, "PRIMARY KEY (size, found, span)",
		`UNIQUE ("Name"), ALTER "Name" SET NOT NULL`,
	} {
		d := newOwnedDatabase(t, `CREATE TABLE "My Order" AS
			SELECT n * 977 - 5000 AS id, md5(n::text)::uuid AS u, n % 3 AS size, n % 7 AS found, 1 AS total,
				NULL AS note, 'it''s \' || n AS "Name", n * interval '1.000001 s' AS span
			FROM generate_series(1, 600) n`,
			`CREATE TABLE expected AS TABLE "My Order"`, `ALTER TABLE "My Order" ADD `+key)

		for _, sql := range []string{
			`UPDATE "My Order" SET total = total * 100 WHERE note IS NULL OR size = 1 RETURNING id`,
			`UPDATE public."My Order" t SET note = '$$ 100%s where' FROM (VALUES (1), (1)) v (id) WHERE v.id = t.size`,
			"WITH s AS (SELECT 2 AS n WHERE true) UPDATE \"My Order\" SET total = -(total + (TABLE s)) -- all\n",
			`DELETE FROM "My Order" p USING (VALUES (0)) v (n) WHERE p.id % 3 = n`,
		} {
			d.stopBatchesHalfway(sql)
			result, err := d.runBatches(sql, neverStop)
			d.failOnError(key+": "+sql, errors.Join(err, result.CountErr))

			tag, err := d.conn.Exec(t.Context(), strings.Replace(sql, `"My Order"`, "expected", 1))
			d.failOnError(sql, err)
			if result.ChangedRows != tag.RowsAffected() {
				t.Errorf("%s: %s changed %d rows, want %d", key, sql, result.ChangedRows, tag.RowsAffected())
			}
			d.expectText(`SELECT (ARRAY(SELECT t::text FROM "My Order" t ORDER BY id) =
				ARRAY(SELECT t::text FROM expected t ORDER BY id))::text`, "true")
		}
	}
}

func TestBatchesAreRefusedIfTheyCouldChangeResult(t *testing.T) {
	t.Parallel()
	const reads = "reads other rows of"
	const sums = "CREATE TABLE sums (id int PRIMARY KEY, n int); "
	for _, test := range []struct{ setup, sql, want string }{
		{"", "UPDATE things SET id = id + 1000", "key column id"},
		{"", "UPDATE things SET total = (SELECT max(total) FROM things)", reads},
		{"CREATE VIEW v AS TABLE things", "DELETE FROM things WHERE total < (SELECT avg(total) FROM v)", reads},
		{
			`CREATE VIEW v AS TABLE things;
			CREATE FUNCTION g() RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT max(total) FROM v); END'`,
			"UPDATE things SET total = g()",
			reads,
		},
		{triggerPrefix + "SELECT count(*) INTO NEW.total FROM things" + beforeEachRow, multiplySQL, reads},
		{triggerPrefix + "DELETE FROM things WHERE id = NEW.id + 1" + afterEachRow, multiplySQL, "writes to things"},
		{sums + triggerPrefix + "DELETE FROM sums" + afterEachRow, multiplySQL + " + (SELECT n FROM sums)", reads},
		{sums + "CREATE RULE r AS ON DELETE TO things DO ALSO DELETE FROM sums", "DELETE FROM things", "A rule"},
		{selfReferenceOf, "DELETE FROM things", "through parent"},
		{selfReferenceOf + "ON DELETE SET NULL", "DELETE FROM things WHERE parent IS NULL", "through parent"},
		{
			"CREATE TABLE parts (id int PRIMARY KEY, thing int REFERENCES things ON DELETE CASCADE)",
			"DELETE FROM things WHERE (SELECT count(*) FROM parts) > 5",
			reads,
		},
		{"", "DELETE FROM things WHERE random() < 0.5", "random"},

		{selfReferenceOf + "ON DELETE SET NULL", "DELETE FROM things WHERE total = 1", ""},
		{selfReferenceOf + "ON DELETE CASCADE", "DELETE FROM things WHERE parent IS NULL", ""},
		{selfReferenceOf, "UPDATE things SET parent = 1", ""},
		{"", "WITH things AS (SELECT 1 AS n) UPDATE public.things SET total = (TABLE things)", ""},
		{triggerPrefix + "NEW.note := now()" + beforeEachRow, multiplySQL, ""},
		{sums + triggerPrefix + "UPDATE sums SET n = (SELECT sum(total) FROM things)" + afterEachRow, multiplySQL, ""},
		{"", "UPDATE things SET note = gen_random_uuid() WHERE note IS NULL", ""},
	} {
		_, err := newOwnedDatabase(t, thingsSQL, test.setup).previewBatches(test.sql)
		if got := fmt.Sprint(err); (err == nil) != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s; %s: got %s, want %q", test.setup, test.sql, got, test.want)
		}
	}
}

func TestPreviewKnowsWhetherChangedRowsStillMatch(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, thingsSQL, "UPDATE things SET note = 'A' WHERE id > 100")
	for sql, wantsExcluded := range map[string]bool{
		multiplySQL:                       false,
		multiplySQL + " WHERE total > 0":  false,
		multiplySQL + " WHERE id > 0":     false,
		multiplySQL + " WHERE total < 50": true,
		"UPDATE things SET note = '+1' || note WHERE note NOT LIKE '+%'":      true,
		"UPDATE things t SET note = lower(t.note) WHERE note <> lower(note)":  true,
		"UPDATE things SET total = total * 100, note = '' WHERE note IS NULL": true,
		"UPDATE things SET note = 'B' WHERE note <> 'C'":                      false,
		"DELETE FROM things WHERE id > 5":                                     true,

		multiplySQL + " FROM (VALUES (1)) v WHERE total > 0":                 false,
		"UPDATE things SET note = '' FROM (VALUES (1)) v WHERE note IS NULL": true,
	} {
		preview, err := d.previewBatches(sql)
		d.failOnError(sql, err)
		if preview.ExcludesChangedRow != wantsExcluded {
			t.Errorf("%s: excludes changed rows = %t, want %t", sql, preview.ExcludesChangedRow, wantsExcluded)
		}
	}
}

func TestLockedRowOnlyDelaysBatches(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, thingsSQL)
	holder := clustertest.Connect(t, d.url)
	const lockSQL = "BEGIN; SELECT FROM things WHERE id = 200 FOR UPDATE"
	d.failOnError("lock", holder.PgConn().Exec(t.Context(), lockSQL).Close())

	attemptsAtRow := 0
	_, err := d.runBatches(multiplySQL, func(keys int64) error {
		if keys == 199 {
			attemptsAtRow++
		}
		if attemptsAtRow != 4 {
			return nil
		}
		return holder.PgConn().Exec(t.Context(), "COMMIT").Close()
	})
	d.failOnError("run", err)
	d.expectText(distinctTotals, "100")
	if attemptsAtRow < 4 {
		t.Errorf("got %d attempts at the locked row, want 4", attemptsAtRow)
	}
}

func TestBatchesStopIfTheirTableChanges(t *testing.T) {
	t.Parallel()
	const reload = "CREATE TEMP TABLE old AS TABLE things; TRUNCATE things; INSERT INTO things TABLE old"
	for _, test := range []struct {
		change, want string
		asks         bool
	}{
		{"ALTER TABLE things ADD more int", "altered things", false},
		{triggerPrefix + "NEW.note := ''" + beforeEachRow, "altered things", false},
		{"CREATE TABLE parts (thing int REFERENCES things)", "altered things", false},
		{"ALTER TABLE things ALTER total TYPE bigint", "replaced", true},
		{"ALTER TABLE things DROP total, ADD total int", "replaced", true},
		{reload, "replaced", true},
		{"ALTER TABLE things RENAME TO old; CREATE TABLE things (LIKE old INCLUDING ALL)", "replaced", true},
		{"CREATE INDEX ON things (note); ANALYZE things; ALTER TABLE things ALTER note SET DEFAULT ''", "<nil>", false},
	} {
		d := newOwnedDatabase(t, thingsSQL)
		_, err := d.runBatches(multiplySQL, onceAfter(50, func() error {
			d.exec(test.change)
			return nil
		}))
		if !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s: got %v, want %q", test.change, err, test.want)
		}

		preview, err := d.previewBatches(multiplySQL)
		d.failOnError("preview after "+test.change, err)
		if preview.IsReplaced != test.asks || (test.asks && preview.LastKey == "") {
			t.Errorf("%s: got %+v, want a question with the last key: %t", test.change, preview, test.asks)
		}
	}
}

func TestBatchesNameDroppedTableAndRestoredPosition(t *testing.T) {
	t.Parallel()
	const rewind = `DO $$ BEGIN EXECUTE (SELECT 'UPDATE dbbot_migrations.' || tablename || ' SET batches = 1'
		FROM pg_tables WHERE schemaname = 'dbbot_migrations'); END $$`
	for _, change := range []string{"DROP TABLE things", "DROP SCHEMA dbbot_migrations CASCADE", rewind} {
		d := newOwnedDatabase(t, thingsSQL)
		_, err := d.runBatches(multiplySQL, onceAfter(50, func() error {
			d.exec(change)
			return nil
		}))
		if !strings.Contains(fmt.Sprint(err), "replaced, rewritten or restored things") {
			t.Errorf("%s: got %v, want a stop that names the change", change, err)
		}
	}
}

func TestBatchesEndAtLastKeyOfStartAndAllowNewPartitions(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, "CREATE TABLE things (id int PRIMARY KEY, total int DEFAULT 1) PARTITION BY RANGE (id)",
		"CREATE TABLE a PARTITION OF things FOR VALUES FROM (1) TO (100)",
		"CREATE TABLE b PARTITION OF things FOR VALUES FROM (100) TO (301) PARTITION BY RANGE (id)",
		"CREATE TABLE b1 PARTITION OF b DEFAULT", "INSERT INTO things SELECT generate_series(1, 300)")
	d.conn = clustertest.Connect(t, d.url+"&default_query_exec_mode=exec") // with empty caches

	result, err := d.runBatches(multiplySQL+" WHERE total = 1", onceAfter(50, func() error {
		d.exec("CREATE TABLE c PARTITION OF things DEFAULT", "INSERT INTO things VALUES (301), (302)")
		return nil
	}))
	d.failOnError("run", err)
	if result.ChangedRows != 300 || result.MatchingRows != 2 {
		t.Errorf("got %d changed and %d matching rows, want 300 and 2", result.ChangedRows, result.MatchingRows)
	}
}

func TestOtherSpellingOfStatementFindsItsPosition(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, thingsSQL)
	d.stopBatchesHalfway(multiplySQL)

	const sameSQL = "update public.\"things\"\n  set TOTAL=total*100 /* again */ returning id"
	if _, err := d.preview(sameSQL); !errors.Is(err, relation.ErrTooManyRows) {
		t.Errorf("preview in one transaction: got %v, want a refusal, although the rows are few", err)
	}
	other, err := d.previewBatches("UPDATE things SET total = 100 * total")
	d.failOnError("preview", err)
	if !slices.Equal(other.OtherRequests, []int64{1}) {
		t.Errorf("got the other requests %v, want 1", other.OtherRequests)
	}

	_, err = d.runBatches(sameSQL, neverStop)
	d.failOnError("run", err)
	d.expectText(distinctTotals, "100")
}

func TestStoredPositionOfVersion1Continues(t *testing.T) {
	t.Parallel()
	const table = "dbbot_migrations.positions_c0067c1f6d8dffbf"
	d := newOwnedDatabase(t, thingsSQL, multiplySQL+" WHERE id <= 120",
		`CREATE TABLE `+table+` (digest text PRIMARY KEY, version int, request bigint, first_request bigint,
			batches bigint, changed_rows bigint, last_key jsonb, end_key jsonb, table_marks text[],
			is_finished boolean)`,
		`INSERT INTO `+table+` VALUES ('9b0dd38b6cdeb0ae0b28dea25978444e32e6b9aa1c941f8bff25a903b01ac64e',
			1, 7, 7, 9, 120, '{"id": "120"}', '{"id": "300"}', '{"column 1 id 23 0", "column 2 total 23 0"}', false)`)

	preview, err := d.previewBatches(multiplySQL)
	d.failOnError("preview", err)
	result, err := d.runBatches(multiplySQL, neverStop)
	d.failOnError("run", err)
	if preview.IsReplaced || preview.Rows != 180 || result.ChangedRows != 300 {
		t.Errorf("got %+v and %+v, want 180 more rows", preview, result)
	}
	d.expectText(distinctTotals, "100")
}

func TestOnlyReadersOfTableSeeUnfinishedPosition(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, thingsSQL)
	reader, _ := clustertest.NewRole(t, d.adminURL, "reader", "")
	stranger, _ := clustertest.NewRole(t, d.adminURL, "stranger", "")
	d.exec("GRANT USAGE ON SCHEMA public, dbbot_migrations TO PUBLIC", "GRANT SELECT ON things TO "+reader)
	mayReadSQL := fmt.Sprintf(`SELECT concat(has_table_privilege('%s', oid, 'SELECT'),
		has_table_privilege('%s', oid, 'SELECT')) FROM pg_class WHERE relname ~ '^positions_[^_]*$'`, reader, stranger)

	for range 2 {
		d.stopBatchesHalfway(multiplySQL)
		d.expectText(mayReadSQL, "tf")

		_, err := d.runBatches(multiplySQL, neverStop)
		d.failOnError("run", err)
		d.expectText(mayReadSQL, "tt")
		preview, err := d.previewBatches(multiplySQL)
		d.failOnError("preview", err)
		if preview.Position.LastKey != nil || preview.Position.EndKey != nil {
			t.Errorf("got %+v, want no keys after the end", preview.Position)
		}
	}
}

func TestSecondRunTakesOverAndFirstOneStops(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, thingsSQL)
	_, err := d.runBatches(multiplySQL, onceAfter(50, func() error {
		_, err := d.runBatches(multiplySQL, neverStop)
		return err
	}))
	if !strings.Contains(fmt.Sprint(err), "Request #2 has taken over") {
		t.Errorf("got %v, want a stop", err)
	}
	d.expectText(distinctTotals, "100")
}

func TestBatchesGoOnAfterLostSessionAndCrashOfServer(t *testing.T) {
	t.Parallel()
	server := clustertest.Start(t, map[string]string{"restart_after_crash": "on"})
	d := newOwnedDatabaseAt(t, server.URL("postgres"), thingsSQL)
	sessionSQL := fmt.Sprintf("FROM pg_stat_activity WHERE usename = '%s' AND pid <> %d", d.role, d.conn.PgConn().PID())

	terminate := onceAfter(20, func() error {
		d.exec("SELECT pg_terminate_backend(pid, 10000) " + sessionSQL)
		return nil
	})
	crash := onceAfter(100, func() error { return syscall.Kill(int(d.conn.PgConn().PID()), syscall.SIGKILL) })
	_, err := d.runBatches(multiplySQL, func(keys int64) error {
		if err := errors.Join(terminate(keys), crash(keys)); err != nil || keys < 100 {
			return err
		}
		clustertest.WaitUntil(t, "the crash", func() bool { return d.conn.Ping(t.Context()) != nil })
		return nil
	})
	d.failOnError("run", err)

	clustertest.WaitUntil(t, "the restart", func() bool {
		d.conn, err = pgx.Connect(t.Context(), d.url)
		return err == nil
	})
	defer func() { d.failOnError("close", d.conn.Close(t.Context())) }()
	d.expectText(distinctTotals, "100")
}
