package checks

import (
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

const (
	// minNotableRows is the number of rows from which a table matters to plans and disk space. The value is dbbot's own
	// choice.
	minNotableRows  = 10_000
	minNotableBytes = 1 << 20
	// overdueFactor is how many times more dead rows than its threshold a table must have before dbbot says that autovacuum
	// does not keep up. Autovacuum visits each database only once in autovacuum_naptime, a minute, so it is normal that a
	// table is due for a short time. The value is dbbot's own choice.
	overdueFactor = 2
	// minEmptyPercent and minEmptyBytes are the empty space from which a table is worth rewriting. The percentage is
	// pgMonitor's, the size dbbot's own choice.
	minEmptyPercent = 50
	minEmptyBytes   = 100 << 20
)

// VacuumFindings judges whether autovacuum is on and keeps up.
func VacuumFindings(v postgres.VacuumReport) []ops.Finding {
	autovacuum := func(f *ops.Finding, a postgres.Autovacuum) { judgeAutovacuum(f, a, v.Tables.Value) }
	deadRows := func(f *ops.Finding, t postgres.VacuumTables) { judgeDeadRows(f, t, FindOverdueBlocker(v)) }
	return adaptFindings(v.Server.Value, []ops.Finding{
		judgeReading(WraparoundTopic, v.Wraparound, func(f *ops.Finding, w postgres.Wraparound) {
			judgeWraparound(f, w, v.Thresholds)
		}),
		judgeReading(AutovacuumTopic, v.Autovacuum, judgePrimaryOnly(v, autovacuum)),
		judgeReading(DeadRowsTopic, v.Tables, judgePrimaryOnly(v, deadRows)),
		judgeReading(PlannerStatisticsTopic, v.Tables, judgePrimaryOnly(v, judgePlannerStatistics)),
		BloatFinding(v.Bloat),
	})
}

// judgePrimaryOnly returns judge on a primary. On a replica it returns a function that sets severity Unknown, because only the
// primary vacuums, and only the primary counts dead rows.
func judgePrimaryOnly[T any](v postgres.VacuumReport, judge func(*ops.Finding, T)) func(*ops.Finding, T) {
	if !v.Server.Value.Replica {
		return judge
	}
	return func(f *ops.Finding, _ T) {
		addProblem(f, ops.Unknown, ops.Words("Check the primary."),
			"this is a replica, and only the primary has these counters")
	}
}

func judgeAutovacuum(f *ops.Finding, a postgres.Autovacuum, tables postgres.VacuumTables) {
	if !a.On {
		addProblem(f, ops.Critical, AlterSystem("autovacuum = on", "track_counts = on"),
			"autovacuum is off: dead rows accumulate, and transaction ids run out")
	}
	off := ops.Filter(tables.Tables, func(t postgres.VacuumTable) bool { return t.AutovacuumOff })
	if len(off) > 0 {
		addProblem(f, ops.Warning, ops.SQL("ALTER TABLE "+off[0].Name+" RESET (autovacuum_enabled);"),
			"autovacuum is disabled for %s", summarizeTables(off))
	}
	overdue := ops.Filter(tables.Tables, isVacuumOverdue)
	if a.BusyWorkers >= a.MaxWorkers && len(overdue) > 0 {
		addProblem(f, ops.Warning,
			ops.Words("Raise autovacuum_vacuum_cost_limit, so that each worker is faster, or autovacuum_max_workers."),
			"all %d autovacuum workers are busy, and these must wait: %s", a.MaxWorkers, summarizeTables(overdue))
	}
}

func checkAutovacuum(a postgres.Autovacuum) ops.Finding {
	return findingFromJudge("on", "Until it runs, tables grow and queries slow down.", func(f *ops.Finding) {
		judgeAutovacuum(f, a, postgres.VacuumTables{})
	})
}

func isVacuumOverdue(v postgres.VacuumTable) bool {
	return v.DeadRows >= minNotableRows && v.DeadRows >= overdueFactor*max(v.VacuumThreshold, 1)
}

// judgeDeadRows judges the tables where dead rows pile up. VACUUM cannot remove dead rows while a blocker needs them.
func judgeDeadRows(f *ops.Finding, v postgres.VacuumTables, blocker *postgres.VacuumBlocker) {
	if blocker != nil {
		addProblem(f, ops.Warning, blockerReleaseHint(*blocker), "%s prevents the removal of dead rows", describeVacuumBlocker(*blocker))
	}
	overdue := ops.Filter(v.Tables, isVacuumOverdue)
	if len(overdue) > 0 {
		first := overdue[0]
		addProblem(f, ops.Warning, ops.SQL("VACUUM (ANALYZE) "+first.Name+";"),
			"%s has %d dead rows, but autovacuum should start at %d", summarizeTables(overdue), first.DeadRows, first.VacuumThreshold)
	}
}

func judgePlannerStatistics(f *ops.Finding, v postgres.VacuumTables) {
	unknown := ops.Filter(v.Tables, func(t postgres.VacuumTable) bool {
		return t.NeverAnalyzed && (t.LiveRows >= minNotableRows || t.Bytes >= minNotableBytes)
	})
	if len(unknown) > 0 {
		fix := "ANALYZE " + unknown[0].Name + ";"
		if len(unknown) > 1 {
			fix = "ANALYZE;"
		}
		addProblem(f, ops.Warning, ops.SQL(fix), "query plans for %s use guesses: never vacuumed, never analysed",
			summarizeTables(unknown))
	}
}

// BloatFinding judges whether a table has so much empty space that it is worth rewriting.
func BloatFinding(r postgres.Reading[postgres.Bloat]) ops.Finding {
	isBloated := func(t postgres.TableBloat) bool {
		return t.EmptyBytes >= minEmptyBytes && t.EmptyPercent() >= minEmptyPercent
	}
	return judgeReading(BloatTopic, r, func(f *ops.Finding, b postgres.Bloat) {
		bloated := ops.Filter(b.Tables, isBloated)
		if len(bloated) == 0 {
			return
		}
		worst := bloated[0]
		fix := "New rows reuse this space. VACUUM FULL " + worst.Name +
			" frees it, but blocks reads and writes meanwhile. pg_repack does not block."
		addProblem(f, ops.Warning, ops.Words(fix),
			"about %.0f%% of %s is empty, %s", worst.EmptyPercent(), ops.Printable(worst.Name, maxNameLength), worst.EmptyBytes)
	})
}

// summarizeTables returns the name of the first table and the number of the others.
func summarizeTables(tables []postgres.VacuumTable) string {
	first := ops.Printable(tables[0].Name, maxNameLength)
	if len(tables) == 1 {
		return first
	}
	return first + " and " + ops.FormatCount(len(tables)-1, "other table")
}

func judgeWraparound(f *ops.Finding, w postgres.Wraparound, t postgres.Thresholds) {
	first := ops.Words("Find out what prevents the freezing of rows.")
	if w.FreezeBlocker != nil && isBlockerOverdue(*w.FreezeBlocker, t, nil) {
		blocker := describeVacuumBlocker(*w.FreezeBlocker) + BlockerDatabaseSuffix(w)
		first = ops.Textf("First, %s must release old rows. %v", blocker, blockerReleaseHint(*w.FreezeBlocker))
	}
	fix := ops.Textf("%v Then run %v%s. Leave out FREEZE, because it takes longer.",
		first, ops.Code("VACUUM"), oldestDatabaseSuffix(w))
	addProblemIfAbove(f, w.UsedPercent(), t.WraparoundWarning, t.WraparoundCritical, fix,
		"%.0f%% of the transaction ids are used%s. At 100%%, PostgreSQL refuses writes", w.UsedPercent(), oldestDatabaseSuffix(w))
}

func checkWraparound(w postgres.Wraparound, t postgres.Thresholds) ops.Finding {
	f := okFinding("%.0f%% used", w.UsedPercent())
	judgeWraparound(&f, w, t)
	if f.Severity != ops.OK {
		f.Summary = fmt.Sprintf("%.0f%% used%s", w.UsedPercent(), oldestDatabaseSuffix(w))
		f.Why = "When all are used, PostgreSQL refuses writes."
	}
	return f
}

// BlockerDatabaseSuffix names the database of a blocking session or prepared transaction, which can only be ended from there. It is
// empty if that is this database.
func BlockerDatabaseSuffix(w postgres.Wraparound) string {
	b := w.FreezeBlocker
	isTransaction := b != nil && (b.Kind == postgres.VacuumBlockerSession || b.Kind == postgres.VacuumBlockerPrepared)
	if !isTransaction {
		return ""
	}
	return oldestDatabaseSuffix(w)
}

// oldestDatabaseSuffix names the oldest database. It is empty if that is this database.
func oldestDatabaseSuffix(w postgres.Wraparound) string {
	return wrapName(" in the database ", w.OldestDatabase, "")
}

// FindOverdueBlocker returns the transaction, replica or slot for which dead rows have been kept for too long. It returns nil if there is none.
func FindOverdueBlocker(v postgres.VacuumReport) *postgres.VacuumBlocker {
	b := v.Wraparound.Value.VacuumBlocker
	if b == nil || !isBlockerOverdue(*b, v.Thresholds, ops.Filter(v.Tables.Value.Tables, isVacuumOverdue)) {
		return nil
	}
	return b
}

// minOverdueXIDAge is the age in transactions from which a blocker without a start time counts as overdue. A healthy replica
// is only a few seconds behind. The value is dbbot's own choice.
const minOverdueXIDAge = 100_000

// isBlockerOverdue reports whether the blocker has lasted longer than a transaction should, or whether VACUUM has run since it began
// on a table and had to leave dead rows there. tablesWithDeadRows are tables with many dead rows.
func isBlockerOverdue(v postgres.VacuumBlocker, t postgres.Thresholds, tablesWithDeadRows []postgres.VacuumTable) bool {
	if v.HeldFor == 0 {
		return v.XIDAge >= minOverdueXIDAge || v.IsUnreadSlot && len(tablesWithDeadRows) > 0
	}
	wasVacuumedSince := func(table postgres.VacuumTable) bool { return table.SinceVacuum > 0 && table.SinceVacuum < v.HeldFor }
	return v.HeldFor >= ops.Duration(t.TransactionWarning) || slices.ContainsFunc(tablesWithDeadRows, wasVacuumedSince)
}

// describeVacuumBlocker names the blocker in words that fit into a sentence.
func describeVacuumBlocker(v postgres.VacuumBlocker) string {
	name := ops.Printable(v.Name, maxNameLength)
	switch {
	case v.Kind == postgres.VacuumBlockerReplica:
		return "a query on the replica " + name
	case v.Kind == postgres.VacuumBlockerSlot && v.IsUnreadSlot:
		return "the slot " + name + ", which is inactive,"
	case v.CatalogOnly:
		return "the slot " + name + ", whose consumer is behind,"
	case v.Kind == postgres.VacuumBlockerSlot:
		return "a query on the replica of the slot " + name
	case v.Kind == postgres.VacuumBlockerPrepared:
		return "the prepared transaction " + name
	}
	return "session " + name
}

func blockerReleaseHint(v postgres.VacuumBlocker) ops.Text {
	switch {
	case v.Kind == postgres.VacuumBlockerPrepared:
		return ops.Textf("To roll it back: %v To commit it, use COMMIT PREPARED.",
			ops.SQL(RollbackPreparedSQL(postgres.PreparedTransaction{Name: v.Name})))
	case v.Kind == postgres.VacuumBlockerSlot && v.IsUnreadSlot:
		return ops.Textf("Restart its consumer, or drop the slot: %v", ops.SQL(DropSlotSQL(postgres.Slot{Name: v.Name})))
	case v.CatalogOnly:
		return ops.Words("Let its consumer catch up.")
	case v.Kind == postgres.VacuumBlockerSlot, v.Kind == postgres.VacuumBlockerReplica:
		return ops.Words("End the longest query there. With hot_standby_feedback = off, the replica cancels such queries itself.")
	}
	return ops.Words("VACUUM can remove them after its transaction ends.")
}
