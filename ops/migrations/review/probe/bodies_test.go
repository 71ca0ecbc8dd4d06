package probe

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Each body follows a RAISE, so that only planning reaches it. The code is that of its error.
var bodies = []struct{ head, declarations, statements, code string }{
	{"(label text) RETURNS void", "", "DELETE FROM items WHERE label = 'x';", "42702"},
	{"(int) RETURNS void", "", "DELETE FROM items WHERE label = $1;", "42883"},
	{"() RETURNS void", "", "INSERT INTO items (label) VALUES ('x') ON CONFLICT (label) DO NOTHING;", "42P10"},
	{"() RETURNS void", "", "INSERT INTO items (id) VALUES (1, 2);", "42601"},
	{"() RETURNS void", "", "UPDATE items SET size = 'huge';", "22P02"},
	{"() RETURNS void SET search_path = ''", "s size;", "", "42704"},
	{"() RETURNS int", "r record;", "SELECT * INTO r FROM items;\nRETURN r.gone;", "42703"},
	{"() RETURNS int", "r record;", "FOR r IN SELECT id FROM items LOOP RETURN r.label; END LOOP;", "42703"},
	{"() RETURNS void", "r items%ROWTYPE;", "r.id := gone();", "42883"},
	{"(r items) RETURNS items", "o items;", "r.id := 1; SELECT gone INTO o.id FROM items;", "42703"},
	{"() RETURNS void", "c CURSOR FOR SELECT gone FROM items;", "OPEN c;", "42703"},
	{"() RETURNS TABLE (n int)", "", "RETURN QUERY SELECT count(*) FROM items;", "42804"},
	{"(VARIADIC ids int[], OUT n int)", "", "CASE n WHEN 1 THEN PERFORM gone(ids); END CASE;", "42883"},
	{"() RETURNS void", "", "EXCEPTION WHEN OTHERS THEN INSERT INTO gone VALUES (SQLERRM);", "42P01"},
	{"() RETURNS trigger", "", "IF TG_OP = 'UPDATE' THEN NEW.gone = 1; END IF;", "42703"},
	{"() RETURNS trigger", "", "PERFORM gone FROM changed;", "42703"},
	{"() RETURNS void", "", "SELECT pg_notify('a', 'b');", "42601"},
	{"() RETURNS trigger", "", "IF true THEN WITH a AS (SELECT 1) SELECT * FROM a; END IF;", "42601"},
	{"() RETURNS void", "", "INSERT INTO items (id) VALUES (1) RETURNING id;", "42601"},
	{"() RETURNS void", "", "EXCEPTION WHEN OTHERS THEN DELETE FROM items RETURNING *;", "42601"},
	{"() RETURNS void", "n int := (SELECT gone FROM items);", "", "42703"},

	{"() RETURNS void", "item items = item FROM items item LIMIT 1;", "", ""},
	{"() RETURNS void", "label text := (SELECT max(label) FROM items);", "", ""},
	{"() RETURNS void", "n int := (SELECT max(id) FROM items); id int;", "", ""},
	{"() RETURNS void", "n int;", "SELECT id FROM items INTO n; UPDATE items SET id = 1 RETURNING id INTO n;", ""},
	{"() RETURNS void", "", "WITH d AS (DELETE FROM items RETURNING *) INSERT INTO items SELECT * FROM d;", ""},
	{"() RETURNS void", "c refcursor;", "EXECUTE 'SELECT 1'; OPEN c FOR SELECT 1;", ""},
	{"(label text) RETURNS void", "", "DELETE FROM items i WHERE i.label = NAME.label; -- it's fine", ""},
	{"(int) RETURNS void", "wanted ALIAS FOR $1;", "DELETE FROM items WHERE id = wanted; IF NOT FOUND THEN RETURN; END IF;", ""},
	{"() RETURNS void", "", "FOR id IN 1..2 LOOP END LOOP; PERFORM id FROM items;", ""},
	{"() RETURNS void", "", "DECLARE v int; BEGIN v := v + 1; END; DECLARE v text; BEGIN v := lower(v); END;", ""},
	{"() RETURNS void", "", "<<part>> DECLARE v int; BEGIN PERFORM part.v; END;", ""},
	{"() RETURNS void", "", "CREATE TEMP TABLE IF NOT EXISTS basket (id int); DELETE FROM basket;", ""},
	{"() RETURNS void", "", "IF to_regclass('extra') IS NOT NULL THEN DELETE FROM extra; END IF;", ""},
	{"() RETURNS void", "r record;", "SELECT 1 AS a INTO r;\nSELECT 1 AS b INTO r;\nPERFORM r.a;", ""},
	{"() RETURNS void", "r record;", "EXECUTE 'SELECT 1 AS a' INTO r; PERFORM r.a, to_json(r);", ""},
	{"() RETURNS void", "c CURSOR (n int) FOR SELECT * FROM items WHERE id = n;", "FOR r IN c(1) LOOP DELETE FROM items WHERE CURRENT OF c; END LOOP;", ""},
	{"() RETURNS void", "a int[]; n CONSTANT int NOT NULL := 1; l items.label%TYPE;", "a[n] := 2; FOREACH l IN ARRAY a LOOP END LOOP;", ""},
	{"(kind text) RETURNS void", "", "CASE kind WHEN 'a', 'b' THEN PERFORM current_setting('app.x')::date; END CASE;", ""},
	{"() RETURNS SETOF items", "", "RETURN QUERY WITH d AS (DELETE FROM items RETURNING *) SELECT * FROM d;", ""},
	{"() RETURNS TABLE (n int, t text)", "", "n := 1; RETURN NEXT; RETURN QUERY SELECT 1, NULL;", ""},
	{"() RETURNS trigger", "", "INSERT INTO items SELECT NEW.*; PERFORM id FROM changed; RETURN coalesce(NEW, OLD);", ""},
}

func TestPlanningFindsErrorsOfStatementsThatNoCallReaches(t *testing.T) {
	t.Parallel()
	conn := clustertest.Connect(t, clustertest.NewDatabase(t))
	before := migrateAndExamine(t, conn, ownerOptions, "CREATE TYPE size AS ENUM ('small'); CREATE TABLE items (id int, label text, size size)")

	sql := "SET check_function_bodies = off; CREATE PROCEDURE p(INOUT n int) LANGUAGE plpgsql AS 'BEGIN n := 1; COMMIT; END';"
	for i, b := range bodies {
		create := fmt.Sprintf("CREATE FUNCTION NAME%s LANGUAGE plpgsql AS $$ DECLARE %s\nBEGIN RAISE 'no';\n%s\nEND $$;", b.head, b.declarations, b.statements)
		if strings.Contains(b.head, "trigger") {
			create += "CREATE TRIGGER NAME AFTER UPDATE ON items REFERENCING NEW TABLE changed FOR EACH ROW EXECUTE FUNCTION NAME();"
		}
		sql += strings.ReplaceAll(create, "NAME", fmt.Sprint("f", i))
	}
	after := migrateAndExamine(t, conn, ownerOptions, sql)

	failures := after.ListNewFailures(before)
	for i, b := range bodies {
		got, _ := ops.Find(failures, func(f Failure) bool { return f.Function == fmt.Sprint("f", i) && f.Command == CommandPlan })
		if got.Code != b.code {
			t.Errorf("f%d %+v: got %+v", i, b, got)
		}
	}
	if untried := after.ListUntried(before, nil); len(untried) > 0 {
		t.Errorf("untried = %q, want none", untried)
	}
	if old := migrateAndExamine(t, conn, ownerOptions, "ALTER TABLE items ADD note text").ListNewFailures(after); len(old) > 0 {
		t.Errorf("after another migration: got %+v, want no old failure", old)
	}
}
