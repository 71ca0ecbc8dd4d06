package lint

import "github.com/dbbot/dbbot/ops/migrate/lint/locking"

// Lock is the type of StatementWork.Locks and StatementTrace.Locks.
type Lock = locking.Lock

// Lock modes that callers name.
const (
	RowExclusive      = locking.RowExclusive
	ShareRowExclusive = locking.ShareRowExclusive
	AccessExclusive   = locking.AccessExclusive
)
