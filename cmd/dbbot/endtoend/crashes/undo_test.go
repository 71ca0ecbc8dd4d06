package crashes

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// undoCrash is a kill during a migration that saves values, or during its undo.
type undoCrash struct {
	crashCase
	isInUndo    bool
	isCommitted bool // at the kill
	isLarge     bool // the table
}

func listUndoCrashes() []undoCrash {
	var all []undoCrash
	for _, at := range []string{"begun", "begun>statement", "written", "written>committed", "migrated", "ran"} {
		isCommitted := slices.Contains([]string{"written>committed", "migrated", "ran"}, at)
		up := crashCase{tool: "migration", at: at, always: at == "written>committed"}
		down := crashCase{tool: "undo", at: at, always: at == "written"}
		all = append(all,
			undoCrash{crashCase: up, isCommitted: isCommitted},
			undoCrash{crashCase: down, isCommitted: isCommitted, isInUndo: true})
	}

	all = append(all,
		undoCrash{crashCase: crashCase{tool: "migration", at: "saving work", always: true}, isLarge: true},
		undoCrash{crashCase: crashCase{tool: "undo", at: "undo batch", always: true}, isInUndo: true, isLarge: true})
	return slices.DeleteFunc(all, func(w undoCrash) bool { return !w.always && !wantsEveryStep() })
}

const (
	pricesSQL = `CREATE TABLE prices (id int PRIMARY KEY, cents int, note text);
		INSERT INTO prices VALUES (1, 1, 'a'), (2, 2, 'b'), (3, 3, 'c');`
	// enlargeSQL leaves 40 MB of deleted rows.
	enlargeSQL = `ALTER TABLE prices SET (autovacuum_enabled = off);
		INSERT INTO prices SELECT n, n, repeat('x', 1000) FROM generate_series(4, 40000) n;
		DELETE FROM prices WHERE id > 3`
	centsFile = `UPDATE prices SET cents = cents * 100;
		DELETE FROM prices WHERE id = 3;
		ALTER TABLE prices DROP COLUMN note;`

	pricesBefore = "(1,1,a) (2,2,b) (3,3,c)"
	pricesAfter  = "(1,100) (2,200)"
)

// TestCrashAroundUndoLeavesFileAppliedOrUndone kills the only instance at each step of a migration that saves values,
// and of its undo. The values, the history and the request then agree, and the work can be completed.
func TestCrashAroundUndoLeavesFileAppliedOrUndone(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	crashes := listUndoCrashes()
	for here := range slices.Chunk(crashes, max(2, len(crashes)/environmentCount)) {
		t.Run("from "+here[0].name(), func(t *testing.T) {
			t.Parallel()
			h := newCrashEnvironment(t)
			h.createPriceDatabases(t, here)
			for _, w := range here {
				h.crashAroundUndo(t, w)
			}
			for _, left := range h.findLeftovers(t) {
				t.Error(left)
			}
		})
	}
}

func (c *crashEnvironment) createPriceDatabases(t *testing.T, here []undoCrash) {
	t.Helper()
	cfg, err := os.ReadFile("testdata/crash_migrate.yml")
	testkit.FailOnError(t, err)

	for i := range here {
		shop := programtest.NewPrismaShop(t, c.world.Databases)
		shop.WriteFile(t, "20260101000000_carts/migration.sql", pricesSQL)
		shop.WriteFile(t, "20260102000000_cents/migration.sql", centsFile)
		here[i].shop = shop

		const entry = "  - {name: %s, environment: staging, url: %q, " +
			"migrations: {tool: prisma, dir: %q, rehearse: rows}}\n"
		cfg = fmt.Appendf(cfg, entry, here[i].name(), shop.URL, shop.Dir)
	}
	c.file = configtest.WriteFile(t, string(cfg))
}

func (c *crashEnvironment) crashAroundUndo(t *testing.T, w undoCrash) {
	t.Helper()
	state := c.connectToState(t)
	preparing := c.startInstance("")
	last := c.completeChange(t, state, "migrate up to 20260101000000_carts "+w.name(), 0)
	if w.isLarge {
		clustertest.Exec(t, w.shop.URL, enlargeSQL)
	}

	words := "migrate up " + w.name()
	if w.isInUndo {
		last = c.completeChange(t, state, words, last)
		words = fmt.Sprint("undo ", last, " ", w.name())
	}
	preparing.Stop()

	crashing := c.startInstance(w.at)
	last = c.requestOnce(t, state, words, last)
	c.waitUntil("the instance is killed at "+w.at, func() bool { return !crashing.IsRunning() })
	successor := c.startInstance("")
	defer successor.Stop()

	want := map[bool]string{true: "succeeded", false: "failed"}[w.isCommitted]
	if ended := c.waitForEnd(t, state, last); ended != want {
		t.Errorf("%s: state = %s, want %s", w.name(), ended, want)
	}
	c.expectPrices(t, w, w.isCommitted != w.isInUndo)
	if !w.isCommitted && !w.isInUndo {
		const copiesSQL = "SELECT count(*)::text FROM pg_tables WHERE tablename LIKE 'kept%'"
		if copies := clustertest.QueryText(t, w.shop.URL, copiesSQL); copies != "0" {
			t.Errorf("%s: %s undo tables are left", w.name(), copies)
		}
	}

	if !w.isCommitted {
		last = c.completeChange(t, state, words, last)
		c.expectPrices(t, w, !w.isInUndo)
	}
	if !w.isInUndo {
		c.expectUndo(t, state, w, last)
	}
}

// expectUndo checks that the applied migration has the undo that its card has promised.
func (c *crashEnvironment) expectUndo(t *testing.T, state *pgx.Conn, w undoCrash, id int64) {
	t.Helper()
	var text string
	c.waitUntil("the card has the result", func() bool {
		texts := ops.Map(c.space.Messages(worldtest.OrdersChannel, ""), programtest.MessageText)
		succeeded := fmt.Sprintf("#%d · succeeded", id)
		text, _ = ops.Find(texts, func(card string) bool { return strings.Contains(card, succeeded) })
		return text != ""
	})

	if !strings.Contains(text, "You can undo this") {
		t.Errorf("%s: the card says %q, want an Undo", w.name(), text)
	}
	c.completeChange(t, state, fmt.Sprint("undo ", id, " ", w.name()), id)
	c.expectPrices(t, w, false)
}

// requestOnce is requestChange for a command with a rehearsal. If Ana typed it again meanwhile, a second request could
// follow the first.
func (c *crashEnvironment) requestOnce(t *testing.T, state *pgx.Conn, words string, afterID int64) (id int64) {
	t.Helper()
	c.waitUntil("dbbot receives "+words, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), recoveryTimeout)
		defer cancel()
		answer, err := c.space.Slash(ctx, "U0ANA", worldtest.OrdersChannel, "/db "+words)
		return err == nil && answer.Outcome == workspace.Acked && len(answer.Response) <= len("{}")
	})

	database := words[strings.LastIndex(words, " ")+1:]
	c.waitUntil("a request to "+words, func() bool {
		const sql = "SELECT id FROM dbbot.requests WHERE database = $1 AND id > $2"
		return state.QueryRow(t.Context(), sql, database, afterID).Scan(&id) == nil
	})
	return id
}

// completeChange requests a change, which must succeed.
func (c *crashEnvironment) completeChange(t *testing.T, state *pgx.Conn, words string, afterID int64) (id int64) {
	t.Helper()
	id = c.requestOnce(t, state, words, afterID)
	if ended := c.waitForEnd(t, state, id); ended != "succeeded" {
		t.Fatalf("%s: state = %s, want succeeded: %s", words, ended, worldtest.LastLines(c.log.String(), 5))
	}
	return id
}

func (c *crashEnvironment) expectPrices(t *testing.T, w undoCrash, isApplied bool) {
	t.Helper()
	wantPrices := pricesBefore
	wantStatus := ": 1 applied, 1 pending."
	if isApplied {
		wantPrices = pricesAfter
		wantStatus = ": 2 applied, 0 pending."
	}

	prices := clustertest.QueryText(t, w.shop.URL, "SELECT string_agg(p::text, ' ' ORDER BY id) FROM prices p")
	if w.isLarge && w.isInUndo && isApplied { // the temporary column stays for the next undo
		wantPrices = "(1,100,a) (2,200,b)"
	}
	if status := c.readMigrationStatus(t, w.crashCase); prices != wantPrices || !strings.Contains(status, wantStatus) {
		t.Errorf("%s: got %s and %q, want %s and %q", w.name(), prices, status, wantPrices, wantStatus)
	}
}
