package merges

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
)

// A hundred pending files fit on one card, and run once.
func TestHundredMigrationsFitOnOneCardAndAreApplied(t *testing.T) {
	testkit.SkipIfShort(t)
	// It is not parallel: with the race detector, a decision on this plan needs much of Slack's three seconds.
	var script strings.Builder
	script.WriteString("in #orders\nlee hears nothing\n")
	for n := range 100 {
		fmt.Fprintf(&script, "the file %06d_many.up.sql: CREATE TABLE many_%d (id bigint PRIMARY KEY); ALTER TABLE orders ADD COLUMN c_%d int;\n", n+100, n, n)
	}
	script.WriteString(`the file 000006_fewer_states.up.sql: SELECT 1;
ana> /db migrate up shop
bot to everyone, finally: ✋ Run SELECT statement and create table many_0, with 201 other changes
    …
    In … lines of SQL:
    …
    Request #1 · pending · 000004_gift_notes to 000199_many…
bot to everyone in the thread: The full plan is in this file.…
lee clicks Approve
bot to lee in a form: Approve #1
    …
lee sends the form
bot to everyone, finally: ✅ Ran SELECT statement and created table many_0, with 201 other changes
    shop (production) is now at 000199_many. …
    Request #1 · succeeded…
the shop says 199 to: SELECT version FROM schema_migrations
the shop says 100 to: SELECT count(*) FROM pg_tables WHERE tablename LIKE 'many%'
`)
	file := filepath.Join(t.TempDir(), "many.txt")
	if err := os.WriteFile(file, []byte(script.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	databases := programtest.TakeDatabases(t)
	w := worldtest.NewWorld(t, databases, 1, func(w *worldtest.World) {
		w.File, w.Shop = "../testdata/migrate.yml", programtest.NewShop(t, databases)
	})
	c := worldtest.NewConversation(t, w)
	for _, step := range worldtest.ReadSteps(t, file) {
		c.Line = fmt.Sprintf("line %d: %.200s", step.Line, step.Text)
		c.PlayStep(step.Text)
	}
}
