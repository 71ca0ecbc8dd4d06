package script

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

const samplePLpgSQL = `DECLARE total int := 0; item record;
BEGIN
	FOR item IN SELECT price FROM items LOOP
		total := total + item.price;
	END LOOP;
	<<rounds>> FOR i IN 1..wanted LOOP
		RETURN QUERY SELECT total;
	END LOOP;
END`

func defineFunction(body string) string {
	return "CREATE FUNCTION f(wanted int) RETURNS SETOF int LANGUAGE plpgsql AS " + ops.QuoteLiteral(body)
}

func TestPLpgSQLHasItsVariablesAndQueriesInOrder(t *testing.T) {
	parsed, _ := ParsePLpgSQL(defineFunction(samplePLpgSQL))
	if got := fmt.Sprint(parsed.Variables, parsed.InnerNames, parsed.UnclearNames); got != "[{total int} {item record} {i integer}] [i] [rounds]" {
		t.Errorf("variables = %s", got)
	}

	queries := ops.Map(parsed.Queries, func(q Query) string { return strings.Join(strings.Fields(q.SQL), " ") })
	const want = "SELECT 0; SELECT price FROM items; SELECT total; SELECT total + item.price; SELECT 1; SELECT wanted; SELECT total"
	if strings.Join(queries, "; ") != want || parsed.Queries[1].Record != "item" || !parsed.Queries[6].IsReturned {
		t.Errorf("queries = %+v, want %s", parsed.Queries, want)
	}
}

func FuzzParsePLpgSQL(f *testing.F) {
	f.Add(samplePLpgSQL)
	f.Add("DECLARE r t%ROWTYPE; c CURSOR (n int) FOR SELECT n; a ALIAS FOR $1; BEGIN OPEN c(1); FETCH c INTO r; r.x[1] := 2; END")
	f.Add("BEGIN CASE wanted WHEN 1 THEN EXECUTE 'x' INTO wanted; END CASE; EXCEPTION WHEN OTHERS THEN RAISE '%', SQLERRM; END")
	f.Fuzz(func(t *testing.T, body string) {
		parsed, isParsed := ParsePLpgSQL(defineFunction(body))
		if !isParsed && len(parsed.Queries) > 0 {
			t.Errorf("got %+v for a body that was not parsed", parsed)
		}
	})
}
