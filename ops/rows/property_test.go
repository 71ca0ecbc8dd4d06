package rows_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/testkit"
)

const (
	statementsPerSchema = 6
	rowsPerTable        = 6
)

// randomSchema builds tables t0, t1, … with rows, random foreign keys between them, join tables and triggers.
type randomSchema struct {
	*rand.Rand
	tables     int
	statements []string
}

func (r *randomSchema) pick(choices ...string) string { return choices[r.IntN(len(choices))] }
func (r *randomSchema) table() string                 { return fmt.Sprint("t", r.IntN(r.tables)) }
func (r *randomSchema) id() int                       { return 1 + r.IntN(rowsPerTable) }

func (r *randomSchema) add(format string, args ...any) {
	r.statements = append(r.statements, fmt.Sprintf(format, args...))
}

func newRandomSchema(seed uint64) *randomSchema {
	r := &randomSchema{Rand: rand.New(rand.NewPCG(seed, seed))}
	r.tables = 2 + r.IntN(3)
	r.add("SET CONSTRAINTS ALL IMMEDIATE")
	r.add("CREATE TABLE log (id serial PRIMARY KEY, note text); CREATE TABLE sums (id int PRIMARY KEY, n int); INSERT INTO sums VALUES (1, 0)")

	for i := range r.tables {
		id := r.pick("int PRIMARY KEY", "bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY", "serial PRIMARY KEY", "int NOT NULL UNIQUE")
		more := r.pick("twice int GENERATED ALWAYS AS (n * 2) STORED", "number int GENERATED ALWAYS AS IDENTITY", `raw json DEFAULT '{"a":  null}'`)
		r.add("CREATE TABLE t%d (id %s, n int, seen int, code text UNIQUE, changed timestamptz, %s)", i, id, more)
		r.add("INSERT INTO t%d (id, n, seen, code) OVERRIDING SYSTEM VALUE SELECT i, i, -1, 'c' || i FROM generate_series(1, %d) i", i, rowsPerTable)
	}
	for i := range 2 + r.IntN(2*r.tables) {
		r.addForeignKey(fmt.Sprint("ref", i))
	}
	for i := range r.IntN(3) {
		r.addJoinTable(fmt.Sprint("_join", i))
	}
	for i := range r.IntN(4) {
		r.addTrigger(fmt.Sprint("trigger", i))
	}
	return r
}

// addForeignKey may make a table refer to itself, or close a cycle.
func (r *randomSchema) addForeignKey(column string) {
	child, action := r.table(), r.pick("CASCADE", "CASCADE", "SET NULL", "SET NULL", "NO ACTION", "RESTRICT")
	columnType, parentColumn, prefix := "int", "id", ""
	if r.IntN(4) == 0 {
		columnType, parentColumn, prefix = "text", "code", "c"
	}
	r.add("ALTER TABLE %s ADD %s %s", child, column, columnType)

	for id := 1; id <= rowsPerTable; id++ {
		if r.IntN(2) == 0 {
			r.add("UPDATE %s SET %s = '%s%d' WHERE id = %d", child, column, prefix, r.id(), id)
		}
	}
	r.add("ALTER TABLE %s ADD FOREIGN KEY (%s) REFERENCES %s (%s) ON DELETE %s ON UPDATE %s %s",
		child, column, r.table(), parentColumn, action, r.pick("CASCADE", "SET NULL"), r.pick("", "", "DEFERRABLE INITIALLY DEFERRED"))
}

func (r *randomSchema) addJoinTable(name string) {
	const columnSQL = "%q int NOT NULL REFERENCES %s (id) ON DELETE CASCADE ON UPDATE CASCADE"
	r.add("CREATE TABLE %s (%s, %s)", name, fmt.Sprintf(columnSQL, "A", r.table()), fmt.Sprintf(columnSQL, "B", r.table()))
	r.add(`CREATE UNIQUE INDEX ON %s ("A", "B")`, name)
	for range rowsPerTable {
		r.add("INSERT INTO %s VALUES (%d, %d) ON CONFLICT DO NOTHING", name, r.id(), r.id())
	}
}

func (r *randomSchema) addTrigger(name string) {
	table := r.table()
	definition := "TRIGGER " + name + " AFTER " + r.pick("INSERT", "DELETE", "INSERT OR UPDATE OR DELETE") + " ON " + table
	body := r.pick("INSERT INTO log (note) VALUES (tg_op)", "UPDATE sums SET n = n + 1",
		fmt.Sprintf("UPDATE %s SET n = n + 1 WHERE id = %d AND pg_trigger_depth() = 1 AND tg_op <> 'UPDATE'", r.table(), r.id()))

	switch r.IntN(4) {
	case 0:
		definition, body = "TRIGGER "+name+" BEFORE INSERT OR UPDATE ON "+table, "new.changed = clock_timestamp()"
	case 1:
		definition = "CONSTRAINT " + definition + " INITIALLY DEFERRED"
	}
	r.add("CREATE FUNCTION %s() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN %s; RETURN new; END$$", name, body)
	r.add("CREATE %s FOR EACH ROW EXECUTE FUNCTION %s()", definition, name)
}

func (r *randomSchema) deletion() (table, sql string) {
	table = r.table()
	return table, fmt.Sprintf("DELETE FROM %s WHERE id IN (%d, %d)", table, r.id(), r.id())
}

func (r *randomSchema) statement() string {
	_, deletion := r.deletion()
	insertion := fmt.Sprintf("INSERT INTO %s (id, n) OVERRIDING SYSTEM VALUE VALUES (%d, 70), (77, 77) ON CONFLICT (id) DO ", r.table(), r.id())
	update := fmt.Sprintf("UPDATE %s SET %s WHERE id <= %d", r.table(), r.pick("n = n + 10", "code = code || 'x'"), r.id())
	return r.pick(deletion, deletion, deletion, update, update, insertion+"NOTHING", insertion+"UPDATE SET n = excluded.n") + r.pick("", " RETURNING *")
}

// create replaces all tables of a database, which is faster than a new database.
func (r *randomSchema) create(d *ownedDatabase) {
	d.t.Helper()
	d.exec("SET default_transaction_read_only = off", `DO $$DECLARE name text; BEGIN
		FOR name IN SELECT 'TABLE ' || tablename FROM pg_tables WHERE schemaname = 'public'
			UNION ALL SELECT 'FUNCTION ' || proname FROM pg_proc WHERE pronamespace = 'public'::regnamespace
		LOOP EXECUTE 'DROP ' || name || ' CASCADE'; END LOOP; END$$`, strings.Join(r.statements, ";\n"))
}

// forEachRandomSchema calls check for each seed, which returns how many changes it has checked. minChecked is their least average.
func forEachRandomSchema(t *testing.T, minChecked int, check func(*randomSchema, *ownedDatabase) int) {
	t.Helper()
	schemaCount := 16
	if testkit.IsShortened(t) {
		schemaCount = 2
	}

	d, checked := newOwnedDatabase(t), 0
	for seed := range uint64(schemaCount) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			schema := newRandomSchema(seed)
			t.Cleanup(func() {
				if t.Failed() {
					t.Log(strings.Join(schema.statements, ";\n"))
				}
			})

			d.t = t
			schema.create(d)
			checked += check(schema, d)
		})
	}

	if checked < minChecked*schemaCount {
		t.Errorf("got %d checked changes, want at least %d", checked, minChecked*schemaCount)
	}
}

// isRefusedByPostgreSQL tries a statement and rolls it back.
func isRefusedByPostgreSQL(d *ownedDatabase, sql string) bool {
	err := d.conn.PgConn().Exec(d.t.Context(), "BEGIN; "+sql+"; SET CONSTRAINTS ALL IMMEDIATE").Close()
	d.exec("ROLLBACK")
	return slices.Contains([]string{pgerrcode.ForeignKeyViolation, pgerrcode.RestrictViolation}, connect.SQLState(err))
}

func TestUndoRestoresRandomSchemasExceptForNamedTables(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	forEachRandomSchema(t, statementsPerSchema/2, func(schema *randomSchema, d *ownedDatabase) (checked int) {
		for range statementsPerSchema {
			sql, before := schema.statement(), d.readState()
			effect, err := d.preview(sql)
			if err == nil {
				_, err = d.runApproved(sql, effect)
			}
			if err != nil && isRefusedByPostgreSQL(d, sql) {
				d.expectState("after the refusal of "+sql, before)
				continue
			}
			d.failOnError(sql, err)

			named := ops.Map(effect.ChangedTables(), func(c relation.ChangedTable) string { return c.Table })
			d.expectState("after "+sql, before, slices.Concat(named, effect.TriggerEffect.Saved, effect.TriggerEffect.Unsaved)...)

			d.undoLast()
			d.expectState("after the undo of "+sql, before, effect.TriggerEffect.Unsaved...)
			checked++
		}
		return checked
	})
}

// touchRowsSQL is an application that writes to one column of the rows that no statement added. No trigger reacts to it.
const touchRowsSQL = `DO $$DECLARE name text; BEGIN FOR name IN SELECT tablename FROM pg_tables WHERE tablename ~ '^t\d$' LOOP
	EXECUTE format('ALTER TABLE %%1$s DISABLE TRIGGER USER; UPDATE %%1$s SET seen = %d WHERE seen IS NOT NULL;
		SET CONSTRAINTS ALL IMMEDIATE; ALTER TABLE %%1$s ENABLE TRIGGER USER', name); END LOOP; END$$`

func TestUndoKeepsWhatTheApplicationWroteToOtherColumns(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	forEachRandomSchema(t, 1, func(schema *randomSchema, d *ownedDatabase) (checked int) {
		for round := range statementsPerSchema / 2 {
			sqls := []string{schema.statement(), schema.statement()}[:1+schema.IntN(2)]
			before := d.readState()
			effects, err := d.runTogether(sqls...)
			if err != nil {
				d.expectState(fmt.Sprintf("after the refusal of %q", sqls), before)
				continue
			}

			d.exec(fmt.Sprintf(touchRowsSQL, round))
			touchedSQL := "SELECT count(*)::text FROM (SELECT seen FROM t0 UNION ALL SELECT seen FROM t1) t WHERE seen = " + fmt.Sprint(round)
			touched := d.readText(touchedSQL)
			d.undoLast()
			if got := d.readText(touchedSQL); got != touched {
				d.t.Fatalf("after the undo of %q: %s rows have the application's value, want %s", sqls, got, touched)
			}

			var unsaved []string
			for _, effect := range effects {
				unsaved = append(unsaved, effect.TriggerEffect.Unsaved...)
			}
			d.exec(fmt.Sprintf(touchRowsSQL, -1))
			d.expectState(fmt.Sprintf("after the undo of %q", sqls), before, unsaved...)
			checked++
		}
		return checked
	})
}

func TestRestoreFromCopyRevertsDeletionInRandomSchemas(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	copied := newOwnedDatabase(t)
	forEachRandomSchema(t, 1, func(schema *randomSchema, d *ownedDatabase) (checked int) {
		copied.t = d.t
		schema.create(copied)

		for range statementsPerSchema / 2 {
			table, sql := schema.deletion()
			if isRefusedByPostgreSQL(d, sql) {
				continue
			}
			before := d.readState()
			d.exec(sql)

			preview, _ := d.restore(copied, fromcopy.Selection{Table: table})
			named := preview.Bypassed.Unsaved
			for _, difference := range preview.Differences {
				if difference.StillChangedRows > 0 {
					named = append(named, difference.Table)
				}
			}
			d.expectState("after the restore of "+sql, before, named...)

			// A restore never removes rows, such as those that a trigger has added to the log.
			d.restore(copied, fromcopy.Selection{IncludeChanged: true})
			d.expectState("after the restore of all changes of "+sql, before, "public.log")
			checked++
		}
		return checked
	})
}
