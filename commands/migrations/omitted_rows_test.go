package migrations_test

import (
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

func TestBackupWithoutRowsDoesNotCountForTheirTable(t *testing.T) {
	const harmless = "migrate up 1 orders"
	const lossy = "migrate up orders"
	required := policy.Rule{RequireBackup: time.Hour}
	never := policy.Rule{Backup: policy.NoBackup}
	requiredButNever := policy.Rule{RequireBackup: time.Hour, Backup: policy.NoBackup}
	orders := backup.OmittedTable{Name: "public.orders"}
	partition := backup.OmittedTable{Name: "public.orders_1", Parents: []string{"public.orders"}}

	for name, tt := range map[string]struct {
		line    string
		rule    policy.Rule
		omitted backup.OmittedTable
		want    string
	}{
		"its table":     {harmless, required, orders, "rows of orders. So dbbot first takes a complete backup."},
		"a partition":   {harmless, required, partition, "leaves out the rows of orders_1"},
		"another table": {harmless, required, backup.OmittedTable{Name: "public.logs"}, ""},
		"not required":  {harmless, policy.Rule{}, orders, ""},
		"a loss":        {lossy, never, orders, "can undo this. The latest backup leaves out the rows of orders."},
		"none is taken": {harmless, requiredButNever, orders, "It does not count for this change."},
	} {
		newest := backupOfAge(time.Minute)
		newest.WithoutRows = backup.OmittedTables{tt.omitted}
		s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
		s.WithPolicy(tt.rule, &FakeRequiredBackups{Newest: newest})

		planned, err := s.ParseChange(t, tt.line).Plan(t.Context())

		var got string
		if err != nil {
			got = err.Error()
		} else {
			got = planned.View.Short.FormatText()
		}
		takesBackup := strings.Contains(string(planned.Plan), `"backup":"before"`)
		wantsBackup := tt.rule.Backup == "" && tt.want != ""
		if !strings.Contains(got, tt.want) || takesBackup != wantsBackup || (err != nil) != (name == "none is taken") {
			t.Errorf("%s: backup first: %t\n%s\nwant %t and %q", name, takesBackup, got, wantsBackup, tt.want)
		}
	}
}
