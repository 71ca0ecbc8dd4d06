package reverse_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// messagesSQL creates a table of 60 MB, which is too large for a copy and for a rehearsal, between two small ones.
const messagesSQL = `CREATE TABLE messages (
		id int PRIMARY KEY,
		customer_id int NOT NULL REFERENCES customers ON DELETE CASCADE,
		body text,
		is_read boolean NOT NULL DEFAULT false);
	INSERT INTO messages SELECT n, CASE WHEN n % 1000 = 0 THEN 20 ELSE 1 END, repeat('x', 450)
		FROM generate_series(1, 120000) n;
	CREATE TABLE pins (
		id int PRIMARY KEY,
		message_id int REFERENCES messages ON DELETE SET NULL,
		note text NOT NULL);
	INSERT INTO pins SELECT n, n * 1000, 'note' FROM generate_series(1, 100) n;
	ANALYZE messages;`

func TestLimitCountsTheChangeAndNotTheTable(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	const checksumSQL = `SELECT concat_ws(' ', (SELECT sum(hashtext(t::text)) FROM messages t),
		(SELECT sum(hashtext((id, message_id, note)::text)) FROM pins t), (SELECT count(*) FROM customers))`
	s := newShop(t, messagesSQL)
	s.rehearsesUndo = true
	want := clustertest.QueryText(t, s.url, checksumSQL)

	for _, sql := range []string{
		"UPDATE messages SET body = '' WHERE id % 500 = 7",
		"DELETE FROM customers WHERE id = 20",
		"UPDATE pins SET message_id = message_id + 1",
		"DROP TABLE pins",
		"ALTER TABLE pins DROP message_id",
		"ALTER TABLE pins DROP note",
		"INSERT INTO messages SELECT -id, id, 'new' FROM customers",
		"ALTER TABLE messages RENAME body TO text; ALTER TABLE messages RENAME TO posts; " +
			"UPDATE posts SET text = 'a' WHERE id > 119990; DELETE FROM posts WHERE id > 119995",
		"ALTER TABLE messages ADD size int; UPDATE messages SET size = nullif(id % 9000, 0); " +
			"DELETE FROM messages WHERE size IS NULL; ALTER TABLE messages ALTER size SET NOT NULL",

		// These need the trigger of dbbot.
		"UPDATE messages SET is_read = true",
		"DELETE FROM customers WHERE id = 1",
		"DO $$ BEGIN UPDATE messages SET is_read = true WHERE id = 1; END $$",
		"UPDATE messages SET is_read = true WHERE random() < 0.001",
		`CREATE FUNCTION mark() RETURNS trigger LANGUAGE plpgsql
			AS $$ BEGIN UPDATE messages SET is_read = true WHERE id = NEW.message_id; RETURN NEW; END $$;
		CREATE TRIGGER mark AFTER UPDATE ON pins FOR EACH ROW EXECUTE FUNCTION mark();
		UPDATE pins SET note = '' WHERE id = 99`,
	} {
		s.migrate(sql)
		s.undo(nil)
		if got := clustertest.QueryText(t, s.url, checksumSQL); got != want || len(s.readOutcome().Named) > 0 {
			t.Fatalf("%s: checksum = %s, want %s. Unreturned: %+v", sql, got, want, s.readOutcome().Named)
		}
		s.removeFiles()
	}
}

func TestSavingAStatementWaitsForNoWriterOfOtherRows(t *testing.T) {
	t.Parallel()
	s := newShop(t, "")
	set := s.rehearse("UPDATE customers SET tags = NULL WHERE id = 1; DELETE FROM orders WHERE id = 1")

	const writesSQL = `BEGIN; UPDATE customers SET tags = NULL WHERE id = 2;
		INSERT INTO orders (customer_id, total) VALUES (1, 1)`
	_, err := clustertest.Connect(t, s.url).Exec(t.Context(), writesSQL)
	testkit.FailOnError(t, err)

	if reason := s.apply(set); reason != "" {
		t.Errorf("reason = %q, want an undo", reason)
	}
}

func TestSavingKeepsTheSettingsAndDeferredConstraintsOfTheFile(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	s := newShop(t, parcelsSQL)
	s.migrate(`SET LOCAL TimeZone = 'Asia/Tokyo'; SET LOCAL DateStyle = 'German'; SET LOCAL extra_float_digits = -5;
		UPDATE parcels SET customer_id = 99 WHERE id = 1;
		DELETE FROM orders WHERE id = 3;
		UPDATE parcels SET unit = current_setting('TimeZone') WHERE id = 2;
		INSERT INTO customers (id, email) VALUES (99, 'late')`)
	if unit := clustertest.QueryText(t, s.url, "SELECT unit FROM parcels WHERE id = 2"); unit != "Asia/Tokyo" {
		t.Errorf("the file ran in the zone %s", unit)
	}
	s.undo(nil)
	s.expectTwin()
}

// Each attempt saves one order, and then another one matches instead.
func TestFileRunsAgainIfOtherRowsMatchAfterTheSaving(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	for _, swaps := range []int{1, 3} {
		s := newShop(t, "")
		set := s.rehearse("UPDATE orders SET total = 0 WHERE id = (SELECT reply_to FROM notes WHERE id = 2)")

		remaining := swaps
		s.afterSaving = func() {
			s.recorders[0].SetMaxCheapAttempt(time.Hour)
			if remaining > 0 {
				remaining--
				s.write("UPDATE notes SET reply_to = reply_to + 1 WHERE id = 2")
			}
		}
		if reason := s.apply(set); reason != "" || remaining > 0 {
			t.Fatalf("reason = %q with %d swaps left, want an undo", reason, remaining)
		}
		s.undo(nil)
		s.expectTwin()
	}
}

func TestSeedFileWithManyStatementsCopiesItsTable(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	s := newShop(t, "")
	set := s.rehearse(strings.Repeat("UPDATE orders SET total = total + 1 WHERE id = 1;\n", 300))
	if r := set.Reverses[0]; len(r.ListWatchedStatements()) != 1 {
		t.Errorf("the saver stops at %d statements, want one", len(r.ListWatchedStatements()))
	}
	if reason := s.apply(set); reason != "" {
		t.Fatal(reason)
	}
	s.undo(nil)
	s.expectTwin()
}

// The application inserts a row in each attempt, and an attempt is not cheap. Only the table's copy ends that.
func TestUpdateBesideSteadyInsertsKeepsItsUndo(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	s := newShop(t, "")
	const sql = "UPDATE orders SET total = total + 1 + length(pg_sleep(CASE id WHEN 1 THEN 1.1 ELSE 0 END)::text)"
	set := s.rehearse(sql)

	inserts := 0
	s.afterSaving = func() {
		if len(s.recorders[0].ListLockedTables()) == 0 { // otherwise the insert would wait for the file
			inserts++
			s.write("INSERT INTO orders (customer_id, total) VALUES (1, 1)")
		}
	}
	if reason := s.apply(set); reason != "" || inserts != 1 {
		t.Fatalf("reason = %q after %d attempts without a copy, want an undo after one", reason, inserts)
	}
	s.undo(nil)
	s.expectTwin()
}

func TestUndoIsRefusedIfCrashHasEmptiedUnloggedValues(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	s := newShop(t, "")
	s.execAsSuperuser("CREATE PUBLICATION everything FOR ALL TABLES")
	s.migrate("UPDATE orders SET total = 0 WHERE id = 1")

	const publishedSQL = "SELECT count(*)::text FROM pg_publication_tables WHERE schemaname = 'dbbot_migrations'"
	if published := clustertest.QueryText(t, s.url, publishedSQL); published != "0" {
		t.Errorf("%s of dbbot's tables are published", published)
	}
	_, err := s.readSince()
	testkit.FailOnError(t, err)

	clustertest.Exec(t, s.url, "TRUNCATE "+s.listReversesNewestFirst()[0].UndoTable) // like the recovery
	if _, err := s.readSince(); err == nil || !strings.Contains(err.Error(), "A crash or failover has lost") {
		t.Errorf("got %v, want the loss of the saved values", err)
	}
}
