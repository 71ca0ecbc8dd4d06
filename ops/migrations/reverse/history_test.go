package reverse_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// A history has some changes and their undos, while the application writes. After each undo, no committed write is
// lost, and each row is as without the change, or is named.

const historySchemaSQL = `
	CREATE TABLE lists (id int PRIMARY KEY, name text UNIQUE);
	CREATE TABLE items (
		id int PRIMARY KEY,
		list_id int REFERENCES lists ON DELETE CASCADE,
		title text,
		price int DEFAULT 10,
		min_price int DEFAULT 0,
		max_price int DEFAULT 1000000 CHECK (price <= max_price),
		tier text DEFAULT 'trial',
		closed_at timestamp,
		note text);
	CREATE TABLE wallets (id int PRIMARY KEY, balance int);
	CREATE TABLE entries (id int PRIMARY KEY, wallet_id int REFERENCES wallets, cents int, code text UNIQUE);
	CREATE FUNCTION book() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		UPDATE public.wallets SET balance = balance + NEW.cents WHERE id = NEW.wallet_id;
		UPDATE public.wallets SET balance = balance - OLD.cents WHERE id = OLD.wallet_id;
		RETURN NULL;
	END $$;
	CREATE TRIGGER book AFTER INSERT OR UPDATE OR DELETE ON entries FOR EACH ROW EXECUTE FUNCTION book();`

// historyRowsSQL begins each round with few rows, so that an outcome has the keys of all that it names.
const historyRowsSQL = `TRUNCATE lists, items, wallets, entries;
	INSERT INTO lists SELECT n, 'list ' || n FROM generate_series(1, 3) n;
	INSERT INTO items (id, list_id, title) SELECT n, 1 + n % 3, 'item ' || n FROM generate_series(1, 4) n;
	INSERT INTO wallets VALUES (1, 0), (2, 0);
	INSERT INTO entries SELECT n, 1 + n % 2, 100, 'code ' || n FROM generate_series(1, 4) n`

// historyFixes run as row fixes or as migrations. %[1]d is a number from 1 to 5.
var historyFixes = []string{
	"INSERT INTO lists VALUES (8, 'inbox'), (9, 'archive')",
	"INSERT INTO lists VALUES (8, 'inbox'); UPDATE items SET list_id = 8 WHERE id <= (%[1]d + 1) / 2",
	"UPDATE items SET price = 5, min_price = 1 WHERE id >= (%[1]d + 1) / 2",
	"UPDATE items SET price = price * 100",
	"UPDATE items SET tier = 'closed', closed_at = now() WHERE id >= (%[1]d + 1) / 2",
	"UPDATE lists SET name = upper(name) WHERE id >= (%[1]d + 1) / 2",
	"DELETE FROM lists WHERE id <= (%[1]d + 1) / 2",
	"DELETE FROM items WHERE id >= (%[1]d + 1) / 2",
	"DELETE FROM entries WHERE id >= (%[1]d + 1) / 2",
	"UPDATE entries SET cents = 0 WHERE id <= (%[1]d + 1) / 2",
}

var historySchemaChanges = []string{
	"ALTER TABLE items ADD extra text",
	"CREATE TABLE extras (id int PRIMARY KEY, extra text)",
	"ALTER TABLE items DROP title",
	"ALTER TABLE items ALTER tier SET DEFAULT 'basic'",
	"DROP TRIGGER book ON entries",
	"ALTER TABLE items DROP title, ADD extra text",
	"ALTER TABLE items DROP closed_at",
	"ALTER TABLE items ALTER min_price TYPE text",
	"ALTER TABLE items ALTER price TYPE bigint",
	"DO $$ BEGIN UPDATE items SET min_price = 2 WHERE id <= %[1]d; DELETE FROM items WHERE id = 4; END $$",
	"INSERT INTO lists VALUES (1, 'first'), (7, 'seventh') ON CONFLICT (id) DO UPDATE SET name = excluded.name",
}

// The session of a migration or of its undo may end at one of these steps.
var (
	migrationKills = []string{"", "saving work", "begun", "written"}
	undoKills      = []string{"", "undo batch", "undo stage", "written"}
)

// change is a row fix, a migration or an undo that has run.
type change interface {
	// undo also returns itself as a change, if it can be undone too.
	undo(h *history) (_ saved.Outcome, redo change)
}

type history struct {
	*shop
	*application
	random *rand.Rand

	backup rowValues // of the last undo, if it has taken one
}

func TestNoWriteIsLostAndEachRowIsRightOrNamed(t *testing.T) {
	runSeeds(t, 200, func(t *testing.T, random *rand.Rand) {
		s := newShop(t, historySchemaSQL)
		s.drawSize(random)
		h := &history{shop: s, application: newApplication(t, s.url, random), random: random}
		s.onPhase = h.notePhase
		s.takeBackup = func() { h.backup = readRowValues(t, s.url) }

		const rounds = 4
		for range rounds {
			if !h.runRound() {
				return
			}
		}
	})
}

// runRound reports whether its change could be undone.
func (h *history) runRound() bool {
	t := h.shop.t
	clustertest.Exec(t, h.url, historyRowsSQL)
	before := readRowValues(t, h.url)
	h.forgetWrites()

	done := h.runChange()
	if done == nil {
		return false
	}
	h.writeDuring(h.runOtherRequest)

	for range 1 + h.random.IntN(2) {
		if done == nil {
			break
		}
		before, done = h.undoAndCheck(done, before)
	}
	testkit.FailOnError(t, h.service.DropLeftovers(t.Context(), "shop")) // the writers may have kept them
	h.expectNoTemporaryObjects()
	return true
}

func (h *history) runChange() (done change) {
	statements := drawStatements(h.random, historyFixes, 1)
	if h.random.IntN(2) == 0 {
		h.shop.t.Logf("row fix: %s", statements)
		h.writeDuring(func() { done = h.runFix(statements[0]) })
		return done
	}

	statements = slices.Concat(statements[:h.random.IntN(2)], drawStatements(h.random, historySchemaChanges, 1))
	statements = statements[:1+h.random.IntN(len(statements))]
	h.shop.t.Logf("migration: %s", statements)
	return h.runMigration(strings.Join(statements, "\n"))
}

// runOtherRequest sets the notes, which the application leaves alone. They count as its writes.
func (h *history) runOtherRequest() {
	note := h.drawValue()
	sql := "UPDATE items SET note = '" + note + "'"
	switch h.random.IntN(3) {
	case 0:
		h.runBatches(sql)
	case 1:
		h.runFix(sql)
	}

	for row, values := range readRowValues(h.shop.t, h.url) {
		if values["note"] == note {
			h.record(write{row: row, values: map[string]string{"note": note}})
		}
	}
}

// undoAndCheck takes the rows from before the change. It returns those from before the undo.
func (h *history) undoAndCheck(done change, beforeChange rowValues) (beforeUndo rowValues, redo change) {
	t := h.shop.t
	beforeUndo = readRowValues(t, h.url)
	earlier := h.forgetWrites()
	h.backup = nil

	var outcome saved.Outcome
	h.writeDuring(func() { outcome, redo = done.undo(h) })
	named := listNamedRows(outcome)
	t.Logf("undo: named %q\n before it: %v\n during it: %v", named, earlier, h.writes)

	present := readRowValues(t, h.url)
	expected := beforeChange.apply(slices.Concat(earlier, h.writes))
	for _, row := range present.listDifferences(expected) {
		// A row with another key counts as deleted and added, so it does not get its old values.
		hasOtherKey := present[row] != nil && slices.ContainsFunc(slices.Concat(earlier, h.writes), func(w write) bool {
			return w.movedFrom != "" && w.row == row
		})
		if !slices.Contains(named, row) && !hasOtherKey {
			t.Errorf("%s is %v instead of %v, and is not named", row, present[row], expected[row])
		}
	}
	h.checkWallets(present, named)
	h.checkWritesRemain(present, slices.Concat(beforeUndo.selectVisible(earlier), h.writes))
	return beforeUndo, redo
}

// checkWallets also accepts a wallet whose entries have missed the trigger, and are named.
func (h *history) checkWallets(present rowValues, named []string) {
	const wrongSQL = `SELECT coalesce(string_agg(id::text, ' '), '') FROM wallets w
		WHERE balance <> (SELECT coalesce(sum(cents), 0) FROM entries WHERE wallet_id = w.id)`

	for _, id := range strings.Fields(clustertest.QueryText(h.shop.t, h.url, wrongSQL)) {
		isOfWallet := func(row string) bool { return row == "wallets "+id || present[row]["wallet_id"] == id }
		if !slices.ContainsFunc(named, isOfWallet) {
			h.shop.t.Errorf("wallet %s does not fit its entries, and is not named", id)
		}
	}
	clustertest.Exec(h.shop.t, h.url,
		"UPDATE wallets w SET balance = (SELECT coalesce(sum(cents), 0) FROM entries WHERE wallet_id = w.id)")
}

// checkWritesRemain finds a value of a dropped column or table in the backup, or among dbbot's saved rows.
func (h *history) checkWritesRemain(present rowValues, writes []write) {
	t := h.shop.t
	const savedSQL = `SELECT coalesce(
			string_agg(query_to_xml('TABLE ' || oid::regclass, false, false, '')::text, ''), '')
		FROM pg_class WHERE relname LIKE 'kept%' AND relkind = 'r'`
	savedRows := clustertest.QueryText(t, h.url, savedSQL)

	last := map[string]map[string]string{} // nil for a deleted row
	for _, w := range writes {
		if last[w.row] == nil || w.values == nil {
			last[w.row] = maps.Clone(w.values)
		}
		maps.Copy(last[w.row], w.values)
	}

	for row, values := range last {
		if values == nil && present[row] != nil {
			t.Errorf("the deleted row %s has returned", row)
		}
		for column, value := range values {
			isKept := h.backup[row][column] == value || strings.Contains(savedRows, fmt.Sprintf("%q", value))
			isDropped := column == "extra" || strings.HasPrefix(row, "extras ")
			if present[row][column] != value && (!isDropped || !isKept) {
				t.Errorf("the write of %s to %s of %s is lost: %v", value, column, row, present[row])
			}
		}
	}
}
