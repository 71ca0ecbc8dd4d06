package postgres

import (
	"context"

	"github.com/dbbot/dbbot/ops"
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

// VacuumReport holds the dead rows of a database, and what removes them or prevents that.
type VacuumReport struct {
	ReportHeader
	Tables     Reading[VacuumTables]
	Autovacuum Reading[Autovacuum]
	Wraparound Reading[Wraparound]
	Progress   Reading[[]Progress]
	Bloat      Reading[Bloat]
}

// VacuumTables are the tables that need attention.
type VacuumTables struct {
	TableCount int           `json:"all"` // tables of the database
	DueCount   int           `json:"due"` // tables with more dead rows than the threshold of autovacuum
	Tables     []VacuumTable `json:"tables"`
	Oldest     []TableAge    `json:"oldest"`
}

// VacuumTable is a table with dead rows, without statistics, or without autovacuum.
type VacuumTable struct {
	Name            string `json:"name"` // quoted for SQL
	LiveRows        int64  `json:"live"`
	DeadRows        int64  `json:"dead"`
	VacuumThreshold int64  `json:"due"`     // number of dead rows at which autovacuum runs
	NeverAnalyzed   bool   `json:"unknown"` // neither vacuumed nor analysed, so that the planner guesses its size
	AutovacuumOff   bool   `json:"off"`     // autovacuum_enabled = false
	// Bytes is the size of the rows. It is set if neither the planner nor the counters know of any rows, which happens after
	// an upgrade or a crash.
	Bytes        ops.Bytes    `json:"bytes"`
	SinceVacuum  ops.Duration `json:"vacuumed"` // 0 if the statistics do not know of any VACUUM
	SinceAnalyze ops.Duration `json:"analyzed"`
}

func (v VacuumTable) IsOverdue() bool {
	return v.DeadRows >= minNotableRows && v.DeadRows >= overdueFactor*max(v.VacuumThreshold, 1)
}

// TableAge is the age of a table's oldest row that is not frozen, in transactions.
type TableAge struct {
	Name       string `json:"name"`
	XIDAge     int64  `json:"age"`
	Temporary  bool   `json:"temporary"` // VACUUM cannot process it; it is dropped when its session ends
	SessionPID int    `json:"session"`   // pid of that session; since PostgreSQL 16
}

// Autovacuum is the state of autovacuum on the whole server, and its workers in this database.
type Autovacuum struct {
	On          bool               `json:"on"`
	MaxWorkers  int                `json:"most"` // limit for the whole server
	BusyWorkers int                `json:"busy"`
	Hidden      bool               `json:"hidden"` // dbbot's role may not see which workers are busy
	WorkersHere []AutovacuumWorker `json:"here"`
}

type AutovacuumWorker struct {
	PID   int           `json:"pid"`
	Age   ops.Duration  `json:"age"`
	Query NormalizedSQL `json:"query"`
}

// Bloat is an estimate of the empty space in the fifty largest tables.
type Bloat struct {
	ExaminedCount    int          `json:"looked_at"`
	UnreadableTables []string     `json:"hidden"` // tables whose statistics dbbot's role may not read, the largest first
	Tables           []TableBloat `json:"tables"` // the ten with the most empty space
}

type TableBloat struct {
	Name       string    `json:"name"`
	Bytes      ops.Bytes `json:"bytes"`
	EmptyBytes ops.Bytes `json:"empty"`
}

func (t TableBloat) EmptyPercent() float64 { return percent(int64(t.EmptyBytes), int64(t.Bytes)) }

// VacuumState reads the dead rows and the state of autovacuum, in one round trip. Like Status, it never fails.
func (r *Reader) VacuumState(ctx context.Context, name string) (v VacuumReport) {
	v.ReportHeader = r.RunQueries(ctx, name,
		QueryInto("vacuum_tables", &v.Tables), QueryInto("autovacuum", &v.Autovacuum), QueryInto("freeze", &v.Wraparound),
		QueryInto("progress", &v.Progress), QueryInto("bloat", &v.Bloat))
	return v
}

// Findings judges whether autovacuum is on and keeps up.
func (v VacuumReport) Findings() []ops.Finding {
	judgeAutovacuum := func(f *ops.Finding, a Autovacuum) { a.judge(f, v.Tables.Value) }
	judgeDeadRows := func(f *ops.Finding, t VacuumTables) { t.judgeDeadRows(f, v.OverdueBlocker()) }
	judgeStatistics := func(f *ops.Finding, t VacuumTables) { t.judgePlannerStatistics(f) }
	return v.Server.Value.adaptFindings([]ops.Finding{
		judgeReading(WraparoundTopic, v.Wraparound, func(f *ops.Finding, w Wraparound) { w.judge(f, v.Thresholds) }),
		judgeReading(AutovacuumTopic, v.Autovacuum, judgePrimaryOnly(v, judgeAutovacuum)),
		judgeReading(DeadRowsTopic, v.Tables, judgePrimaryOnly(v, judgeDeadRows)),
		judgeReading(PlannerStatisticsTopic, v.Tables, judgePrimaryOnly(v, judgeStatistics)),
		BloatFinding(v.Bloat),
	})
}

// judgePrimaryOnly returns judge on a primary. On a replica it returns a function that sets severity Unknown, because only the
// primary vacuums, and only the primary counts dead rows.
func judgePrimaryOnly[T any](v VacuumReport, judge func(*ops.Finding, T)) func(*ops.Finding, T) {
	if !v.Server.Value.Replica {
		return judge
	}
	return func(f *ops.Finding, _ T) {
		addProblem(f, ops.Unknown, ops.Words("Check the primary."),
			"this is a replica, and only the primary has these counters")
	}
}

func (a Autovacuum) judge(f *ops.Finding, tables VacuumTables) {
	if !a.On {
		addProblem(f, ops.Critical, AlterSystem("autovacuum = on", "track_counts = on"),
			"autovacuum is off: dead rows accumulate, and transaction ids run out")
	}
	off := ops.Filter(tables.Tables, func(t VacuumTable) bool { return t.AutovacuumOff })
	if len(off) > 0 {
		addProblem(f, ops.Warning, ops.SQL("ALTER TABLE "+off[0].Name+" RESET (autovacuum_enabled);"),
			"autovacuum is disabled for %s", summarizeTables(off))
	}
	overdue := ops.Filter(tables.Tables, VacuumTable.IsOverdue)
	if a.BusyWorkers >= a.MaxWorkers && len(overdue) > 0 {
		addProblem(f, ops.Warning,
			ops.Words("Raise autovacuum_vacuum_cost_limit, so that each worker is faster, or autovacuum_max_workers."),
			"all %d autovacuum workers are busy, and these must wait: %s", a.MaxWorkers, summarizeTables(overdue))
	}
}

// OverdueBlocker returns the transaction, replica or slot for which dead rows have been kept for too long. It returns nil if there is none.
func (v VacuumReport) OverdueBlocker() *VacuumBlocker {
	b := v.Wraparound.Value.VacuumBlocker
	if b == nil || !b.isOverdue(v.Thresholds, ops.Filter(v.Tables.Value.Tables, VacuumTable.IsOverdue)) {
		return nil
	}
	return b
}

// judgeDeadRows judges the tables where dead rows pile up. VACUUM cannot remove dead rows while a blocker needs them.
func (v VacuumTables) judgeDeadRows(f *ops.Finding, blocker *VacuumBlocker) {
	if blocker != nil {
		addProblem(f, ops.Warning, blocker.releaseHint(), "%s prevents the removal of dead rows", blocker.describe())
	}
	overdue := ops.Filter(v.Tables, VacuumTable.IsOverdue)
	if len(overdue) > 0 {
		first := overdue[0]
		addProblem(f, ops.Warning, ops.SQL("VACUUM (ANALYZE) "+first.Name+";"),
			"%s has %d dead rows, but autovacuum should start at %d", summarizeTables(overdue), first.DeadRows, first.VacuumThreshold)
	}
}

func (v VacuumTables) judgePlannerStatistics(f *ops.Finding) {
	unknown := ops.Filter(v.Tables, func(t VacuumTable) bool {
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
func BloatFinding(r Reading[Bloat]) ops.Finding {
	isBloated := func(t TableBloat) bool { return t.EmptyBytes >= minEmptyBytes && t.EmptyPercent() >= minEmptyPercent }
	return judgeReading(BloatTopic, r, func(f *ops.Finding, b Bloat) {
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
func summarizeTables(tables []VacuumTable) string {
	first := ops.Printable(tables[0].Name, maxNameLength)
	if len(tables) == 1 {
		return first
	}
	return first + " and " + ops.FormatCount(len(tables)-1, "other table")
}
