package databases_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

func TestVacuumShowsDeadRowsAndOffersToEndBlocker(t *testing.T) {
	piled := postgres.VacuumReport{ReportHeader: HealthyStatus(Orders).ReportHeader}
	piled.Wraparound.Value = postgres.Wraparound{XIDAge: 1_700_000_000, FreezeBlocker: &postgres.VacuumBlocker{Kind: "slot", Name: "warehouse", XIDAge: 900_000_000, IsUnreadSlot: true, CatalogOnly: true}}
	forgotten := postgres.Session{PID: 4242, User: "shop", Application: "support", State: "idle in transaction", StateAge: 180 * Minutes, Query: "UPDATE orders SET status = ?", SessionStart: new(time.Now())}
	piled.Wraparound.Value.VacuumBlocker = &postgres.VacuumBlocker{Kind: "session", Name: "4242", HeldFor: 180 * Minutes, Session: forgotten}
	piled.Tables.Value = postgres.VacuumTables{
		TableCount: 40, DueCount: 2,
		Tables: []postgres.VacuumTable{
			{Name: "public.orders", LiveRows: 1_000_000, DeadRows: 900_000, VacuumThreshold: 200_050, SinceVacuum: 3 * Days, SinceAnalyze: 2 * Days},
			{Name: `public."Old Parcels"`, LiveRows: 50_000, NeverAnalyzed: true, AutovacuumOff: true, VacuumThreshold: 50},
		},
		Oldest: []postgres.TableAge{
			{Name: "public.items", XIDAge: 1_700_000_000},
			{Name: "pg_temp_3.cart", XIDAge: 1_600_000_000, Temporary: true, SessionPID: 4711},
			{Name: "pg_temp_4.cart", XIDAge: 1_500_000_000, Temporary: true},
		},
	}
	piled.Autovacuum.Value = postgres.Autovacuum{On: true, MaxWorkers: 3, BusyWorkers: 3, WorkersHere: []postgres.AutovacuumWorker{
		{PID: 77, Age: 20 * Minutes, Query: "autovacuum: VACUUM public.items (to prevent wraparound)"}, {PID: 78, Age: 2 * Seconds, Query: "autovacuum: ANALYZE public.users"},
	}}
	piled.Progress.Value = []postgres.Progress{{Command: "VACUUM", PID: 77, Relation: "public.items", Phase: "scanning heap", Done: 1, Total: 4}}
	piled.Bloat.Value = postgres.Bloat{ExaminedCount: 4, Tables: []postgres.TableBloat{{Name: "public.orders", Bytes: 9 << 30, EmptyBytes: 7 << 30}}}

	tidy := postgres.VacuumReport{ReportHeader: HealthyStatus(Reporting).ReportHeader}
	tidy.Tables.Value.TableCount = 12
	tidy.Autovacuum.Value = postgres.Autovacuum{On: true, MaxWorkers: 3}
	tidy.Bloat.Value.UnreadableTables = []string{"public.orders"}

	tools := Tools{Targets: ThreeTargets}
	tools.ReadVacuumState = fakeReports{vacuum: map[string]postgres.VacuumReport{
		"orders": piled, "reporting": tidy, "archive": {ReportHeader: DownStatus(Archive).ReportHeader},
	}}.VacuumState
	ExpectGolden(t, "vacuum.golden", Ask(t, tools, Lee, "vacuum").FormatShortAndDetails()+"\n")
	ExpectGolden(t, "vacuum_orders.golden", Ask(t, tools, Lee, "vacuum orders").FormatShortAndDetails()+"\n")
	ends := func(b string) bool { return strings.HasPrefix(b, "Terminate 4242: terminate 4242 orders started=") }
	if got := ListButtons(Ask(t, tools, Lee, "vacuum orders")); !slices.ContainsFunc(got, ends) {
		t.Errorf("buttons = %q, want one that terminates 4242", got)
	}
	view := Ask(t, tools, Lee, "vacuum reporting")
	ExpectGolden(t, "vacuum_tidy.golden", view.FormatShortAndDetails()+"\n")
	if view.Severity != ops.OK {
		t.Errorf("severity with unreadable tables = %s, want OK", view.Severity)
	}
}
