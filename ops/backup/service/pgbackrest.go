package service

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/pgbackrest"
)

// clusterInfoTTL is the time after which pgBackRest is queried again. The scheduler asks every minute, and the repository
// may be far away.
const clusterInfoTTL = 5 * time.Minute

// clusterInfoCache keeps the last answer of pgBackRest for each stanza.
type clusterInfoCache struct {
	readInfo     func(ctx context.Context, stanza string) (pgbackrest.Info, error)
	mu           sync.Mutex
	infoByStanza map[string]cachedClusterInfo
}

type cachedClusterInfo struct {
	info   pgbackrest.Info
	readAt time.Time
}

func newClusterInfoCache() *clusterInfoCache {
	return &clusterInfoCache{readInfo: pgbackrest.ReadInfo, infoByStanza: map[string]cachedClusterInfo{}}
}

// readClusterBackup returns what pgBackRest knows about the backups of a whole cluster, or nil without a stanza.
func (c *clusterInfoCache) readClusterBackup(ctx context.Context, stanza string) *ClusterBackup {
	if stanza == "" {
		return nil
	}
	cluster := &ClusterBackup{Name: "pgBackRest, stanza " + stanza}
	info, err := c.readCachedInfo(ctx, stanza)
	switch {
	case err != nil:
		cluster.Fault = ops.ErrorMessage(err, "It did not answer.")
	case info.Fault != "":
		cluster.Fault = "It says: " + info.Fault + "."
	default:
		cluster.Details = describeClusterBackups(info)
	}
	if newest := info.Newest(); newest != nil {
		cluster.NewestBackupAt = newest.Finished
	}
	return cluster
}

// readCachedInfo returns the cached answer, or queries pgBackRest if the answer is too old. Errors are not cached.
func (c *clusterInfoCache) readCachedInfo(ctx context.Context, stanza string) (pgbackrest.Info, error) {
	c.mu.Lock()
	cached, isCached := c.infoByStanza[stanza]
	c.mu.Unlock()
	if isCached && time.Since(cached.readAt) < clusterInfoTTL {
		return cached.info, nil
	}
	info, err := c.readInfo(ctx, stanza)
	if err == nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.infoByStanza[stanza] = cachedClusterInfo{info, time.Now()}
	}
	return info, err
}

// describeClusterBackups describes the newest backup of each kind and the archived WAL, one line each.
func describeClusterBackups(info pgbackrest.Info) (lines []string) {
	for _, kind := range []struct {
		kind pgbackrest.Kind
		name string
	}{{pgbackrest.Full, "full"}, {pgbackrest.Differential, "differential"}, {pgbackrest.Incremental, "incremental"}} {
		if b := info.Newest(kind.kind); b != nil {
			line := fmt.Sprintf("The newest %s backup is %s old (%s, %s stored).",
				kind.name, ops.Duration(time.Since(b.Finished)), b.Label, ops.Bytes(b.StoredBytes))
			if b.HasErrors {
				line += " Pages in it are damaged."
			}
			lines = append(lines, line)
		}
	}
	for _, a := range info.Archive {
		if a.Max != "" {
			lines = append(lines, fmt.Sprintf("WAL of %s is archived from %s to %s.", a.ID, a.Min, a.Max))
		}
	}
	if info.Running {
		lines = append(lines, "A backup runs now.")
	}
	return lines
}
