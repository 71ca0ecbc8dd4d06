package apply

import (
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// waysOn are what a team can do with the undone file 2, which has multiplied the price of 5 by 1000 instead of 100.
var waysOn = map[string]struct {
	change                 func(files map[int]undoFile)
	wantApplied, wantPrice string
}{
	"revert": {
		change: func(files map[int]undoFile) {
			delete(files, 2)
			files[3] = undoFile{title: "fee", up: "UPDATE price SET n = n + 1;"}
		},
		wantApplied: "price fee",
		wantPrice:   "6",
	},
	"edit": {
		change: func(files map[int]undoFile) {
			files[2] = undoFile{title: "cents", up: "UPDATE price SET n = n * 100;"}
		},
		wantApplied: "price cents",
		wantPrice:   "500",
	},
	"correcting file": {
		change: func(files map[int]undoFile) {
			files[3] = undoFile{title: "fix", up: "UPDATE price SET n = n / 10;"}
		},
		wantApplied: "price cents fix",
		wantPrice:   "500",
	},
}

// After an undo, the tool itself runs each pending file once, and its history then fits the folder.
func TestOwnToolContinuesAfterUndo(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, format := range []string{"prisma", "stable", "one", "supabase"} {
		for name, way := range waysOn {
			t.Run(format+"/"+name, func(t *testing.T) {
				t.Parallel()
				p := newUndoProject(t, format, clustertest.NewDatabase(t))
				p.files[1] = undoFile{title: "price", up: "CREATE TABLE price AS SELECT 5 AS n;"}
				p.runOwnTool()

				p.files[2] = undoFile{
					title:   "cents",
					up:      "UPDATE price SET n = n * 1000;",
					reverse: "UPDATE price SET n = 5;",
				}
				p.undo(p.migrate())

				way.change(p.files)
				p.runOwnTool()
				p.expectHistory(way.wantApplied)
				if price := clustertest.QueryText(t, p.url, "SELECT n::text FROM price"); price != way.wantPrice {
					t.Errorf("price = %s, want %s", price, way.wantPrice)
				}
			})
		}
	}
}
