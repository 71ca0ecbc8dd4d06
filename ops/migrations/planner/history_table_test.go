package planner

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func TestHistoryTableComesFromSettingURLOrToolDefault(t *testing.T) {
	for _, test := range []struct {
		tool         Tool
		url, setting string
		want         HistoryTable
		fails        bool
	}{
		{tool: GolangMigrate, want: HistoryTable{Name: "schema_migrations"}},
		{tool: Prisma, url: "?x-migrations-table=a", want: HistoryTable{Name: "_prisma_migrations"}},
		{tool: GolangMigrate, url: "?x-migrations-table=a.b", want: HistoryTable{Name: "a.b"}},
		{tool: GolangMigrate, url: "?x-migrations-table=", want: HistoryTable{Name: "schema_migrations"}},
		{
			tool: GolangMigrate,
			url:  "?sslmode=disable&x-migrations-table=%22a%22.%22b%22&x-migrations-table-quoted=1",
			want: HistoryTable{Schema: "a", Name: "b"},
		},
		{
			tool: GolangMigrate,
			url:  "?x-migrations-table=%22b%22&x-migrations-table-quoted=true",
			want: HistoryTable{Name: "b"},
		},
		{
			tool: GolangMigrate,
			url:  "?x-migrations-table=b", setting: "Own.versions",
			want: HistoryTable{Schema: "Own", Name: "versions"},
		},
		{tool: GolangMigrate, setting: ` "a.b"."c d" `, want: HistoryTable{Schema: "a.b", Name: "c d"}},
		{tool: GolangMigrate, setting: "a.b.c", fails: true},
		{tool: Supabase, want: HistoryTable{Schema: "supabase_migrations", Name: "schema_migrations"}},
		{tool: GolangMigrate, setting: `"a`, fails: true},
		{tool: GolangMigrate, setting: "a b", fails: true},
	} {
		if got, err := ConfiguredHistoryTable(test.tool, ops.Secret("postgres://a@b/c"+test.url), test.setting); got != test.want || (err != nil) != test.fails {
			t.Errorf("case %+v: got %+v, %v, want the case's table or failure", test, got, err)
		}
	}
}
