package databases_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// fakeSchema has the same tables in every database except archive, which is down.
type fakeSchema struct{ *testing.T }

func (f fakeSchema) header(database string) postgres.ReportHeader {
	target := ops.Target{Database: database, Environment: "production"}
	a := postgres.ReportHeader{Target: target, At: Noon, Took: 12 * time.Millisecond}
	if a.Server.Value.User = "dbbot"; database == "archive" {
		a.Down = DownStatus(Archive).Down
	}
	return a
}

func (f fakeSchema) Sizes(_ context.Context, database string) postgres.SizeReport {
	s := postgres.SizeReport{ReportHeader: f.header(database)}
	s.Size.Value = postgres.Size{Bytes: 13 << 30, Growth: &postgres.Growth{Bytes: 40 << 20, Period: 60 * Minutes}}
	s.Tables.Value = postgres.TableSizes{Count: 1204, Largest: []postgres.TableSize{
		{Name: "public.orders", PartitionCount: 1, RowBytes: 6 << 30, IndexBytes: 3 << 30, TOASTBytes: 1 << 28, Growth: &postgres.Growth{Bytes: 38 << 20, Period: 60 * Minutes}},
		{Name: "public.events", PartitionCount: 12, RowBytes: 2 << 30, IndexBytes: 1 << 29, IsEstimate: true},
		{Name: `archive."Old Bills"`, PartitionCount: 1},
	}, Indexes: []postgres.IndexSize{{Name: "public.orders_pkey", Bytes: 2 << 30}, {Name: "public.events_at", Bytes: 1 << 29, IsEstimate: true}}}
	s.OtherDatabases.Value = postgres.OtherDatabases{Hidden: 2, UnmeasuredCount: 1, Databases: []postgres.OtherDatabase{{Name: "wiki", Bytes: 3 << 30}}}
	return s
}

func (f fakeSchema) DatabaseSizes(ctx context.Context, databases []string) (all []postgres.DatabaseSizeReport) {
	for _, database := range databases {
		s := f.Sizes(ctx, database)
		one := postgres.DatabaseSizeReport{ReportHeader: s.ReportHeader, Size: s.Size, OtherDatabases: s.OtherDatabases}
		one.Tables.Value.Largest = []postgres.TableEstimate{{Name: "public.orders", Bytes: 9 << 30}}
		if s.Down != nil {
			one = postgres.DatabaseSizeReport{ReportHeader: s.ReportHeader}
		}
		if database == "reporting" {
			one.Size, one.OtherDatabases = postgres.Reading[postgres.Size]{Fault: &ops.Error{Message: "took longer than 1.0 s"}}, postgres.Reading[postgres.OtherDatabases]{}
		}
		all = append(all, one)
	}
	return all
}

func (f fakeSchema) FindIndexProblems(_ context.Context, database string) postgres.IndexReport {
	x := postgres.IndexReport{ReportHeader: f.header(database)}
	x.Unused.Value.SinceReset = 40 * Days
	if database != "orders" {
		return x
	}
	x.Invalid.Value = postgres.IndexList{Count: 1, Indexes: []postgres.Index{{Name: "public.orders_note", Table: "public.orders", Bytes: 24 << 20}}}
	x.Missing.Value = postgres.MissingIndexes{Count: 1, ForeignKeys: []postgres.ForeignKey{
		{Table: "public.items", Columns: []string{"order_id"}, RefersTo: "public.orders", Bytes: 1 << 30, ReferencedDeletes: 12034},
	}}
	x.Redundant.Value = postgres.IndexList{Count: 2, DuplicateCount: 1, Indexes: []postgres.Index{
		{Name: "public.orders_customer_2", Table: "public.orders", CoveredBy: "public.orders_customer", IsDuplicate: true, Bytes: 300 << 20},
		{Name: "public.orders_state", Table: "public.orders", CoveredBy: "public.orders_state_at", Bytes: 200 << 20},
	}}
	for n := range 20 {
		x.Unused.Value.Indexes = append(x.Unused.Value.Indexes, postgres.Index{Name: fmt.Sprintf("public.report_%d", n), Table: "public.reports", Bytes: 5 << 20})
	}
	x.Unused.Value.Count = 20
	x.Bloated.Fault = &ops.Error{Message: "took longer than 1.0 s", Hint: "Refresh to try again."}
	return x
}

func (f fakeSchema) TableList(_ context.Context, database string) postgres.TableListReport {
	l := postgres.TableListReport{ReportHeader: f.header(database)}
	l.Tables.Value = postgres.ListedTables{Count: 12_000, Tables: []postgres.ListedTable{
		{Name: "public.items", Bytes: 9 << 30, Rows: 51_204_331, DeadRows: 120_000, SinceVacuum: 50 * Minutes},
		{Name: "public.customers", Bytes: 1 << 30, Rows: 204_331},
		{Name: "public.a"},
		{Name: "public.b"},
		{Name: "public.orders"},
	}}
	return l
}

func (f fakeSchema) Table(_ context.Context, database, table string) postgres.TableReport {
	r := postgres.TableReport{ReportHeader: f.header(database)}
	switch table {
	case "bills":
		r.Lookup.Value.MatchingNames = []string{"archive.bills", "sales.bills"}
	case "itmes", "sales.itmes", "zzz":
		r.Lookup.Value.SimilarNames = []string{"items", "customers"}
	case "unread":
		r.Lookup.Fault = &ops.Error{Message: "took longer than 1.0 s", Hint: "Refresh to try again."}
	default:
		r.Lookup.Value = itemsTable()
	}
	return r
}

func itemsTable() postgres.TableLookup {
	return postgres.TableLookup{
		MatchingNames: []string{"public.items", "archive.items"},
		Table: &postgres.TableProperties{
			Name: "public.items", Kind: "r", Owner: "shop", StorageParameters: []string{"autovacuum_enabled=off", "fillfactor=90"},
			RowSecurity: true, Policies: 2, Rows: 51_204_331, Size: postgres.TableSize{RowBytes: 6 << 30, TOASTBytes: 1 << 30, IndexBytes: 2 << 30},
		},
		Activity: postgres.TableActivity{
			LiveRows: 51_204_331, DeadRows: 20_000_000, SequentialScans: 1, IndexScans: 8_000_000, Inserts: 900, Updates: 1, Deletes: 0, ChangedSinceAnalyze: 12,
			SinceVacuum: 3 * Days, SinceAutovacuum: 9 * Days, SinceAutoanalyze: 2 * Days, SinceReset: 40 * Days,
		},
		Columns: []postgres.Column{
			{Name: "id", Type: "bigint", NotNull: true, Identity: true},
			{Name: "order_id", Type: "integer", NotNull: true},
			{Name: "state", Type: "text", Default: "'new'::text"},
			{Name: "at", Type: "timestamp with time zone", Default: "now()"},
			{Name: "total", Type: "numeric(10,2)", Generated: true},
		},
		Indexes: []postgres.TableIndex{
			{Name: "public.items_pkey", Columns: "id", Primary: true, Unique: true, Valid: true, Method: "btree", Bytes: 1 << 30, Scans: 8_000_000},
			{Name: "public.items_state", Columns: "state", Partial: true, Method: "hash", Bytes: 1 << 30},
		},
		RefersTo:               []postgres.ForeignKeyReference{{Columns: "order_id", Table: "public.orders", OnDelete: "c"}},
		ReferredBy:             slices.Repeat([]postgres.ForeignKeyReference{{Columns: "item", Table: "public.parcels", OnDelete: "a"}}, 20),
		ReferrerCount:          1200,
		UnvalidatedConstraints: []string{"items_total_check"},
		Triggers:               []postgres.Trigger{{Name: "audit", Function: "public.remember"}, {Name: "old", Function: "public.forget", Disabled: true}},
		Writers:                []postgres.TableWriter{{Role: "app", Privileges: "delete, insert, update"}},
	}
}

func schemaTools(t *testing.T) Tools {
	tools := Tools{Targets: ThreeTargets}
	schema := fakeSchema{t}
	tools.ReadSizes = schema.Sizes
	tools.ReadDatabaseSizes = schema.DatabaseSizes
	tools.ReadIndexes = schema.FindIndexProblems
	tools.ReadTableList = schema.TableList
	tools.ReadTable = schema.Table
	return tools
}

func TestSizesIndexesAndTablesAnswersMatchGoldenFiles(t *testing.T) {
	tools := schemaTools(t)
	for file, line := range map[string]string{
		"sizes_all": "sizes", "sizes_orders": "sizes orders", "sizes_down": "sizes archive", "indexes_all": "indexes", "indexes_orders": "indexes orders", "indexes_well": "indexes reporting",
		"tables_list": "tables orders", "tables_one": "tables items orders", "tables_several": "tables bills orders", "tables_near": "tables sales.itmes orders",
	} {
		ExpectGolden(t, file+".golden", Ask(t, tools, Lee, line).FormatShortAndDetails()+"\n")
	}
	if view := Ask(t, tools, Lee, "tables unread orders"); view.Severity != ops.Unknown || !strings.Contains(view.FormatText(), "Table: unknown, took longer than 1.0 s") {
		t.Errorf("got %s\nwant severity unknown and the timeout", view.FormatText())
	}
	if got := command.FormatCall(command.TableButton(`public."Post"`, Orders).Call); got != "tables public.Post orders" {
		t.Errorf("button = %s, want tables public.Post orders", got)
	}
	tools.Targets = nil
	if got := Ask(t, tools, Lee, "sizes").FormatText(); got != "Sizes\n\nNo database is configured." {
		t.Errorf("got %s\nwant that no database is configured", got)
	}
}

func TestQuestionAboutUnknownTableFailsWithNoSuchTable(t *testing.T) {
	call, err := AllCommands(schemaTools(t)).ParseLine("tables zzz orders")
	if err != nil {
		t.Fatal(err)
	}
	if _, err = call.Answer(t.Context(), Lee, call.Targets); err == nil || err.Error() != "There is no table called “zzz” in orders." {
		t.Errorf("error = %v, want that there is no such table", err)
	}
}

// If a word names both a database and a table, dbbot takes it for the database, and a button shows the table.
func TestTableWithNameOfItsDatabaseCanBeShown(t *testing.T) {
	tools := schemaTools(t)
	got := ListButtons(Ask(t, tools, Lee, "tables orders"))
	if !slices.Contains(got, "Show table orders: tables public.orders orders") {
		t.Errorf("buttons = %q, want one for the table orders", got)
	}
	if view := Ask(t, tools, Lee, "tables public.orders orders"); !strings.HasPrefix(view.Title, "Table ") {
		t.Errorf("command of the button: title = %q, want a table", view.Title)
	}
	if view := Ask(t, tools, Lee, `tables orders orders`); !strings.HasPrefix(view.Title, "Table ") {
		t.Errorf("name typed twice: title = %q, want a table", view.Title)
	}
}

func TestPagesOfTableListContainEachTableAndViewOnce(t *testing.T) {
	tools, schema := Tools{Targets: ThreeTargets}, fakeSchema{t}
	list := postgres.TableListReport{ReportHeader: schema.header("orders")}
	var want []string
	for n := range 1250 {
		want = append(want, fmt.Sprintf("t%d", n))
		if n < 1150 {
			list.Tables.Value.Tables = append(list.Tables.Value.Tables, postgres.ListedTable{Name: "public." + want[n]})
		} else {
			list.Tables.Value.Views = append(list.Tables.Value.Views, "public."+want[n])
		}
	}
	list.Tables.Value.Count = 1150
	tools.ReadTableList = func(context.Context, string) postgres.TableListReport { return list }
	tools.ReadTable = schema.Table

	var got []string
	for line := "tables orders page=1"; line != ""; {
		view := Ask(t, tools, Lee, line)
		for _, part := range view.Parts {
			if part.Table != nil {
				got = append(got, ops.Map(part.Table.Rows, func(row []answer.Text) string { return row[0].String() })...)
			}
		}
		line = ""
		if last := view.Buttons[len(view.Buttons)-1]; strings.HasPrefix(last.Name, "Show page") {
			line = command.FormatCall(last.Call)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("pages have %d names, want %d in order", len(got), len(want))
	}
}
