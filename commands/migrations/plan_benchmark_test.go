package migrations_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// BenchmarkPlanManyMigrations reads, parses and checks 300 pending files with 3,000 statements, and builds the view and the card. It does not
// include the database.
func BenchmarkPlanManyMigrations(b *testing.B) {
	files := map[string]string{}
	for i := range clustertest.BenchmarkSize(300, 30) {
		var sql strings.Builder
		for n := range 10 {
			fmt.Fprintf(&sql, "ALTER TABLE orders ADD COLUMN c%d_%d integer NOT NULL DEFAULT 0;\n", i, n)
		}
		files[fmt.Sprintf("%04d_step.up.sql", i+1)] = sql.String()
	}
	s := NewMigrationFixture(b, planner.GolangMigrate, files)
	s.History.Rows = nil
	call, err := AllCommands(s.Tools).ParseLine("migrate up orders")
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		planned, err := call.Change.Plan(b.Context())
		if err != nil {
			b.Fatal(err)
		}
		short, whole := answer.TruncateForMessage(planned.View)
		b.ReportMetric(float64(len(short.FormatText())), "bytes/card")
		b.ReportMetric(float64(len(whole)), "bytes/file")
	}
}
