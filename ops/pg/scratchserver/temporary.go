package scratchserver

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
)

// superuser has a name that no live role has. Only the preparation of the server logs in with it.
const superuser = "dbbot_temporary_superuser"

// maxSessionBytes limits the memory of a session, whose SQL can raise work_mem or build huge values.
const maxSessionBytes = 512 << 20

// MaxMaintenanceBytes is the highest maintenance_work_mem that leaves a session enough of its other memory.
const MaxMaintenanceBytes = maxSessionBytes / 2

// serverSettings keep the server small. It has more locks than a default server, so that it refuses no more files.
var serverSettings = map[string]string{
	"shared_buffers": "64MB", "max_connections": "30", "max_locks_per_transaction": "1024", "jit": "off",
	"autovacuum": "off", "max_wal_size": "256MB", "max_wal_senders": "0",
	"dynamic_shared_memory_type": "mmap", // a container has only 64 MB in /dev/shm
	"log_min_error_statement":    "panic", "log_error_verbosity": "terse",
}

// findBinaries prefers the live database's version.
func findBinaries(ctx context.Context, need Need) (privateserver.Binaries, *Obstacle) {
	if binaries, isInstalled := privateserver.FindBinaries(ctx, need.Major); isInstalled {
		return binaries, nil
	}
	if need.AcceptsNewer {
		if newest, err := privateserver.FindNewestBinaries(ctx); err == nil && newest.Major > need.Major {
			return newest, nil
		}
	}

	if need.Major == 0 {
		hint := "Install it with: " + privateserver.InstallCommand()
		return privateserver.Binaries{}, &Obstacle{Message: "This machine has no PostgreSQL server.", Hint: hint}
	}
	obstacle := &Obstacle{
		Message: fmt.Sprintf("dbbot's machine lacks the server of PostgreSQL %d.", need.Major),
		Major:   need.Major, IsServerMissing: true,
	}
	return privateserver.Binaries{}, obstacle.addInstallHint()
}

// startAndWork returns either an obstacle or the result of work.
func (m *Machine) startAndWork(
	ctx context.Context, binaries privateserver.Binaries, need Need, work func(context.Context, Choice) error,
) (_ *Obstacle, err error) {
	_, _ = privateserver.RemoveOrphanedServers() // the next check of the disk notices what stays
	parentDir, obstacle := m.chooseParentDir(need)
	if obstacle != nil {
		return obstacle, nil
	}

	cluster, err := m.startCluster(ctx, binaries, parentDir, need)
	if err != nil {
		return explainStartError(ctx, err)
	}
	defer func() { err = errors.Join(err, cluster.StopAndRemoveIfTemporary()) }()

	choice, err := prepareCluster(ctx, cluster, need)
	if err != nil {
		return explainStartError(ctx, err)
	}
	choice.FreeBytes = m.readFreeBytes(parentDir) - serverBytes - minFreeBytes - need.ReservedBytes

	return nil, m.workWhileDiskHasRoom(ctx, parentDir, need, func(ctx context.Context) error {
		return work(ctx, choice)
	})
}

func (m *Machine) startCluster(
	ctx context.Context, binaries privateserver.Binaries, parentDir string, need Need,
) (*privateserver.Cluster, error) {
	options := privateserver.Options{Binaries: binaries, ParentDir: parentDir, Superuser: superuser, IsSocketOnly: true}
	template, err := m.templates.findOrCreate(ctx, options)
	if err != nil {
		return nil, err
	}

	options.Template, options.Settings = template, maps.Clone(serverSettings)
	maps.Copy(options.Settings, need.Settings)
	if statistics, _ := need.findExtension("pg_stat_statements"); statistics.IsRequired {
		options.Settings["shared_preload_libraries"] = statistics.Name
	}
	cluster, err := privateserver.StartTemporary(ctx, options)
	if err != nil {
		return nil, errors.Join(err, m.templates.removeAll()) // somebody may have deleted files of the template
	}

	if err := cluster.LimitMemory(maxSessionBytes); err != nil {
		err = &ops.Error{Message: "Its memory could not be limited.", Cause: err}
		return nil, errors.Join(err, cluster.StopAndRemoveIfTemporary())
	}
	return cluster, nil
}

// explainStartError makes an obstacle of every error, unless the job was cancelled.
func explainStartError(ctx context.Context, err error) (*Obstacle, error) {
	if ctx.Err() != nil {
		return nil, errors.Join(context.Cause(ctx), err)
	}
	if obstacle, isObstacle := errors.AsType[*Obstacle](err); isObstacle {
		return obstacle, nil
	}

	return &Obstacle{
		Message: "A temporary PostgreSQL did not start on dbbot's machine.",
		Hint:    ops.ErrorMessageWithHint(err, ops.RedactedExcerpt(err.Error())), Cause: err,
	}, nil
}

// maxTemplateAge is below the age at which systems delete temporary files.
const maxTemplateAge = 24 * time.Hour

// templates are clusters that have never run. Copying one takes a tenth of the time of initdb.
type templates struct {
	mu       sync.Mutex
	byBinDir map[string]template
}

type template struct {
	cluster   *privateserver.Cluster
	createdAt time.Time
}

func (t *templates) findOrCreate(ctx context.Context, options privateserver.Options) (*privateserver.Cluster, error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	binDir := options.Binaries.Dir
	if found, exists := t.byBinDir[binDir]; exists {
		if time.Since(found.createdAt) < maxTemplateAge {
			return found.cluster, nil
		}
		_ = found.cluster.StopAndRemoveIfTemporary() // what stays is an orphan now
		delete(t.byBinDir, binDir)
	}

	cluster, err := privateserver.CreateTemporary(ctx, options)
	if err != nil {
		return nil, err
	}
	if t.byBinDir == nil {
		t.byBinDir = map[string]template{}
	}
	t.byBinDir[binDir] = template{cluster: cluster, createdAt: time.Now()}
	return cluster, nil
}

func (t *templates) removeAll() (err error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, found := range t.byBinDir {
		err = errors.Join(err, found.cluster.StopAndRemoveIfTemporary())
	}
	clear(t.byBinDir)
	return err
}
