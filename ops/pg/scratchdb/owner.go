package scratchdb

import (
	"context"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// ownerQueryInterval is shorter than the time after which providers suspend an idle server, which would release the lock.
const ownerQueryInterval = 30 * time.Second

// HoldOwnerLock shows that the owner of a copy lives, if the copy has no server that all processes can ask. It holds the lock of the name in
// the database of o, until the caller calls release or the process dies.
func HoldOwnerLock(ctx context.Context, o connect.Options, name string) (release func(), err error) {
	conn, err := connect.Open(ctx, o)
	if err != nil {
		return nil, err
	}
	if _, err := conn.Exec(ctx, OwnerLockSQL("pg_advisory_lock", name)); err != nil {
		connect.Close(conn)
		return nil, err
	}
	untilReleased, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var holding sync.WaitGroup
	holding.Go(func() {
		defer connect.Close(conn)
		for err := error(nil); err == nil && ops.Sleep(untilReleased, ownerQueryInterval); {
			_, err = conn.Exec(untilReleased, "SELECT 1")
		}
	})
	return func() { cancel(); holding.Wait() }, nil
}

// HasLivingOwner reports whether a process holds the lock that HoldOwnerLock takes.
func HasLivingOwner(ctx context.Context, o connect.Options, name string) (hasOwner bool, err error) {
	conn, err := connect.Open(ctx, o)
	if err != nil {
		return false, err
	}
	defer connect.Close(conn)
	err = conn.QueryRow(ctx, "SELECT NOT "+IsUnlockedSQL(ops.QuoteLiteral(name))).Scan(&hasOwner)
	return hasOwner, err
}
