package catalog

import (
	_ "embed"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

//go:embed testdata/shop.sql
var shopSQL string

var planSQL = PlanSQL(toolhistory.TableName{})

// createShop returns the owner's URL, and a function that reads as a role without any privilege.
func createShop(t *testing.T) (url string, read func(sql string, args ...any) Database) {
	t.Helper()
	url = clustertest.NewDatabase(t)
	clustertest.Exec(t, url, shopSQL)

	_, strangerURL := clustertest.NewRole(t, url, "stranger", "")
	reader := connect.Reader{Conn: clustertest.Connect(t, strangerURL), Settings: map[string]string{
		"search_path": "pg_catalog", "jit": "off", "transaction_read_only": "on", "lock_timeout": "10s",
	}}

	return url, func(sql string, args ...any) (d Database) {
		t.Helper()
		testkit.FailOnError(t, reader.QueryRow(t.Context(), sql, args...).Scan(&d))
		return d
	}
}

func findRelation(t *testing.T, d Database, name string) Relation {
	t.Helper()
	r, exists := ops.Find(d.Relations, func(r Relation) bool { return r.Name == name })
	if !exists {
		t.Fatalf("the reading lacks %s", name)
	}
	return r
}

func assertValues(t *testing.T, want string, values ...any) {
	t.Helper()
	if got := strings.TrimSpace(fmt.Sprintln(values...)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestPlanReadingHasNamedAndRelatedTables(t *testing.T) {
	t.Parallel()
	_, read := createShop(t)
	d := read(planSQL, []string{"people_id_seq", "other_events"})
	assertValues(t, "4 0", len(d.Relations), len(d.Functions))

	people := findRelation(t, d, "people")
	email, index := people.Columns[1], people.Indexes[0]
	assertValues(t, "C 80 true [{ SELECT}]", email.Collation, email.MaxLength(), email.HasDefault, people.ColumnGrants)
	assertValues(t, "[ age] [age] [age email]", index.Columns, index.TypeOrderedColumns, index.ExpressionColumns)

	sequence := people.Columns[0].Sequences[0]
	assertValues(t, "shop.people_id_seq true true", sequence.Key, sequence.IsOwned, sequence.IsInDefault)

	events := findRelation(t, d, "events")
	assertValues(t, "[shop.other_events] [day] -1", events.Partitions, events.PartitionKey, events.Rows)

	coupon, _ := ops.Find(d.Types, func(t Type) bool { return t.Name == "coupon" })
	assertValues(t, "{pg_catalog.varchar character varying(8) true}", coupon.Domain)
}

func TestCopyReadingHasCodeAndKeys(t *testing.T) {
	t.Parallel()
	_, read := createShop(t)
	d := read(CopySQL())

	orders := findRelation(t, d, "Orders")
	key, state, index := orders.ListConstraints(ForeignKey)[0], orders.Columns[2], orders.Indexes[1]
	assertValues(t, "buyer [person] shop.people RESTRICT", key.Name, key.Columns, key.ReferencedTable, key.OnDelete)
	assertValues(t, "[open paid] true", state.EnumValues, state.IsFilled)
	assertValues(t, "[person lower(coupon::text)] state = 'paid'::shop.state", index.Parts, index.Condition)
	assertValues(t, "1 true", len(orders.Triggers), orders.Triggers[0].FunctionOID == d.Functions[1].OID)

	view := findRelation(t, d, "buyers")
	assertValues(t, "[shop.Orders shop.people] true", view.Sources, view.BypassesRowSecurity)

	function := d.Functions[0]
	assertValues(t, "shop.count_people(integer) true", function.Signature, function.ParsedBody != "")
}

func TestSearchFindsObjectsByInexactNames(t *testing.T) {
	t.Parallel()
	_, read := createShop(t)
	d := read(SearchSQL(), `{"model": "Order", "related": "PEOPLE", "column": "Age", "function": "api.count_people"}`)

	orders := findRelation(t, d, "Orders")
	assertValues(t, `shop."Orders" [person]`, orders.Policies[0].CycleTable, orders.Indexes[1].StoredColumns)
	assertValues(t, "[buyer] [shop.people] 4", d.KeysToRelated, d.TablesWithColumn, d.TableCount)
	assertValues(t, "[min_age] 1", d.Functions[0].ArgumentNames, d.Functions[0].OptionalCount)
}

// The table has a default, an index with expressions, a view and a function. Their SQL would need a lock.
func TestLiveReadingsDoNotWaitForLockedTable(t *testing.T) {
	t.Parallel()
	url, read := createShop(t)
	holder := clustertest.Connect(t, url)
	testkit.FailOnError(t, connect.ExecScript(t.Context(), holder, "BEGIN; LOCK shop.people"))

	people := findRelation(t, read(planSQL, nil), "people")
	assertValues(t, "1 [AccessExclusive]", len(people.Holders), people.Holders[0].Modes)

	findRelation(t, read(SearchSQL(), `{"table": "people", "function": "count_people"}`), "people")
}

func TestHolderThatBeganAfterTheReaderHasNoNegativeAge(t *testing.T) {
	t.Parallel()
	url, _ := createShop(t)
	reader := clustertest.Connect(t, url)
	testkit.FailOnError(t, connect.ExecScript(t.Context(), reader, "BEGIN"))
	testkit.FailOnError(t, connect.ExecScript(t.Context(), clustertest.Connect(t, url), "BEGIN; LOCK shop.people"))

	var d Database
	testkit.FailOnError(t, reader.QueryRow(t.Context(), planSQL, nil).Scan(&d))
	assertValues(t, "0s", findRelation(t, d, "people").Holders[0].TransactionAge)
}

func TestEachQueryIsUsedAndFitsOnScreen(t *testing.T) {
	t.Parallel()
	const maxLines, maxColumns = 30, 120
	readings := planSQL + CopySQL() + SearchSQL()

	for name, text := range loadQueries() {
		if beginning, _, _ := strings.Cut(findQuery(name), "{{"); !strings.Contains(readings, beginning) {
			t.Errorf("no reading uses %s", name)
		}

		lines := strings.Split(text, "\n")
		if len(lines) > maxLines {
			t.Errorf("%s has %d lines, want at most %d", name, len(lines), maxLines)
		}
		if wide := ops.Filter(lines, func(line string) bool { return len(line) > maxColumns }); len(wide) > 0 {
			t.Errorf("%s has lines with more than %d columns: %q", name, maxColumns, wide)
		}
	}
}
