package planner

import (
	"testing"
	"time"
)

// A new migration has the name that its tool would give it, and comes after all existing ones.
func TestNewMigrationPathFollowsToolNamingAndSortsLast(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 22, 8, 15, 0, 0, time.UTC)
	for _, tt := range []struct {
		tool Tool
		last Migration
		want string
	}{
		{Prisma, Migration{Name: "20261101120000_init"}, "db/20261222081500_alter_table_orders_add_colour/migration.sql"},
		{Supabase, Migration{Name: "20261101120000_init"}, "db/20261222081500_alter_table_orders_add_colour.sql"},
		{GolangMigrate, Migration{}, "db/20261222081500_alter_table_orders_add_colour.up.sql"},
		{GolangMigrate, Migration{Name: "000009_total", Version: 9}, "db/000010_alter_table_orders_add_colour.up.sql"},
		{GolangMigrate, Migration{Name: "9_total", Version: 9}, "db/10_alter_table_orders_add_colour.up.sql"},
		{GolangMigrate, Migration{Name: "1700000000_total", Version: 1700000000}, "db/1797927300_alter_table_orders_add_colour.up.sql"},
		{GolangMigrate, Migration{Name: "20261101120000_total", Version: 20261101120000}, "db/20261222081500_alter_table_orders_add_colour.up.sql"},
	} {
		set := MigrationSet{Tool: tt.tool}
		if tt.last.Name != "" {
			set.Migrations = []Migration{tt.last}
		}
		if got := set.NewMigrationPath("db", `ALTER TABLE "Orders" ADD colour`, now); got != tt.want {
			t.Errorf("%s after %s: got %s, want %s", tt.tool, tt.last.Name, got, tt.want)
		}
	}
}
