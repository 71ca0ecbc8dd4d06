// Package catalogue finds the backups in a store. It needs no database, because every backup describes itself: dbbot
// still knows all backups if its own database is lost. Read catalogue.go first.
//
// The package also records verifications, keeps backups from being deleted while somebody reads or wants them, and
// deletes those that may go.
package catalogue

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// Catalogue reads and changes the backups in one store. Use one Catalogue for each store and process, because it caches
// the manifests. It is safe for concurrent use, even by several processes: they coordinate through files in the store.
type Catalogue struct {
	store backup.Store
	now   func() time.Time

	mu    sync.Mutex
	cache map[string]cachedObject // by the object's name

	expectedMu sync.Mutex // for updates of backup.ExpectedChangesFile
}

func New(s backup.Store) *Catalogue {
	return &Catalogue{store: s, now: time.Now, cache: map[string]cachedObject{}}
}

// List returns the backups of a database, newest first, or those of all databases if database is empty. Only the newest
// backups have their Contents; Get reads those of an older one. List skips incomplete and unreadable backups and
// describes each of them in faults, one sentence each.
func (c *Catalogue) List(ctx context.Context, database string) (backups []backup.Backup, faults []string, err error) {
	prefix := ""
	if database != "" {
		prefix = database + "/"
	}
	objects, err := c.store.List(ctx, prefix)
	if err != nil {
		return nil, nil, err
	}
	contents, err := c.readFolders(ctx, groupByBackup(objects))
	if err != nil {
		return nil, nil, err
	}
	for _, f := range contents {
		faults = append(faults, f.faults...)
		if f.isComplete {
			backups = append(backups, f.backup)
		}
	}
	backup.SortNewestFirst(backups, c.now())
	c.evictMissingObjects(prefix, objects)

	moreFaults, err := c.addExpectedChanges(ctx, backups, objects)
	if err != nil {
		return nil, nil, err
	}
	return backups, append(faults, moreFaults...), nil
}

// Get returns one backup with its Contents. If the backup exists but cannot be used, the error says why.
func (c *Catalogue) Get(ctx context.Context, id backup.ID) (backup.Backup, error) {
	folder, err := c.findFolder(ctx, id)
	if err != nil {
		return backup.Backup{}, err
	}
	contents, err := c.readFolder(ctx, folder)
	if err != nil {
		return backup.Backup{}, err
	}
	if !contents.isComplete {
		return backup.Backup{}, &ops.Error{
			Message: strings.Join(contents.faults, " "),
			Hint:    "Choose another backup: `/db backup list` shows the complete ones.",
		}
	}
	return contents.backup, nil
}

// NewestVerified calls backup.FindNewestVerified with the backups of a database.
func (c *Catalogue) NewestVerified(ctx context.Context, database string) (*backup.Backup, error) {
	backups, _, err := c.List(ctx, database)
	return backup.FindNewestVerified(backups), err
}

// backupFolder is the store's listing of one backup's folder.
type backupFolder struct {
	id           backup.ID
	objects      map[string]backup.Object // by name within the folder
	omitContents bool                     // read the manifest without its Contents
}

func (b backupFolder) hasFile(file string) bool { _, ok := b.objects[file]; return ok }

// lastModified returns the time of the last change to any file in the folder.
func (b backupFolder) lastModified() (latest time.Time) {
	for _, o := range b.objects {
		if o.Modified.After(latest) {
			latest = o.Modified
		}
	}
	return latest
}

func (c *Catalogue) listFolders(ctx context.Context, prefix string) ([]backupFolder, error) {
	objects, err := c.store.List(ctx, prefix)
	if err != nil {
		return nil, err
	}
	return groupByBackup(objects), nil
}

// groupByBackup keeps the order of the names. It ignores objects that belong to no backup.
func groupByBackup(objects []backup.Object) (folders []backupFolder) {
	indexes := map[backup.ID]int{}
	for _, o := range objects {
		parts := strings.Split(o.Name, "/")
		if len(parts) != 3 || backup.ID(parts[1]).Database() != parts[0] {
			continue
		}
		id := backup.ID(parts[1])
		if _, isKnown := indexes[id]; !isKnown {
			indexes[id] = len(folders)
			folders = append(folders, backupFolder{id: id, objects: map[string]backup.Object{}})
		}
		folders[indexes[id]].objects[parts[2]] = o
	}
	return folders
}

// findFolder returns the folder of a backup that has a manifest. Otherwise its error has the cause backup.ErrMissing.
func (c *Catalogue) findFolder(ctx context.Context, id backup.ID) (backupFolder, error) {
	errMissing := &ops.Error{
		Message: fmt.Sprintf("There is no backup %s in %s.", ops.PrintableName(string(id)), c.store.Location()),
		Hint:    "`/db backup list` shows all backups.", Cause: backup.ErrMissing,
	}
	if id.Database() == "" {
		return backupFolder{}, errMissing
	}
	folders, err := c.listFolders(ctx, id.Folder()+"/")
	if err != nil {
		return backupFolder{}, err
	}
	if len(folders) == 0 || !folders[0].hasFile(backup.ManifestFile) {
		return backupFolder{}, errMissing
	}
	return folders[0], nil
}
