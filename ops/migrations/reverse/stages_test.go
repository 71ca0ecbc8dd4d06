package reverse_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func (s *shop) describeReturn() reverse.Return {
	s.t.Helper()
	since, err := s.readSince()
	testkit.FailOnError(s.t, err)
	choices := reverse.Choices{LargeTables: since.LargeTables, AppliesDeletions: since.Rows.MayLackParents()}
	return s.listReversesNewestFirst()[0].DescribeReturn(choices)
}

func TestApplicationWritesBetweenTheBatchesOfAColumn(t *testing.T) {
	s := newLargeShop(t, `ALTER TABLE posts ALTER title SET NOT NULL, ADD edits int DEFAULT 0;
		CREATE FUNCTION count_post() RETURNS trigger LANGUAGE plpgsql
			AS $$ BEGIN NEW.edits := OLD.edits + 1; RETURN NEW; END $$;
		CREATE TRIGGER count_post BEFORE UPDATE ON posts FOR EACH ROW EXECUTE FUNCTION count_post()`)
	s.migrate("ALTER TABLE posts DROP title, DROP likes")
	insert := func(id string) {
		clustertest.Exec(t, s.url, "INSERT INTO posts (id) VALUES ("+id+")")
		clustertest.Exec(t, s.twinURL, "INSERT INTO posts (id, title) VALUES ("+id+", 'chosen')")
	}
	insert("1000")

	s.runOnceAt("undo batch", func() {
		const columnsSQL = `SELECT count(*)::text FROM pg_attribute
			WHERE attrelid = 'posts'::regclass AND attname = 'title'`
		if clustertest.QueryText(t, s.url, columnsSQL) != "0" {
			t.Error("the column has its name before its values")
		}
		s.expectNoDrift()
		insert("1001")
		s.write("UPDATE posts SET body = 'edited' WHERE id IN (1, 399); DELETE FROM posts WHERE id IN (2, 398)")
		s.write("UPDATE posts SET id = 1002 WHERE id = 3")
	})
	s.undo(map[string]string{"posts.title": "chosen"})
	s.expectTwin()
	s.expectNoTemporaryObjects()
}

func TestStoppedUndoContinuesAndLeavesNoRule(t *testing.T) {
	testkit.SkipIfShort(t)
	s := newLargeShop(t, "ALTER TABLE posts ADD UNIQUE (title), ADD CHECK (likes > 0)")
	s.migrate("ALTER TABLE posts DROP title, DROP likes")

	s.killAt("begun")
	if _, err := s.tryUndo(nil); err == nil || !strings.Contains(err.Error(), "the next Undo continues") {
		t.Errorf("the killed undo returned %v", err)
	}
	if left := s.listTemporaryObjects(); left != "column column" {
		t.Errorf("after the kill, the objects are %q", left)
	}

	const versionsSQL = "SELECT string_agg(xmin::text, ' ' ORDER BY id) FROM posts"
	filled := clustertest.QueryText(t, s.url, versionsSQL)
	s.undo(nil)
	if clustertest.QueryText(t, s.url, versionsSQL) != filled {
		t.Error("the second undo has written the rows again")
	}
	s.expectTwin()
	s.expectNoTemporaryObjects()
}

func TestTemporaryColumnGoesWithItsSavedValues(t *testing.T) {
	testkit.SkipIfShort(t)
	s := newLargeShop(t, "CREATE TYPE mood AS ENUM ('good'); ALTER TABLE posts ADD mood mood DEFAULT 'good'")
	s.migrate("ALTER TABLE posts DROP mood; DROP TYPE mood")
	s.killAt("undo batch")
	if _, err := s.tryUndo(nil); err == nil || s.listTemporaryObjects() != "column type" {
		t.Fatalf("the killed undo returned %v, and left %q", err, s.listTemporaryObjects())
	}

	s.expectCompleteRehearsal()
	nextWeek := time.Now().Add(saved.UndoTTL + time.Hour)
	testkit.FailOnError(t, s.service.DropExpiredUndoTables(t.Context(), "shop", nextWeek))
	s.expectNoTemporaryObjects()
}

func TestManyChangedRowsReturnInBatchesThatSurviveAKill(t *testing.T) {
	testkit.SkipIfShort(t)
	s := newLargeShop(t, "")
	s.migrate("DO $$ BEGIN UPDATE posts SET likes = 0; DELETE FROM posts WHERE id > 350; END $$")
	s.write("UPDATE posts SET likes = -1 WHERE id = 200")

	s.killAt("undo batch")
	_, err := s.tryUndo(nil)
	const someSQL = "SELECT (bool_or(likes > 0) AND bool_or(likes = 0))::text FROM posts"
	if err == nil || clustertest.QueryText(t, s.url, someSQL) != "true" {
		t.Errorf("the killed undo returned %v, and has not returned only some rows", err)
	}

	s.undo(nil)
	s.expectTwin()
	if named := formatNamed(s.readOutcome()); named != "edited posts [200]" {
		t.Errorf("named = %q", named)
	}
}

func TestTablesThatATemporaryColumnWouldHarmReturnInOneTransaction(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	for name, c := range map[string]struct {
		setup      string
		hasBatches bool
	}{
		"ordinary":        {"", true},
		"published":       {"CREATE PUBLICATION feed FOR TABLE posts", false},
		"unchecked check": {"ALTER TABLE posts ADD CHECK (likes > 0) NOT VALID", false},
		"domain":          {"CREATE DOMAIN word AS text; ALTER TABLE posts ALTER title TYPE word", false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newLargeShop(t, c.setup)
			s.migrate("ALTER TABLE posts DROP title")

			described := s.describeReturn()
			if described.HasBatches != c.hasBatches || (described.LockedTime == 0) != c.hasBatches {
				t.Errorf("return = %+v", described)
			}
			s.undo(nil)
			s.expectTwin()
		})
	}
}

func TestIndexesAndConstraintsOfALargeTableNeedNoLongLock(t *testing.T) {
	testkit.SkipIfShort(t)
	s := newLargeShop(t, `ALTER TABLE posts ADD author int REFERENCES customers,
			ADD CONSTRAINT one_title UNIQUE (title), ADD CONSTRAINT liked CHECK (likes > 0);
		CREATE INDEX by_likes ON posts (likes)`)
	s.migrate(`DROP INDEX by_likes; ALTER TABLE posts DROP CONSTRAINT one_title, DROP CONSTRAINT liked,
		DROP CONSTRAINT posts_author_fkey, ALTER likes DROP NOT NULL`)

	var before string
	s.runOnceAt("begun", func() { before = s.listTemporaryObjects() })
	s.undo(nil)
	if before != "constraint constraint constraint index index" {
		t.Errorf("before the transaction, the objects are %q", before)
	}
	s.expectTwin()
}

func TestReturningReferenceWithoutItsParentIsEmptiedAndNamed(t *testing.T) {
	testkit.SkipIfShort(t)
	s := newLargeShop(t, `ALTER TABLE posts ADD author int REFERENCES customers ON DELETE SET NULL;
		UPDATE posts SET author = id WHERE id < 10`)
	s.migrate("ALTER TABLE posts DROP author")
	s.write("DELETE FROM customers WHERE id = 7")

	if described := s.describeReturn(); !described.HasBatches {
		t.Errorf("return = %+v", described)
	}
	s.undo(nil)
	s.expectTwin()
	if named := formatNamed(s.readOutcome()); named != "loses reference posts [7]" {
		t.Errorf("named = %q", named)
	}
}

func TestBatchesHideNoLateValueOfANewColumn(t *testing.T) {
	testkit.SkipIfShort(t)
	s := newLargeShop(t, "")
	s.migrate("ALTER TABLE posts ADD name text; UPDATE posts SET name = title; ALTER TABLE posts DROP title")
	clustertest.Exec(t, s.url, "UPDATE posts SET name = 'in the backup' WHERE id = 5")
	clustertest.WaitUntil(t, "no older transaction is open", func() bool { // dbbot also saves what follows such one
		const sql = "SELECT (age(xmin) > age(pg_snapshot_xmin(pg_current_snapshot())::xid))::text FROM posts"
		return clustertest.QueryText(t, s.url, sql+" WHERE id = 5") == "true"
	})
	s.runOnceAt("undo stage", func() { clustertest.Exec(t, s.url, "UPDATE posts SET name = 'late' WHERE id = 300") })

	s.undo(nil)
	s.expectTwin()
	late := s.readOutcome().ListNamed(saved.WrittenLate)
	values := ops.Map(late, func(c saved.Count) string {
		return clustertest.QueryText(t, s.url, "SELECT string_agg(was ->> 'name', ', ') FROM "+c.Rule)
	})
	if strings.Join(values, ", ") != "late" {
		t.Errorf("late values = %q", values)
	}
}

func TestDroppedTableIsFilledBeforeAnyLockAndSeenByNobody(t *testing.T) {
	testkit.SkipIfShort(t)
	s := newLargeShop(t, "ALTER TABLE posts ENABLE ROW LEVEL SECURITY; REVOKE ALL ON posts FROM visitor")
	s.migrate("DROP TABLE posts; ALTER TABLE orders ADD note text")

	sql := s.listReversesNewestFirst()[0].FormatSQL(reverse.Choices{})
	if strings.Index(sql, "ADD CONSTRAINT posts_pkey") > strings.Index(sql, "DROP COLUMN note") {
		t.Errorf("orders is locked too early:\n%s", sql)
	}
	s.runOnceAt("written", func() {
		if clustertest.QueryText(t, s.url, "SELECT (to_regclass('posts') IS NULL)::text") != "true" {
			t.Error("others see the table before the commit")
		}
	})
	s.undo(nil)
	s.expectTwin()
}
