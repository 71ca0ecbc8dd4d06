package rehearse

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// operationTracker skips the operations of Prisma 8 that a real run would skip. Without rows, it never skips a data migration,
// whose checks then always hold.
type operationTracker struct {
	remaining     []planner.Operation // that have not begun
	current       planner.Operation
	isCurrentDone bool
	hasRows       bool
}

// isSkipped must get the statements of the file in their order.
func (o *operationTracker) isSkipped(ctx context.Context, conn *pgx.Conn, s script.Statement) (_ bool, err error) {
	if len(o.remaining) == 0 || o.current.Contains(s) {
		return o.isCurrentDone, nil
	}
	for len(o.remaining) > 0 && !o.current.Contains(s) {
		o.current, o.remaining = o.remaining[0], o.remaining[1:]
	}

	o.isCurrentDone = false
	mayActOutside := func(check planner.Query) bool { return externalCall.MatchString(check.SQL) }
	if (o.hasRows || !o.current.ChangesRows()) && !slices.ContainsFunc(o.current.Postchecks, mayActOutside) {
		o.isCurrentDone, err = apply.IsOperationDone(ctx, conn, o.current)
	}
	return o.isCurrentDone, err
}
