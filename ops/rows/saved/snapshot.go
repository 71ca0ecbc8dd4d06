package saved

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// Transactions has the ids of the transactions that have made a change.
type Transactions []string

// BuildIsOtherSQL returns a condition: another transaction has written the row.
func (t Transactions) BuildIsOtherSQL(alias string) string {
	if len(t) == 0 {
		return "true"
	}
	return alias + ".xmin::text NOT IN (" + joinMapped(t, ", ", ops.QuoteLiteral) + ")"
}

// Snapshot says which transactions had ended at some moment, as the text of a pg_snapshot. All rows are later than the
// empty one.
type Snapshot string

const (
	// SnapshotSQL selects a Snapshot.
	SnapshotSQL = "pg_catalog.pg_current_snapshot()::text"

	// EarlySnapshotSQL selects one from before the oldest open transaction. An exact one lacks open subtransactions.
	EarlySnapshotSQL = "pg_catalog.format('%1$s:%1$s:', pg_catalog.pg_snapshot_xmin(pg_catalog.pg_current_snapshot()))"
)

// Widen returns the snapshot as EarlySnapshotSQL would have selected it.
func (s Snapshot) Widen() Snapshot {
	first, _, _ := strings.Cut(string(s), ":")
	return Snapshot(first + ":" + first + ":")
}

// FindFirstTransaction returns the oldest transaction that had not ended, as an xid. The empty snapshot has none.
func (s Snapshot) FindFirstTransaction() string {
	text, _, _ := strings.Cut(string(s), ":")
	withEpoch, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return ""
	}
	return fmt.Sprint(uint32(withEpoch))
}

// isLaterSQL takes a row and a snapshot. A frozen row keeps an id that may seem to lie in the future.
const isLaterSQL = `(pg_catalog.age(%[1]s.xmin)
		BETWEEN (SELECT pg_catalog.age(pg_catalog.pg_snapshot_xmax(pg_catalog.pg_current_snapshot())::xid))
		AND (SELECT pg_catalog.age(pg_catalog.pg_snapshot_xmax(%[2]s)::xid))
	OR %[1]s.xmin = ANY (ARRAY(SELECT pg_catalog.pg_snapshot_xip(%[2]s)::xid)))`

// BuildIsLaterSQL returns a condition: the row was added or edited after the snapshot.
func (s Snapshot) BuildIsLaterSQL(alias string) string {
	if s == "" {
		return "true"
	}
	return fmt.Sprintf(isLaterSQL, alias, ops.QuoteLiteral(string(s)))
}
