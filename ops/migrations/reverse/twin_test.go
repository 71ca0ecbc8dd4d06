package reverse_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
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
	"ALTER TABLE customers ALTER email TYPE varchar(80)",
	"ALTER TABLE customers DROP is_blocked, ADD is_blocked text",
	"DO $$ BEGIN EXECUTE 'UPDATE customers SET edited = 7 WHERE id = %[1]d'; END $$",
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

func drawFiles(random *rand.Rand, all []string) []string {
	changes := drawStatements(random, all, 2+random.IntN(6))
	split := 1 + random.IntN(len(changes))
	files := []string{strings.Join(changes[:split], "\n")}
	if split < len(changes) {
		files = append(files, strings.Join(changes[split:], "\n"))
	}
	return files
}

// drawSize lets the tables of about every second seed count as large.
func (s *shop) drawSize(random *rand.Rand) {
	if random.IntN(2) == 0 {
		s.t.Log("the tables count as large")
		s.treatAllTablesAsLarge()
	}
}

func runSeeds(t *testing.T, allCount uint64, test func(*testing.T, *rand.Rand)) {
	t.Parallel()
	seedCount := uint64(12)
	if testkit.IsShortened(t) {
		seedCount = 1
	} else if clustertest.WantsAllTests() {
		seedCount = allCount
	}

	for seed := range seedCount {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			test(t, rand.New(rand.NewPCG(seed, 0)))
		})
	}
}

func TestUndoAfterRandomChangesAndWritesEqualsTheTwin(t *testing.T) {
	runSeeds(t, 100, func(t *testing.T, random *rand.Rand) {
		files := drawFiles(random, randomChanges)
		writes := strings.Join(drawStatements(random, randomWrites, random.IntN(len(randomWrites))), "\n")
		t.Logf("files: %q\nwrites: %s", files, writes)

		s := newShop(t, "")
		s.drawSize(random)
		s.migrate(files...)
		s.write(writes)
		s.undo(nil)
		s.expectTwin()
		s.expectNoTemporaryObjects()
	})
}

// conflictingChanges change the rows to which conflictingWrites then write.
var conflictingChanges = []string{
	"UPDATE orders SET total = total * 100, weight = weight * 1000 WHERE id <= %[1]d * 4",
	"UPDATE orders SET customer_id = 6 WHERE id = 20 + %[1]d",
	"UPDATE customers SET email = 'x' || email WHERE id BETWEEN %[1]d AND 5",
	"DELETE FROM customers WHERE id BETWEEN 11 AND 10 + %[1]d",
	"DELETE FROM orders WHERE id BETWEEN 40 AND 40 + %[1]d",
	"DO $$ BEGIN UPDATE notes SET body = upper(body) WHERE id <= %[1]d; END $$",
	"INSERT INTO customers (id, email) VALUES (900 + %[1]d, 'seed')",
	"ALTER TABLE orders DROP details",
	"ALTER TABLE notes DROP reply_to",
	"ALTER TABLE labels DROP CONSTRAINT labels_name_key",
	"DELETE FROM labels WHERE id <= %[1]d",
	`CREATE TABLE tags (customer_id int, name text);
		INSERT INTO tags SELECT id, unnest(tags) FROM customers; ALTER TABLE customers DROP tags`,
}

// conflictingWrites each write one row. A second statement is the write in the twin, if that differs.
var conflictingWrites = []string{
	"UPDATE orders SET total = total + 1 WHERE id = %[1]d * 2",
	"UPDATE orders SET weight = weight + 1 WHERE id = %[1]d * 3",
	"UPDATE orders SET state = 'paid' WHERE id = %[1]d * 4",
	"UPDATE customers SET is_blocked = NOT is_blocked WHERE id = %[1]d",
	"UPDATE notes SET body = body || '!' WHERE id = %[1]d",
	"DELETE FROM orders WHERE id = %[1]d",
	"DELETE FROM customers WHERE id = 1 + %[1]d",
	"INSERT INTO customers (id, email) SELECT 1000, e FROM concat(%[1]d, '@example.com') e " +
		"WHERE e NOT IN (SELECT email FROM customers)",
	"INSERT INTO customers (id, email) SELECT 1001, e FROM concat(10 + %[1]d, '@example.com') e " +
		"WHERE e NOT IN (SELECT email FROM customers)",
	"INSERT INTO labels SELECT 1000, %[1]d WHERE %[1]d NOT IN (SELECT name FROM labels)",
	"DELETE FROM tags WHERE customer_id = 15 + %[1]d AND name = 'a'" +
		"\nUPDATE customers SET tags = array_remove(tags, 'a') WHERE id = 15 + %[1]d",
}

const labelsSQL = `CREATE TABLE labels (id int PRIMARY KEY, name int UNIQUE);
	INSERT INTO labels SELECT n, n FROM generate_series(1, 5) n`

var rowLine = regexp.MustCompile(`^(\w+) \{"id": "(\d+)"`)

func TestEachRowEndsAsInTheTwinOrIsNamed(t *testing.T) {
	runSeeds(t, 200, func(t *testing.T, random *rand.Rand) {
		files := drawFiles(random, conflictingChanges)
		s := newShop(t, labelsSQL)
		s.drawSize(random)
		s.migrate(files...)

		live := clustertest.Connect(t, s.url)
		var writes []string
		for _, write := range drawStatements(random, conflictingWrites, 3+random.IntN(len(conflictingWrites)-2)) {
			forms := strings.Split(write, "\n")
			if tag, err := live.Exec(t.Context(), forms[0]); err == nil && tag.RowsAffected() > 0 {
				clustertest.Exec(t, s.twinURL, forms[len(forms)-1])
				writes = append(writes, write)
			}
		}
		t.Logf("files: %q\nwrites: %q", files, writes)

		since := s.undo(nil)
		named := append(s.listUnreturnedKeys(), "customers 1000", "customers 1001", "labels 1000") // not in the twin
		for line := range s.compareWithTwin() {
			row := strings.Join(append(rowLine.FindStringSubmatch(line), "", "", "")[1:3], " ")
			isWarnedOf := len(since.Removed) > 0 && slices.ContainsFunc(writes, func(write string) bool {
				id, _ := strconv.Atoi(strings.TrimPrefix(row, "customers "))
				return strings.HasSuffix(write, fmt.Sprintf("WHERE id = 15 + %d;", id-15))
			})
			if !slices.Contains(named, row) && !isWarnedOf {
				t.Errorf("differs from the twin, and is not among %q: %s", named, line)
			}
		}
	})
}
