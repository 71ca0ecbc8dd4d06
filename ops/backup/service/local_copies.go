package service

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/dump"
)

// This file decides which backups stay in dbbot's own folder. All databases without a store share its disk.

// PruneLocalCopies follows the change for which a backup was taken, and does nothing in a store. A change without
// effect gives up its copy, which would take room from older ones with other values.
func (s *Service) PruneLocalCopies(ctx context.Context, taken backup.Backup, hadEffect bool) (isDeleted bool) {
	if taken.ID == "" || s.databases[taken.Database].LocalFolder == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()

	var err error
	if hadEffect {
		_, _, err = s.Prune(ctx, taken.Database, nil)
	} else {
		err = s.withStore(ctx, taken.Database, func(o storeCatalogue) error { return o.Discard(ctx, taken.ID) })
	}
	if err != nil && s.Log != nil { // the next change prunes again
		s.Log.Warn("backups: a local copy was not deleted", "database", taken.Database, "cause", err)
	}
	return !hadEffect && err == nil
}

// localCopyReserve stays free on dbbot's disk, for its own tables and for temporary servers.
const localCopyReserve = 2 << 30

// CheckLocalCopy returns why dbbot's own folder cannot take a backup now, or else the copies that must make room for
// it. It writes nothing.
func (s *Service) CheckLocalCopy(ctx context.Context, database string) (displaced []backup.ID, _ error) {
	options, err := s.dumpOptions(ctx, database, Origin{})
	if err := cmp.Or(s.databases[database].LocalFolder.CheckLocalCopyFolder(), err); err != nil {
		return nil, err
	}

	options.SkipsStoreTest = true
	preview, err := dump.Preflight(ctx, options)
	if err != nil {
		return nil, err
	}

	freeBytes, isKnown := options.Store.(backup.FreeSpaceReporter).FreeSpace()
	if !isKnown {
		return nil, &ops.Error{Message: "dbbot cannot read the free space of its disk."}
	}
	missingBytes := localCopyReserve + preview.TableBytes - freeBytes
	if missingBytes <= 0 {
		return nil, nil
	}

	spare, err := s.listSpareCopies(ctx)
	if err != nil {
		return nil, err
	}
	if displaced = backup.ChooseOldest(spare, missingBytes); displaced == nil {
		const format = "dbbot's disk has only %s free. It needs up to %s, and then %s must stay free."
		return nil, &ops.Error{Message: fmt.Sprintf(format,
			ops.Bytes(freeBytes), ops.Bytes(preview.TableBytes), ops.Bytes(localCopyReserve))}
	}
	return displaced, nil
}

// listSpareCopies returns the local copies of all databases that may go for room.
func (s *Service) listSpareCopies(ctx context.Context) (spare []backup.Backup, _ error) {
	for name, d := range s.databases {
		if d.LocalFolder == nil {
			continue
		}
		copies, _, err := s.List(ctx, name)
		if err != nil {
			return nil, err
		}
		spare = append(spare, d.Retention.ListSpare(copies, time.Now())...)
	}
	return spare, nil
}

// makeRoomForLocalCopy deletes the copies that CheckLocalCopy names.
func (s *Service) makeRoomForLocalCopy(ctx context.Context, database string) error {
	spare, err := s.listSpareCopies(ctx)
	if err != nil || len(spare) == 0 {
		return err
	}
	displaced, err := s.CheckLocalCopy(ctx, database)
	if err != nil {
		return err
	}

	for _, id := range displaced {
		if err := s.Delete(ctx, id.Database(), id); err != nil {
			return err
		}
	}
	return nil
}
