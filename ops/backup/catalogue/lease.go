package catalogue

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// A process that reads a backup writes a lease beside it, and a process that deletes it writes a deletion mark. Each
// writes its own file first and then looks for the other's. If both act at the same moment, at least one of them sees
// the other and stops.
const (
	leasePrefix        = "hold-"
	deletionMarkPrefix = "delete-"
)

// leaseTTL is how long a lease or mark is valid after its last renewal, since its process may have crashed. If the
// clocks of two machines differ by more than this, the machines ignore each other's leases.
const leaseTTL = 10 * time.Minute

// leaseRenewInterval allows for several failed renewals while the store is unavailable.
const leaseRenewInterval = leaseTTL / 5

// ErrBeingDeleted means that the backup must not be read, because another process is deleting it.
var ErrBeingDeleted = errors.New("the backup is being deleted")

// AcquireReadLease prevents the deletion of a backup until the caller calls release. It renews the lease in the background.
// If the process dies, the lease expires after leaseTTL. AcquireReadLease fails if the backup is being deleted.
func (c *Catalogue) AcquireReadLease(ctx context.Context, id backup.ID, holder string) (release func(), err error) {
	leaseFile, err := c.writeLease(ctx, id, leasePrefix, holder)
	if err != nil {
		return nil, err
	}
	if err := c.checkNotBeingDeleted(ctx, id); err != nil {
		c.removeFile(ctx, id, leaseFile)
		return nil, err
	}
	renewCtx, stopRenewing := context.WithCancel(context.WithoutCancel(ctx))
	var renewing sync.WaitGroup
	renewing.Go(func() { c.renewLease(renewCtx, id, leaseFile, holder) })
	return sync.OnceFunc(func() {
		stopRenewing()
		renewing.Wait() // otherwise a renewal could write the file again
		c.removeFile(ctx, id, leaseFile)
	}), nil
}

func (c *Catalogue) checkNotBeingDeleted(ctx context.Context, id backup.ID) error {
	folder, err := c.findFolder(ctx, id)
	if err == nil && len(c.findActiveLeases(ctx, folder, deletionMarkPrefix, "")) > 0 {
		return &ops.Error{Message: "Backup " + string(id) + " is being deleted.", Cause: ErrBeingDeleted}
	}
	return err
}

// renewLease renews a lease regularly until ctx ends. It ignores errors, since the next renewal may succeed.
func (c *Catalogue) renewLease(ctx context.Context, id backup.ID, file, holder string) {
	tick := time.Tick(leaseRenewInterval)
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			_ = c.writeJSON(ctx, id, file, backup.Lease{By: holder, Until: c.now().Add(leaseTTL).UTC()})
		}
	}
}

// writeLease writes a lease or deletion mark with a random file name.
func (c *Catalogue) writeLease(ctx context.Context, id backup.ID, fileNamePrefix, holder string) (file string, err error) {
	if _, err := c.findFolder(ctx, id); err != nil {
		return "", err
	}
	var random [6]byte
	rand.Read(random[:]) // never fails (crypto/rand, Go 1.24)
	file = fileNamePrefix + hex.EncodeToString(random[:]) + ".json"
	return file, c.writeJSON(ctx, id, file, backup.Lease{By: holder, Until: c.now().Add(leaseTTL).UTC()})
}

// removeFile deletes a lease, mark or similar file, even if ctx has ended. It ignores errors, since leases and marks
// expire.
func (c *Catalogue) removeFile(ctx context.Context, id backup.ID, file string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	_ = c.store.Delete(ctx, id.FilePath(file))
}

// findActiveLeases returns the valid leases or marks in a folder, except the caller's own. A file that cannot be read
// counts while it is younger than leaseTTL, because it may be somebody's lease.
func (c *Catalogue) findActiveLeases(ctx context.Context, folder backupFolder, prefix, ownFile string) (leases []backup.Lease) {
	for file, object := range folder.objects {
		if !strings.HasPrefix(file, prefix) || file == ownFile {
			continue
		}
		lease, fault, err := readJSON[backup.Lease](ctx, c, folder, file)
		if err != nil || fault != "" {
			lease = &backup.Lease{By: "somebody", Until: object.Modified.Add(leaseTTL)}
		}
		if lease != nil && lease.Until.After(c.now()) {
			leases = append(leases, *lease)
		}
	}
	return leases
}
