package restore

import (
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

type Preview struct {
	Name             string // the new database, or the live one that is replaced
	ServerAddress    string
	SystemID         string        // PostgreSQL's system identifier
	NeonTimeline     string        // empty elsewhere
	Major            int           // the server's major version
	MissingRoles     []string      // roles that do not exist on the server; the restore creates them without login
	FallbackOwner    string        // will own the objects that cannot be given to their owner; empty if all keep their owner
	Notes            []string      // one sentence each
	Faults           []string      // all reasons why the restore is impossible, one sentence each
	ReplacedDatabase *LiveDatabase // nil if the restore makes a new database
	Current          CurrentState
	CopiedTables     []string // the only tables that get their rows, with their schema; nil: all
	LacksSpace       bool     // one of Faults says so
	SpaceWarning     string   // why the restore may not fit; may be empty

	// WithoutRows are the tables that the restore creates empty, because the backup leaves out their rows.
	WithoutRows backup.OmittedTables `json:",omitempty"`

	// ReplacesOtherDatabase means that the live database is not the backup's source, and no empty one on a new server.
	ReplacesOtherDatabase bool `json:"-"`
}

// CurrentState contains values that change by themselves, so plans are compared without them.
type CurrentState struct {
	NeededBytes int64     // estimated
	FreeBytes   int64     // on the server's disk, or below its limit; -1: unknown
	DataLoss    *DataLoss // nil if the restore makes a new database
}

// CountRemovedUsers returns the value for Target.MaxRemovedUsers once people have approved the preview.
func (p Preview) CountRemovedUsers() int64 {
	if p.Current.DataLoss == nil {
		return 0
	}
	return p.Current.DataLoss.RemovedUsers
}

// FaultsError combines all faults in one error. It returns nil if there are none.
func (p Preview) FaultsError() error {
	if len(p.Faults) == 0 {
		return nil
	}
	return &ops.Error{Message: strings.Join(p.Faults, " "), Hint: "Nothing was changed."}
}

type LiveDatabase struct {
	// the name under which the replaced database stays, closed for connections, until somebody drops it
	RetainedName string
	IsInPlace    bool // the database stays, and only the replaced application is retained
}

// DataLoss describes the data in the live database that the backup lacks. After the restore, they exist only in the
// replaced database.
type DataLoss struct {
	Since time.Time // when the backup was started; later changes are not in it
	// WAL that the server wrote since then, for all databases; -1: unknown, since the backup comes from another server
	WALBytes      int64
	ChangedTables []TableChange // tables with other row counts than in the backup, largest difference first
	MissingTables []string      // tables that the backup lacks
	DroppedTables []string      // tables that only the backup has
	Sessions      []string      // sessions that will be ended: "12 sessions of app"

	EmptiedTables []TableChange `json:",omitempty"` // the live rows of Preview.WithoutRows; not in ChangedTables

	Migrations *toolhistory.Comparison // of the live database with the backup; nil if that failed

	MigrationsFault string `json:",omitempty"` // why it failed, as a sentence

	// At Supabase, at most one of these is above 0.
	NewUsers     int64 // how many more accounts there are than in the backup; they stay
	RemovedUsers int64 // all accounts, if none of them is in the backup; its users replace them
}

// TableChange is the difference between the row counts of a table.
type TableChange struct {
	Name                 string
	BackupRows, LiveRows int64 // LiveRows is -1 if the table is too large to count and has no estimate
	IsEstimate           bool  // LiveRows is an estimate
}
