package emulator

import (
	"slices"
	"time"
)

// startServerOfBranch lets the operation that creates a branch wait for its server. Clients may connect when all operations have finished
// (https://neon.com/docs/manage/operations).
func (n *Neon) startServerOfBranch(b *neonBranch, creation *neonOperation) {
	if n.StartCompute == nil {
		return
	}
	creation.isWaiting = true
	n.startingServers.Go(func() {
		host, stop, err := n.StartCompute()
		n.mu.Lock()
		defer n.mu.Unlock()
		b.host, b.stopServer, creation.isWaiting = host, stop, false
		if err != nil {
			creation.Status = "cancelled"
		}
	})
}

// Close stops the servers of all branches.
func (n *Neon) Close() error {
	n.startingServers.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.removeBranches(func(b *neonBranch) bool { return b.stopServer != nil })
	return nil
}

func (n *Neon) removeBranches(isRemoved func(*neonBranch) bool) {
	for _, b := range n.branches {
		if isRemoved(b) && b.stopServer != nil {
			b.stopServer()
		}
	}
	n.branches = slices.DeleteFunc(n.branches, isRemoved)
}

// maxBranchTTL, deleteExpiredBranches and explainInvalidExpiry follow https://neon.com/docs/guides/branch-expiration.
const maxBranchTTL = 30 * 24 * time.Hour

func (n *Neon) deleteExpiredBranches() {
	now := time.Now()
	n.removeBranches(func(b *neonBranch) bool { return !b.Expires.IsZero() && b.Expires.Before(now) })
}

// explainInvalidExpiry returns an empty string if the time is valid or zero.
func explainInvalidExpiry(expires time.Time) string {
	if ttl := time.Until(expires); !expires.IsZero() && (ttl <= 0 || ttl > maxBranchTTL) {
		return "expires_at must be within the next 30 days"
	}
	return ""
}

// BranchExpiry returns when Neon deletes a branch by itself, or zero if it never does.
func (n *Neon) BranchExpiry(name string) time.Time { return n.copyBranchByName(name).Expires }
