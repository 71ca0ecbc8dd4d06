package reverse_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// randomChanges can be combined in any order, each at most once. %[1]d is the id of a row, from 1 to 5.
var randomChanges = []string{
	"UPDATE orders SET total = total + 100 WHERE id %% 5 = %[1]d - 1",
	"UPDATE orders SET weight = NULL WHERE id > %[1]d * 5",
	"UPDATE customers SET email = 'x' || email WHERE id <= %[1]d * 3",
	"DELETE FROM orders WHERE id BETWEEN 40 AND 40 + %[1]d",
	"DELETE FROM customers WHERE id = 15 + %[1]d",
	"INSERT INTO customers (id, email) VALUES (900 + %[1]d, 'seed')",
	`ALTER TABLE customers DROP "Nick Name"`,
	"ALTER TABLE customers RENAME tags TO labels",
	"ALTER TABLE orders DROP details",
	"ALTER TABLE orders ADD cents int; UPDATE orders SET cents = total * 100",
	"ALTER TABLE orders ADD is_gift boolean NOT NULL DEFAULT false",
	"CREATE TABLE refunds (id serial PRIMARY KEY, order_id int REFERENCES orders ON DELETE CASCADE)",
	"CREATE INDEX by_total ON orders (total)",
	"DROP INDEX open_orders",
	"DROP TABLE notes",
	"DROP VIEW paid",
	"ALTER TABLE events RENAME TO history",
	"ALTER FUNCTION count_edit SET search_path = ''",
	"GRANT EXECUTE ON FUNCTION is_staff TO visitor",
	"ALTER TABLE orders ALTER placed_at SET DEFAULT '2026-01-01 09:00+00'",
}

// randomWrites give the same result with and without the changes, once those are undone. So their values differ from
// all that a change writes, and their rows are never deleted by one.
var randomWrites = []string{
	"UPDATE orders SET total = 999 WHERE id = %[1]d",
	"UPDATE orders SET weight = 0.5 WHERE id = 5 + %[1]d",
	"UPDATE orders SET state = 'paid' WHERE id <= %[1]d * 2",
	"DELETE FROM orders WHERE id = 21 + %[1]d",
	"INSERT INTO orders (customer_id, total) VALUES (%[1]d, 3)",
	"INSERT INTO customers (email) VALUES ('later')",
}

func drawStatements(random *rand.Rand, all []string, count int) (drawn []string) {
	for _, i := range random.Perm(len(all))[:count] {
		statement := all[i]
		if strings.Contains(statement, "%[1]d") {
			statement = fmt.Sprintf(statement, 1+random.IntN(5))
		}
		drawn = append(drawn, statement+";")
	}
	return drawn
}

func TestUndoAfterRandomChangesAndWritesEqualsTheTwin(t *testing.T) {
	t.Parallel()
	seedCount := uint64(12)
	if testkit.IsShortened(t) {
		seedCount = 1
	} else if clustertest.WantsAllTests() {
		seedCount = 100
	}

	for seed := range seedCount {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 0))
			changes := drawStatements(random, randomChanges, 2+random.IntN(6))
			split := 1 + random.IntN(len(changes))
			files := []string{strings.Join(changes[:split], "\n")}
			if split < len(changes) {
				files = append(files, strings.Join(changes[split:], "\n"))
			}
			writes := strings.Join(drawStatements(random, randomWrites, random.IntN(len(randomWrites))), "\n")
			t.Logf("files: %q\nwrites: %s", files, writes)

			s := newShop(t, "")
			s.migrate(files...)
			s.write(writes)
			s.undo(nil)
			s.expectTwin()
		})
	}
}
