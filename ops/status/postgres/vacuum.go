package postgres

import (
	"context"
	"math"

	"github.com/dbbot/dbbot/ops"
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

func (t TableBloat) EmptyPercent() float64 { return ops.Percent(int64(t.EmptyBytes), int64(t.Bytes)) }

// VacuumState reads the dead rows and the state of autovacuum, in one round trip. Like Status, it never fails.
func (r *Reader) VacuumState(ctx context.Context, name string) (v VacuumReport) {
	v.ReportHeader = r.RunQueries(ctx, name,
		QueryInto("vacuum_tables", &v.Tables), QueryInto("autovacuum", &v.Autovacuum), QueryInto("freeze", &v.Wraparound),
		QueryInto("progress", &v.Progress), QueryInto("bloat", &v.Bloat))
	return v
}

// VacuumBlocker is a transaction, replica or slot for which PostgreSQL keeps old row versions. VACUUM removes no row that was
// deleted after the blocker began.
type VacuumBlocker struct {
	Kind         VacuumBlockerKind `json:"kind"`
	Name         string            `json:"name"`      // pid, or the name of the prepared transaction, replica or slot
	XIDAge       int64             `json:"age"`       // in transactions
	HeldFor      ops.Duration      `json:"held"`      // since the transaction began; 0 for replicas and slots, where it is unknown
	IsUnreadSlot bool              `json:"unread"`    // a slot without a reader
	CatalogOnly  bool              `json:"catalogue"` // a logical slot: it keeps only old rows of the system catalogues
	Session      Session           `json:"session"`   // set if Kind is VacuumBlockerSession
}

type VacuumBlockerKind string

// The kinds of VacuumBlocker. With hot_standby_feedback on, a replica tells its primary which old rows its queries still read.
// The primary keeps these rows through the replica's slot, or for the replica itself if it has no slot.
const (
	VacuumBlockerSession  VacuumBlockerKind = "session"
	VacuumBlockerPrepared VacuumBlockerKind = "prepared transaction"
	VacuumBlockerReplica  VacuumBlockerKind = "replica"
	VacuumBlockerSlot     VacuumBlockerKind = "slot"
)

// usableXIDs is the greatest possible age of the oldest row, in transaction ids, before PostgreSQL stops accepting writes:
// half of 2^32, less the three million ids that it reserves (PostgreSQL manual, 25.1.5).
const usableXIDs = math.MaxInt32 - 3_000_000

// UsedPercent is the used share of the transaction ids or of the multixact ids, whichever is greater.
func (w Wraparound) UsedPercent() float64 {
	return ops.Percent(max(w.XIDAge, w.MultixactAge), usableXIDs)
}
