package endtoend

import (
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/ops/testkit"
)

// beginLargeUndoConversation gives carts 40 MB, with a required and indexed column note.
func beginLargeUndoConversation(t *testing.T) *worldtest.Conversation {
	t.Helper()
	testkit.SkipIfShort(t)
	t.Parallel()
	c := beginUndoConversation(t, "testdata/migrate_undo.yml", ", rehearse: rows", "",
		"    migrations:", "    backup: {store: \"file://${SHOP_STORE}\"}\n    migrations:")
	applyFile(c, 2, "20260102000000_notes", "ALTER TABLE carts ADD note text NOT NULL DEFAULT '', ADD body text; "+
		"CREATE INDEX by_note ON carts (note);")
	c.ExecInShop("INSERT INTO carts SELECT n, n, n, repeat('x', 1000) FROM generate_series(4, 40000) n; ANALYZE carts")
	return c
}

func approveUndo(c *worldtest.Conversation, icon, result string) {
	c.T.Helper()
	c.PlaySteps(
		"bot to everyone in the thread: The full plan is in this file. …",
		"bot to everyone in the thread: [plan-4.txt]",
		"lee clicks Approve",
		"bot to lee in a form: Approve #4 …",
		"lee writes: shop",
		"bot to everyone, finally: "+icon+" Undid … "+result+" … Request #4 · succeeded …",
		"bot to ana directly: "+icon+" Undid …")
}

func TestDroppedColumnOfLargeTableReturnsWithoutWarningOfLocks(t *testing.T) {
	c := beginLargeUndoConversation(t)
	c.PlaySteps(
		"the file 20260103000000_drop/migration.sql: ALTER TABLE carts DROP note;",
		"ana> /db migrate up shop",
		"bot to everyone, finally: ✋ … Can be undone for a week, with the old values. They take about … "+
			"in the database. Saving them adds less than a second to the lock of carts. … Request #3 · pending …",
		"lee clicks Approve",
		"bot to lee in a form: Approve #3 …",
		"lee writes: shop",
		"bot to everyone, finally: ✅ … You can undo this … Request #3 · succeeded …",
		"bot to ana directly: ✅ …",
		"the shop runs: DELETE FROM carts WHERE id = 5; INSERT INTO carts VALUES (0, 0)",
		"ana> /db undo 3 shop",
		"bot to everyone, finally: ✋ Undo …\n@U0ANA requests this for shop (production).\nValues: … "+
			"The values return in batches, while the application goes on. … "+
			"A prepared SELECT * on it fails once at the start, and once at the end. … Request #4 · pending …")
	approveUndo(c, "✅", "The schema changes are taken back.")
	c.PlaySteps("the shop says 39996 to: SELECT count(*)::text FROM carts WHERE note = id::text")
}

func TestBlockInLargeTableIsUndoneInBatches(t *testing.T) {
	c := beginLargeUndoConversation(t)
	c.PlaySteps(
		"the file 20260103000000_zero/migration.sql: DO $$ BEGIN UPDATE carts SET cents = 0; END $$;",
		"ana> /db migrate up shop",
		"bot to everyone, finally: ✋ … They take up to 256 MB in the database. "+
			"dbbot's trigger locks carts briefly, which can cancel a report on a replica. … Request #3 · pending …",
		"lee clicks Approve",
		"bot to everyone, finally: ✅ … You can undo this … Request #3 · succeeded …",
		"bot to ana directly: ✅ …",
		"the shop runs: UPDATE carts SET cents = -1 WHERE id = 5",
		"ana> /db undo 3 shop",
		"bot to everyone, finally: ✋ Undo … Undo does not return 1 row of carts, because of later writes: 5. … "+
			"The values return in batches, while the application goes on. … Request #4 · pending …")
	approveUndo(c, "🟠", "It has returned the old values to 39,999 rows of carts.")
	c.PlaySteps("the shop says 39999 to: SELECT count(*)::text FROM carts WHERE cents = id")
}
