package lint

import (
	"fmt"
	"testing"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// stateAfter returns the state of a small database after the statements.
func stateAfter(sql string) *schema.State {
	orders := schema.Table{
		Kind: schema.OrdinaryTable, Rows: 900,
		Columns: []schema.Column{{Name: "id", Type: "bigint"}, {Name: "note", Type: "text"}},
	}
	orders.Access = schema.Access{Owner: "app", Grants: []schema.Grant{{Role: "web", Right: "SELECT"}}}
	s := schema.NewState(schema.Facts{
		Role: "app", SearchPath: []string{"public"}, Tables: map[string]schema.Table{"public.orders": orders},
	})
	s.ResetSessionForFile()
	for i, statement := range script.Parse([]byte(sql)).Statements {
		s.Apply(statement, i)
	}
	return s
}

func TestLintSchemaStateTracksColumnsGrantsRoleAndSearchPath(t *testing.T) {
	t.Parallel()
	columnsOf := func(key string) func(*schema.State) any {
		return func(s *schema.State) any {
			var names []string
			for _, c := range s.Tables[key].Columns {
				names = append(names, c.Name+" "+c.Type)
			}
			return names
		}
	}
	for _, tt := range []struct {
		sql  string
		read func(*schema.State) any
		want string
	}{
		{"ALTER TABLE orders ADD total int, DROP note", columnsOf("public.orders"), "[id bigint total int]"},
		{"ALTER TABLE orders RENAME note TO remark; ALTER TABLE orders RENAME TO purchases", columnsOf("public.purchases"), "[id bigint remark text]"},
		{
			"CREATE TABLE carts (id int)",
			func(s *schema.State) any { return s.ExistedBeforePlan("public.carts") },
			"false",
		},
		{"TRUNCATE orders", func(s *schema.State) any { return s.Tables["public.orders"].RowCount() }, "0"},
		{
			"REVOKE SELECT ON orders FROM web",
			func(s *schema.State) any { return s.AccessTo("public.orders").Grants },
			"[]",
		},
		{
			"DROP TABLE orders",
			func(s *schema.State) any {
				a, _ := s.CatalogueBeforePlan().Find("public.orders")
				return a.Grants
			},
			"[{web SELECT}]",
		},
		{
			"DROP TABLE orders; CREATE TABLE orders (id int)",
			func(s *schema.State) any { return s.AccessChanges("public.orders")[1].Statement },
			"1",
		},
		{"SET LOCAL ROLE admin", func(s *schema.State) any { return s.SessionRole() }, "admin"},
		{"BEGIN; SET LOCAL ROLE admin; COMMIT", func(s *schema.State) any { return s.SessionRole() }, "app"},
		{
			"SET search_path TO shop, public",
			func(s *schema.State) any { return s.KeyOfNewRelation(&pg.RangeVar{Relname: "carts"}) },
			"shop.carts",
		},
	} {
		if got := fmt.Sprint(tt.read(stateAfter(tt.sql))); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.sql, got, tt.want)
		}
	}
}

func TestNamesInStatementsListsEachRelationOnce(t *testing.T) {
	sql := `ALTER TABLE a ADD FOREIGN KEY (x) REFERENCES s.b; DROP INDEX s.i, j; DROP TRIGGER t ON c; UPDATE d SET x = (SELECT 1 FROM "E");
		CREATE TABLE f (LIKE g); ALTER TABLE f ATTACH PARTITION h FOR VALUES IN (1); CREATE VIEW v AS SELECT * FROM a; COMMENT ON TABLE k IS 'x'; DROP POLICY p ON s.l;
		REINDEX INDEX m; GRANT SELECT ON n TO ana; DROP TABLE o`
	var statements []*pg.Node
	for _, s := range script.Parse([]byte(sql + "; DROP TABLE a")).Statements {
		statements = append(statements, s.Node)
	}
	got := fmt.Sprint(schema.NamesInStatements(statements...))
	want := "[{ E} { a} { c} { d} { f} { g} { h} { j} { k} { m} { n} { o} { v} {s b} {s i} {s l}]"
	if got != want {
		t.Errorf("%s\nwant %s", got, want)
	}
}

func TestTableSizeIsFormattedWithRoundedRowsAndBytes(t *testing.T) {
	for _, c := range []struct {
		rows, bytes int64
		want        string
	}{{0, 0, "about 0 rows, 0 bytes"}, {1, 999, "about 1 row, 999 bytes"}, {9_999, 81_920, "about 9999 rows, 80 kB"}, {123_456, 5 << 20, "about 123,000 rows, 5 MB"}, {2_400_000, 1 << 30, "about 2.4 million rows, 1 GB"}, {3_000_000_000, 4 << 40, "about 3.0 billion rows, 4 TB"}} {
		if got := (schema.Table{Rows: c.rows, Bytes: c.bytes}).Size(); got != c.want {
			t.Errorf("%s, want %s", got, c.want)
		}
	}
}
