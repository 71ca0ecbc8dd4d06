package reverse_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// postsSQL has rows on many pages.
const postsSQL = `CREATE TABLE posts (id int PRIMARY KEY, title text, likes int NOT NULL DEFAULT 0, body text);
	INSERT INTO posts SELECT n, 'title ' || n, n, repeat('x', 500) FROM generate_series(1, 400) n;`

func newLargeShop(t *testing.T, moreSQL string) *shop {
	t.Helper()
	t.Parallel()
	s := newShop(t, postsSQL+moreSQL)
	s.treatAllTablesAsLarge()
	return s
}

const lateWritesSQL = `UPDATE posts SET title = 'late' WHERE id IN (1, 200);
	UPDATE posts SET id = 1000 WHERE id = 100;
	DELETE FROM posts WHERE id = 300 OR id > 380 AND id < 1000;
	INSERT INTO posts VALUES (2000, 'new')`

func TestWritesBetweenTheEarlyCopyAndTheLockAreSaved(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	for name, c := range map[string]struct{ sql, maintenance string }{
		"dropped column":  {sql: "ALTER TABLE posts DROP title"},
		"dropped table":   {sql: "DROP TABLE posts"},
		"changed type":    {sql: "ALTER TABLE posts ALTER title TYPE varchar(3) USING title::varchar(3)"},
		"emptied first":   {sql: "UPDATE posts SET title = NULL; ALTER TABLE posts DROP title"},
		"truncated":       {sql: "TRUNCATE posts"},
		"shortened table": {sql: "DROP TABLE posts", maintenance: "VACUUM FREEZE posts"},
		"rewritten table": {sql: "ALTER TABLE posts DROP title", maintenance: "VACUUM FULL posts"},
		"fill before drop": {
			sql: "ALTER TABLE posts ADD name text; UPDATE posts SET name = title; ALTER TABLE posts DROP title",
		},
		"rename and writes": {
			sql: "ALTER TABLE posts RENAME title TO name; DO $$ BEGIN UPDATE posts SET name = ''; END $$",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newLargeShop(t, "")
			s.runOnceAt("begun", func() { // the file's transaction is then older than these writes
				s.write(lateWritesSQL)
				clustertest.Exec(t, s.url, c.maintenance)
			})
			s.migrate(c.sql)

			if since := s.undo(nil); describeSince(since) != "" {
				t.Errorf("dbbot counted %s", describeSince(since))
			}
			s.expectTwin()
			s.expectNoTemporaryObjects()
		})
	}
}

func TestValueOfARowDeletedBeforeTheDropDoesNotReturnToItsSuccessor(t *testing.T) {
	s := newLargeShop(t, "")
	s.runOnceAt("begun", func() { s.write("DELETE FROM posts WHERE id = 7") })
	s.migrate("ALTER TABLE posts DROP title")
	s.write("INSERT INTO posts (id) VALUES (7)")
	s.undo(nil)
	s.expectTwin()
}

func TestFailedFileLeavesNeitherCopyNorTrigger(t *testing.T) {
	testkit.SkipIfShort(t)
	s := newLargeShop(t, "")
	set := s.rehearse("ALTER TABLE posts DROP title; DO $$ BEGIN UPDATE notes SET body = 1 / length(body); END $$")
	clustertest.Exec(t, s.url, "UPDATE notes SET body = ''")

	var during string
	s.runOnceAt("begun", func() { during = s.listTemporaryObjects() })
	steps := apply.ParseSteps(s.upSteps)
	steps[0].Observer = reverse.NewRecorders(set, 1, time.Now())[0]
	if err := s.runSteps(steps); err == nil || during != "function index trigger trigger trigger" {
		t.Errorf("the run had the objects %q, and returned %v", during, err)
	}

	s.expectNoTemporaryObjects()
	const copiesSQL = "SELECT count(*)::text FROM pg_class WHERE relname LIKE 'kept%'"
	if copies := clustertest.QueryText(t, s.url, copiesSQL); copies != "0" {
		t.Errorf("%s undo tables are left", copies)
	}
}

const blockSQL = "DO $$ BEGIN UPDATE posts SET likes = 0 WHERE id <= 50; END $$"

func TestTriggerSavesOnlyTheWritesOfTheFile(t *testing.T) {
	s := newLargeShop(t, `ALTER TABLE posts ADD extra json; UPDATE posts SET extra = '"\u0000"' WHERE id = 1`)
	s.runOnceAt("begun", func() { s.write("UPDATE posts SET likes = -1 WHERE id = 60") })
	s.migrate("DO $$ BEGIN UPDATE posts SET extra = 'null' WHERE id <= 50; END $$")

	if saved := s.listReversesNewestFirst()[0].Tables[0]; saved.Updated != 50 {
		t.Errorf("saved rows = %+v, want 50 updated ones", saved.Changes)
	}
	s.undo(nil)
	const rowsSQL = "SELECT string_agg(concat(likes, extra), ' ' ORDER BY id) FROM posts WHERE id IN (1, 2, 60)"
	if rows := clustertest.QueryText(t, s.url, rowsSQL); rows != `1"\u0000" 2 -1` {
		t.Errorf("rows = %s", rows)
	}
}

func TestTriggerThatCannotGoYetIsNoPartOfTheSchema(t *testing.T) {
	testkit.SkipIfShort(t)
	s := newLargeShop(t, "")
	report := clustertest.Connect(t, s.url)
	s.runOnceAt("written", func() {
		_, err := report.Exec(t.Context(), "BEGIN; SELECT FROM posts LIMIT 1")
		testkit.FailOnError(t, err)
	})
	s.migrate(blockSQL)
	if left := s.listTemporaryObjects(); left != "function trigger trigger trigger" {
		t.Fatalf("beside the report, the objects are %q", left)
	}

	_, err := s.readSince()
	testkit.FailOnError(t, err)
	s.expectNoDrift()
	s.expectCompleteRehearsal()

	// In a restored backup, another session may have the number of the file's session.
	const attachSQL = `DO $$ BEGIN EXECUTE (SELECT format('CREATE TRIGGER restored AFTER UPDATE ON posts
		EXECUTE FUNCTION %s(%L)', oid::regproc, SESSION_USER) FROM pg_proc WHERE proname LIKE 'dbbot_undo%'); END $$`
	_, err = report.Exec(t.Context(), attachSQL+"; UPDATE posts SET likes = 1; ROLLBACK")
	testkit.FailOnError(t, err)

	testkit.FailOnError(t, s.service.DropLeftovers(t.Context(), "shop"))
	s.expectNoTemporaryObjects()
}

func TestWritesThatTheTriggerMissesEndTheUndo(t *testing.T) {
	testkit.SkipIfShort(t)
	s := newLargeShop(t, "")
	set := s.rehearse(`DO $$ BEGIN
		IF EXISTS (SELECT FROM events WHERE name = 'z') THEN
			EXECUTE 'ALTER TABLE posts DISABLE TRIGGER ' || 'USER';
		END IF;
		UPDATE posts SET likes = 0; END $$`)
	clustertest.Exec(t, s.url, "INSERT INTO events VALUES ('z')")

	if reason := s.apply(set); !strings.Contains(reason, "also wrote rows of posts") {
		t.Errorf("reason = %q", reason)
	}
	s.expectNoTemporaryObjects()
}

func TestRowsThatBeginToMatchALargeTableAreSavedByTheTrigger(t *testing.T) {
	testkit.SkipIfShort(t)
	s := newLargeShop(t, "")
	id := 1000
	s.afterSaving = func() {
		id++
		s.write(fmt.Sprintf("INSERT INTO posts (id, likes) VALUES (%d, 5)", id))
	}
	s.migrate("UPDATE posts SET likes = likes + 1 WHERE likes < 10")
	s.undo(nil)
	s.expectTwin()
	s.expectNoTemporaryObjects()
}

func TestStatementThatOutgrowsItsPlanIsSavedByTheTrigger(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	s := newShop(t, "CREATE TABLE votes (id int PRIMARY KEY, points int)")
	set := s.rehearse("UPDATE votes SET points = 0")
	clustertest.Exec(t, s.url, "INSERT INTO votes SELECT n, n FROM generate_series(1, 100001) n")

	if reason := s.apply(set); reason != "" {
		t.Fatal(reason)
	}
	s.undo(nil)
	if wrong := clustertest.QueryText(t, s.url, "SELECT count(*)::text FROM votes WHERE points <> id"); wrong != "0" {
		t.Errorf("%s rows are wrong", wrong)
	}
}

func TestWritesThatOnlyTheRealRowsReachAreSaved(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	for name, sql := range map[string]string{
		"loop": `DO $$ BEGIN
			FOR i IN 1..(SELECT count(*) FROM labels) LOOP UPDATE posts SET likes = 0; END LOOP; END $$`,
		"condition": "DO $$ BEGIN IF EXISTS (TABLE labels) THEN DELETE FROM posts WHERE id < 9; END IF; END $$",
		"fill": `ALTER TABLE posts ADD rank int;
			DO $$ BEGIN IF EXISTS (TABLE labels) THEN UPDATE posts SET rank = 1; END IF; END $$`,
		"function": `CREATE FUNCTION reset_post(int) RETURNS void LANGUAGE plpgsql
			AS $$ BEGIN UPDATE posts SET likes = 0 WHERE id = $1; END $$;
			SELECT reset_post(id) FROM labels`,
	} {
		t.Run(name, func(t *testing.T) {
			s := newLargeShop(t, "CREATE TABLE labels (id int)")
			set := s.rehearse(sql)
			s.write("INSERT INTO labels VALUES (1)")
			if reason := s.apply(set); reason != "" {
				t.Fatal(reason)
			}
			s.undo(nil)
			s.expectTwin()
		})
	}
}

func TestHiddenRowsOfALargeTableGiveNoUndo(t *testing.T) {
	testkit.SkipIfShort(t)
	s := newLargeShop(t, "ALTER TABLE posts ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY")
	if reason := s.apply(s.rehearse("ALTER TABLE posts DROP title")); !strings.Contains(reason, "hides rows of posts") {
		t.Errorf("reason = %q", reason)
	}
}

func TestLimitIsTheSizeOfTheSavedValues(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	// Each number takes a few bytes in the table, and 901 as text.
	const numbersSQL = `CREATE TABLE numbers (id int PRIMARY KEY, small int, large numeric);
		INSERT INTO numbers SELECT n, n, 1e900 FROM generate_series(1, 320000) n`
	s := newShop(t, "")
	clustertest.Exec(t, s.url, numbersSQL)

	for _, c := range []struct {
		column     string
		limitBytes int64
		want       string
	}{
		{"small", 0, ""},
		{"large", 0, "dbbot saves up to 256 MB. It saves more if"},
		{"large", 100 << 30, ""},
		{"large", 1 << 30, "dbbot saves up to 256 MB"},
		{"small", 1 << 20, "the server has"},
	} {
		s.room.Read = func(context.Context) (usedBytes, limitBytes int64) { return 0, c.limitBytes }
		s.treatAllTablesAsLarge()
		s.removeFiles()

		var reason string
		if set := s.rehearse("ALTER TABLE numbers DROP " + c.column); set.Obstacle != nil {
			reason = set.Obstacle.Reason
		}
		if !strings.Contains(reason, c.want) || (c.want == "" && reason != "") {
			t.Errorf("%s with %v: reason = %q, want %q", c.column, ops.Bytes(c.limitBytes), reason, c.want)
		}
	}
}

func TestLaterValuesOfAChangedTypeAreCastOrNamed(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	const setupSQL = `CREATE TYPE size AS ENUM ('s', 'l');
		CREATE TABLE shirts (id int PRIMARY KEY, price int, cents numeric(6, 2), code varchar(3), size size);
		INSERT INTO shirts VALUES (1, 1, 1.25, 'a', 's'), (2, 2, 2.25, 'b', 'l')`

	for name, c := range map[string]struct{ sql, later, named, destroyed, rows string }{
		"an edited row keeps its value": {
			sql:   "ALTER TABLE shirts ALTER cents TYPE int",
			later: "UPDATE shirts SET cents = 9 WHERE id = 2",
			named: "edited shirts [2]",
			rows:  "(1,1,1.25,a,s) (2,2,9.00,b,l)",
		},
		"a computed value may be in the wrong unit": {
			sql:   "ALTER TABLE shirts ALTER cents TYPE int USING cents * 100",
			later: "INSERT INTO shirts (id, cents) VALUES (3, 300)",
			named: "under conversion shirts.cents [3]",
			rows:  "(1,1,1.25,a,s) (2,2,2.25,b,l) (3,,300.00,,)",
		},
		"a longer text is cut, and kept": {
			sql:       "ALTER TABLE shirts ALTER code TYPE text",
			later:     "UPDATE shirts SET code = 'abcdef' WHERE id = 1; UPDATE shirts SET code = 'ok' WHERE id = 2",
			destroyed: "destroyed 1 shirts code",
			rows:      "(1,1,1.25,abc,s) (2,2,2.25,ok,l)",
		},
		"a number does not fit": {
			sql:   "ALTER TABLE shirts ALTER price TYPE bigint",
			later: "UPDATE shirts SET price = id * 2000000000::bigint",
			named: "unfit shirts.price [2]",
		},
		"a label does not fit": {
			sql:   "ALTER TABLE shirts ALTER size TYPE text; DROP TYPE size",
			later: "UPDATE shirts SET size = 'xl' WHERE id = 1; UPDATE shirts SET size = 's' WHERE id = 2",
			named: "unfit shirts.size [1]",
		},
	} {
		runWithBothSizes(t, name, setupSQL, func(t *testing.T, s *shop) {
			s.migrate(c.sql)
			clustertest.Exec(t, s.url, c.later)
			s.rehearsesUndo = c.rows != ""

			since, err := s.tryUndo(nil)
			destroyed := describeSince(reverse.LaterWrites{Destroyed: since.Destroyed})
			if named := formatNamed(since.Rows); named != c.named || destroyed != c.destroyed {
				t.Errorf("named = %q and %q, want %q and %q", named, destroyed, c.named, c.destroyed)
			}
			if (err != nil) != (c.rows == "") {
				t.Fatalf("the undo returned %v", err)
			}

			rows := clustertest.QueryText(t, s.url, "SELECT string_agg(s::text, ' ' ORDER BY id) FROM shirts s")
			if err == nil && rows != c.rows {
				t.Errorf("rows = %s, want %s", rows, c.rows)
			}
		})
	}
}

// expectCompleteRehearsal tries a further file.
func (s *shop) expectCompleteRehearsal() {
	s.t.Helper()
	steps := apply.ParseSteps([]planner.Step{{Migration: planner.Migration{
		Name: "999_next",
		Up:   &planner.File{SQL: []byte("UPDATE posts SET body = '' WHERE id = 1")},
	}}})

	session := s.service.NewSession("shop")
	defer session.Close()
	trace := session.Rehearse(s.t.Context(), review.ToParsedSteps(steps), review.Merged)
	if len(trace.Gaps) > 0 || trace.Failure != nil || trace.Reverses.Reverses[0] == nil {
		s.t.Errorf("the rehearsal has %+v, %+v and %+v", trace.Gaps, trace.Failure, trace.Reverses.Obstacle)
	}
}

func (s *shop) expectNoDrift() {
	s.t.Helper()
	session := s.service.NewSession("shop")
	defer session.Close()
	drift, err := session.ReadDrift(s.t.Context())
	if text := fmt.Sprintf("%+v", drift); err != nil || strings.Contains(text, "dbbot_undo") {
		s.t.Errorf("drift = %s, %v", text, err)
	}
}
