package git

import (
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
)

func TestChangeBeginsAtCommonAncestorEvenIfThatIsOldOrLacksFolder(t *testing.T) {
	testkit.SkipIfShort(t)
	r := newTestRepository(t)
	first := r.commit("Page", "web/page.js")
	merged := r.commit("Orders", "db/1_orders.up.sql")
	for range searchDepths[0] {
		r.runGit("commit", "--allow-empty", "-m", "Other work")
	}
	r.runGit("switch", "--create", "old", first)
	r.commit("Gifts", "db/2_gifts.up.sql")
	r.runGit("switch", "--orphan", "unrelated")
	r.commit("Gifts", "db/2_gifts.up.sql")
	r.runGit("switch", "main")

	folder := r.folder("db")
	folder.IsAfterMerge = true
	for branch, want := range map[string]string{"old": first, "unrelated": ""} {
		folder.Revision = branch
		if set := loadFolder(t, folder); joinMigrationNames(set) != "1_orders 2_gifts" || set.Change.AncestorID != want {
			t.Errorf("%s: got %s after %q, want both migrations after %q", branch, joinMigrationNames(set), set.Change.AncestorID, want)
		}
	}

	folder.Revision = merged
	if change := loadFolder(t, folder).Change; change != nil {
		t.Errorf("a merged commit has the change %+v, want none", change)
	}
}
