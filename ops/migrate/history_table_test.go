package migrate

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
		{tool: GolangMigrate, want: HistoryTable{"", "schema_migrations"}},
		{tool: Prisma, url: "?x-migrations-table=a", want: HistoryTable{"", "_prisma_migrations"}},
		{tool: GolangMigrate, url: "?x-migrations-table=a.b", want: HistoryTable{"", "a.b"}},
		{tool: GolangMigrate, url: "?x-migrations-table=", want: HistoryTable{"", "schema_migrations"}},
		{tool: GolangMigrate, url: "?sslmode=disable&x-migrations-table=%22a%22.%22b%22&x-migrations-table-quoted=1", want: HistoryTable{"a", "b"}},
		{tool: GolangMigrate, url: "?x-migrations-table=%22b%22&x-migrations-table-quoted=true", want: HistoryTable{"", "b"}},
		{tool: GolangMigrate, url: "?x-migrations-table=b", setting: "Own.versions", want: HistoryTable{"Own", "versions"}},
		{tool: GolangMigrate, setting: ` "a.b"."c d" `, want: HistoryTable{"a.b", "c d"}},
		{tool: GolangMigrate, setting: "a.b.c", fails: true},
		{tool: Supabase, want: HistoryTable{"supabase_migrations", "schema_migrations"}},
		{tool: GolangMigrate, setting: `"a`, fails: true},
		{tool: GolangMigrate, setting: "a b", fails: true},
	} {
		if got, err := ConfiguredHistoryTable(test.tool, ops.Secret("postgres://a@b/c"+test.url), test.setting); got != test.want || (err != nil) != test.fails {
			t.Errorf("case %+v: got %+v, %v, want the case's table or failure", test, got, err)
		}
	}
}
