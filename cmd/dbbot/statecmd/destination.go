package statecmd

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/state"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
)

// destination is the database that gets dbbot's own tables. dbbot uses a private server as soon as its data exist. So a new
// private server is a draft in another folder until it has all tables, and neither an error nor a kill can leave an empty one.
type destination struct {
	url       ops.Secret
	serverDir string         // the folder in which the private server runs now; empty for any other server
	draft     *draftFolder   // nil unless the private server is new
	store     *storage.Store // nil unless the database is open
}

// newDestination creates nothing. Without state.url, it chooses the private server, even if the first database has dbbot's tables.
func newDestination(cfg config.Config) *destination {
	if cfg.State.URL != "" {
		return &destination{url: cfg.State.URL}
	}

	if dir := cfg.PrivateServerDir(); privateserver.HasServerData(dir) {
		return &destination{url: privateserver.PersistentURL(dir), serverDir: dir}
	}
	return newPrivateDestination(cfg)
}

// newPrivateDestination chooses a new private server, even if there is one.
func newPrivateDestination(cfg config.Config) *destination {
	draft := newDraftFolder(cfg.PrivateServerDir())
	return &destination{url: privateserver.PersistentURL(draft.dir), serverDir: draft.dir, draft: draft}
}

// open opens the database, and creates its server and its tables if necessary. The caller must call close, also after an error.
func (d *destination) open(ctx context.Context, cfg config.Config, key audit.Key) error {
	server, err := d.startPrivateServer(ctx)
	if errors.Is(err, privateserver.ErrInUse) {
		d.draft = nil // it belongs to another process
	}
	if err != nil {
		return err
	}

	cfg.State.URL = d.url
	d.store, err = state.OpenOn(ctx, server, cfg, storage.Options{AuditKey: key})
	return err
}

// startPrivateServer returns nil for any other server.
func (d *destination) startPrivateServer(ctx context.Context) (*privateserver.Cluster, error) {
	if d.serverDir == "" {
		return nil, nil
	}
	if d.draft != nil {
		if err := d.draft.removeOrphaned(ctx); err != nil {
			return nil, err
		}
	}
	return privateserver.StartOrCreatePersistent(ctx, d.serverDir)
}

// publish closes the database, and makes a new private server the one that dbbot uses.
func (d *destination) publish(ctx context.Context) error {
	d.closeStore()
	if d.draft == nil {
		return nil
	}

	ops.MarkCrashPoint(ctx, "state verified")
	return d.draft.publish()
}

// unpublish turns a published server into a draft again, which close removes.
func (d *destination) unpublish() error {
	if d.draft == nil || !d.draft.isPublished {
		return nil
	}
	return d.draft.unpublish()
}

// close closes the database, and removes a draft.
func (d *destination) close() {
	d.closeStore()
	if d.draft != nil {
		_ = os.RemoveAll(d.draft.dir) // dbbot ignores what is left, and the next attempt removes it
	}
}

func (d *destination) closeStore() {
	if d.store != nil {
		d.store.Close()
		d.store = nil
	}
}

// draftFolder is the folder of a private server that dbbot must not use yet.
type draftFolder struct {
	dir         string
	from, to    string // renaming this folder publishes the server
	isPublished bool
}

// newDraftFolder chooses a folder on the same file system as finalDir. Its name is short, because the path of the server's
// socket is limited.
func newDraftFolder(finalDir string) *draftFolder {
	if _, err := os.Stat(finalDir); err == nil { // it may be a mount point, which cannot be replaced
		dir := filepath.Join(finalDir, "new")
		return &draftFolder{dir: dir, from: filepath.Join(dir, "data"), to: filepath.Join(finalDir, "data")}
	}
	dir := filepath.Join(filepath.Dir(finalDir), "pg-draft")
	return &draftFolder{dir: dir, from: dir, to: finalDir}
}

// removeOrphaned removes the draft of a killed process. It returns privateserver.ErrInUse if that process still runs.
func (d *draftFolder) removeOrphaned(ctx context.Context) error {
	if !privateserver.HasServerData(d.dir) {
		return nil
	}

	// A start ends the server of a dead process. Other errors do not matter, because the data may be incomplete.
	server, err := privateserver.StartOrCreatePersistent(ctx, d.dir)
	if errors.Is(err, privateserver.ErrInUse) {
		return err
	}
	if err == nil {
		if err := server.StopAndRemoveIfTemporary(); err != nil {
			return err
		}
	}
	return os.RemoveAll(d.dir)
}

// publish fails if another process has created the server in the meantime.
func (d *draftFolder) publish() error {
	if err := os.Rename(d.from, d.to); err != nil {
		return &ops.Error{
			Message: "dbbot could not create the folder " + d.to + " of its own PostgreSQL.",
			Hint:    "Stop dbbot, and try again. Nothing was changed.",
			Cause:   err,
		}
	}
	d.isPublished = true

	parent, err := os.Open(filepath.Dir(d.to))
	if err != nil {
		return err
	}
	defer parent.Close()
	return parent.Sync() // the new name must survive a power failure before the old tables are given up
}

func (d *draftFolder) unpublish() error {
	d.isPublished = false
	return os.Rename(d.to, d.from)
}
