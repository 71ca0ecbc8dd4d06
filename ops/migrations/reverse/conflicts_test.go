package reverse_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const parcelsSQL = `CREATE TABLE parcels (
		id int PRIMARY KEY,
		customer_id int REFERENCES customers DEFERRABLE INITIALLY DEFERRED,
		code text NOT NULL,
		weight int,
		unit text,
		max_weight int CHECK (weight <= max_weight),
		updated_at timestamp(3) NOT NULL DEFAULT '2026-01-01');
	CREATE UNIQUE INDEX parcels_code ON parcels (code);
	CREATE UNIQUE INDEX parcels_code_in_any_case ON parcels (lower(code));
	INSERT INTO parcels SELECT n, n + 10, 'p' || n, n, 'kg' FROM generate_series(1, 8) n;`

var conflicts = []struct{ name, sql, later, card, named, query, want string }{
	{
		name:  "an edited row stays whole",
		sql:   "UPDATE parcels SET weight = weight * 1000, unit = 'g' WHERE id < 4",
		later: "UPDATE parcels SET weight = 12000 WHERE id = 2",
		card:  "kept 1 parcels",
		named: "parcels 2",
		query: "SELECT string_agg(weight || unit, ' ' ORDER BY id) FROM parcels WHERE id < 4",
		want:  "1kg 12000g 3kg",
	},
	{
		name:  "an edit of a value that the statement had left the same keeps the row whole",
		sql:   "UPDATE parcels SET max_weight = max_weight * 1000, unit = 'g' WHERE id < 4",
		later: "UPDATE parcels SET max_weight = 12000 WHERE id = 2",
		card:  "kept 1 parcels",
		named: "parcels 2",
		query: "SELECT string_agg(concat(max_weight, unit), ' ' ORDER BY id) FROM parcels WHERE id < 4",
		want:  "kg 12000g kg",
	},
	{
		name: "the same holds for a copied table",
		sql: `INSERT INTO parcels (id, code) VALUES (2, '')
				ON CONFLICT (id) DO UPDATE SET (max_weight, unit) = (NULL, 'g')`,
		later: "UPDATE parcels SET max_weight = 12000 WHERE id = 2",
		card:  "kept 1 parcels",
		named: "parcels 2",
	},
	{
		name:  "the columns of different statements are independent",
		sql:   "UPDATE parcels SET unit = 'g' WHERE id = 2; UPDATE parcels SET max_weight = 9 WHERE id = 3",
		later: "UPDATE parcels SET max_weight = 12 WHERE id = 2",
		query: "SELECT concat(max_weight, unit) FROM parcels WHERE id = 2",
		want:  "12kg",
	},
	{
		name:  "a later time of the last edit is no conflict",
		sql:   "UPDATE parcels SET weight = 0, updated_at = now() AT TIME ZONE 'UTC' WHERE id < 3",
		later: "UPDATE parcels SET unit = 't', updated_at = '2100-01-01' WHERE id = 2",
		query: "SELECT string_agg(weight || unit || updated_at::date, ' ' ORDER BY id) FROM parcels WHERE id < 3",
		want:  "1kg2026-01-01 2t2100-01-01",
	},
	{
		name:  "a later deadline is a conflict",
		sql:   "UPDATE parcels SET updated_at = updated_at + '1 day' WHERE id < 3",
		later: "UPDATE parcels SET updated_at = updated_at + '1 day' WHERE id = 2",
		card:  "kept 1 parcels",
		named: "parcels 2",
	},
	{
		name:  "a new row has the unique value of a deleted one",
		sql:   "DELETE FROM parcels WHERE id < 6",
		later: "INSERT INTO parcels (id, code) VALUES (20, 'p2'), (21, 'P4')",
		card:  "taken 1 parcels",
		named: "parcels 2;parcels 4",
		query: "SELECT string_agg(id::text, ' ' ORDER BY id) FROM parcels",
		want:  "1 3 5 6 7 8 20 21",
	},
	{
		name:  "a new row has the old value of an updated one",
		sql:   "UPDATE parcels SET code = 'x' || code",
		later: "INSERT INTO parcels (id, code) VALUES (20, 'p3')",
		card:  "taken 1 parcels",
		named: "parcels 3",
		query: "SELECT string_agg(code, ' ' ORDER BY id) FROM parcels WHERE id < 5",
		want:  "p1 p2 xp3 p4",
	},
	{
		name:  "the unique index returns with the rows",
		sql:   "DROP INDEX parcels_code, parcels_code_in_any_case; DELETE FROM parcels WHERE id < 3",
		later: "INSERT INTO parcels (id, code) VALUES (20, 'p2')",
		card:  "taken 1 parcels",
		named: "parcels 2",
	},
	{
		name:  "the parent of a deferred key is gone",
		sql:   "DELETE FROM parcels WHERE id < 6",
		later: "DELETE FROM customers WHERE id = 13",
		card:  "orphans 1 parcels",
		named: "parcels 3",
		query: "SELECT count(*)::text FROM parcels",
		want:  "7",
	},
	{
		name:  "the foreign key returns with the rows",
		sql:   "ALTER TABLE parcels DROP CONSTRAINT parcels_customer_id_fkey; DELETE FROM parcels WHERE id < 6",
		later: "DELETE FROM customers WHERE id = 13",
		card:  "orphans 1 parcels",
		named: "parcels 3",
	},
	{
		name:  "the parent of a dropped table's row is gone",
		sql:   "DROP TABLE parcels",
		later: "DELETE FROM customers WHERE id = 13",
		card:  "orphans 1 parcels",
		named: "parcels 3",
	},
	{
		name:  "the target of a dropped column is gone",
		sql:   "ALTER TABLE parcels DROP customer_id",
		later: "DELETE FROM customers WHERE id = 13",
		card:  "orphans 1 parcels",
		named: "parcels 3",
		query: "SELECT count(customer_id)::text FROM parcels",
		want:  "7",
	},
	{
		name:  "a check refuses an old value",
		sql:   "UPDATE parcels SET weight = 0",
		later: "UPDATE parcels SET max_weight = 1 WHERE id = 5",
		named: "parcels 5",
	},
	{
		name:  "the children of a row that cannot return stay out",
		sql:   "DELETE FROM customers WHERE id IN (9, 10)",
		later: "INSERT INTO customers (email) VALUES ('9@example.com')",
		card:  "taken 1 customers, orphans 3 orders",
		named: "customers 9;orders 28;orders 48;orders 8",
	},
	{
		name:  "an updated row has the unique value of a deleted one",
		sql:   "DELETE FROM parcels WHERE id = 1; UPDATE parcels SET code = 'p1' WHERE id = 2",
		query: "SELECT string_agg(code, ' ' ORDER BY id) FROM parcels WHERE id < 3",
		want:  "p1 p2",
	},
}

func TestRowsThatCannotReturnAreNamedAndTheOthersReturn(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	for _, c := range conflicts {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, parcelsSQL)
			s.migrate(c.sql)
			clustertest.Exec(t, s.url, c.later)

			if card := describeSince(s.undo(nil)); card != c.card {
				t.Errorf("the card counts %q, want %q", card, c.card)
			}
			if named := strings.Join(s.listUnreturnedKeys(), ";"); named != c.named {
				t.Errorf("the result names %q, want %q", named, c.named)
			}
			if c.query != "" && clustertest.QueryText(t, s.url, c.query) != c.want {
				t.Errorf("%s = %q, want %q", c.query, clustertest.QueryText(t, s.url, c.query), c.want)
			}
		})
	}
}

func TestForeignKeyReturnsUncheckedIfARowWithoutItsParentMustStay(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	for _, sql := range []string{
		"ALTER TABLE orders DROP CONSTRAINT orders_customer_id_fkey; UPDATE orders SET customer_id = -customer_id",
		"ALTER TABLE orders DROP customer_id",
	} {
		s := newShop(t, "")
		s.migrate(sql)
		s.write("DELETE FROM customers WHERE id = 10")
		s.differingObject = "constraint orders_customer_id_fkey on orders"

		orphans := s.undo(nil).Rows.Named
		if len(orphans) != 1 || orphans[0].Rows != 3 || orphans[0].Reason != saved.Dangling {
			t.Errorf("%s: orphans = %+v, want three that keep their reference", sql, orphans)
		}
		clustertest.Exec(t, s.url, "DELETE FROM orders WHERE abs(customer_id) = 10",
			"ALTER TABLE orders VALIDATE CONSTRAINT orders_customer_id_fkey")
		s.expectTwin()
	}
}

func TestQueryShowsOldMigratedAndPresentValues(t *testing.T) {
	t.Parallel()
	s := newShop(t, parcelsSQL)
	s.migrate("ALTER TABLE parcels RENAME weight TO grams; UPDATE parcels SET grams = grams * 1000")
	clustertest.Exec(t, s.url, "UPDATE parcels SET grams = 7 WHERE id = 2")

	expectValues := func(counts []saved.Count) {
		t.Helper()
		sql := fmt.Sprintf("SELECT string_agg(shown::text, ' ') FROM (%s) shown", saved.JoinValueQueries(counts))
		got := clustertest.QueryText(t, s.url, sql)
		if got != "(parcels,2,weight,2,2000,7)" || !slices.Equal(counts[0].Keys, []string{"2"}) {
			t.Errorf("values = %s with the keys %q", got, counts[0].Keys)
		}
	}
	since, err := s.readSince()
	testkit.FailOnError(t, err)
	expectValues(since.Rows.Named)

	s.undo(nil)
	expectValues(s.readOutcome().Named)
}

func TestKeysThatMayNamePeopleAreOnlyCounted(t *testing.T) {
	t.Parallel()
	s := newShop(t, `CREATE TABLE logins (email text PRIMARY KEY, n int);
		INSERT INTO logins VALUES ('a@example.com', 1)`)
	s.migrate("UPDATE logins SET n = 0")
	clustertest.Exec(t, s.url, "UPDATE logins SET n = 5")

	kept := s.undo(nil).Rows.ListStaying()
	if len(kept) != 1 || kept[0].Keys != nil || strings.Contains(kept[0].ValuesSQL, "@") {
		t.Errorf("kept = %+v, want one row without its key", kept)
	}
}

func TestRemovalsFromMovedValuesAreLosses(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	const (
		toTableSQL = `CREATE TABLE tags (customer_id int, name text);
			INSERT INTO tags SELECT id, unnest(tags) FROM customers; ALTER TABLE customers DROP tags`
		toColumnSQL = `ALTER TABLE orders ADD is_paid boolean NOT NULL DEFAULT false;
			UPDATE orders SET is_paid = true WHERE state = 'paid'`
		toNullableSQL = `ALTER TABLE orders ADD grams float8;
			UPDATE orders SET grams = weight; ALTER TABLE orders DROP weight`
	)
	for _, c := range []struct{ sql, later, want string }{
		{toTableSQL, "DELETE FROM tags WHERE customer_id = 1 AND name = 'a'", "removed 1 tags"},
		{toTableSQL, "UPDATE tags SET name = name", ""},
		{toColumnSQL, "UPDATE orders SET is_paid = false WHERE id = 1", "removed 1 orders is_paid"},
		{toColumnSQL, "UPDATE orders SET total = 1", ""},
		{toNullableSQL, "UPDATE orders SET grams = NULL WHERE id < 3", "removed 2 orders grams"},
		{"UPDATE notes SET id = 50 WHERE id = 5", "DELETE FROM notes WHERE id = 50", "removed 1 notes"},
		{"INSERT INTO notes (id) VALUES (50)", "DELETE FROM notes WHERE id = 50", ""},
	} {
		t.Run(c.later, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, "")
			s.migrate(c.sql)
			clustertest.Exec(t, s.url, c.later)

			since, err := s.readSince()
			if got := describeSince(since); err != nil || got != c.want {
				t.Errorf("counted %q, %v, want %q", got, err, c.want)
			}
		})
	}
}
