package config

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
)

// UsesLocalCopies reports whether the backups before changes of a database go to a folder beside dbbot's own tables.
func (c Config) UsesLocalCopies(d Database) bool {
	return d.Backup == nil && d.Target().MayBeProduction() && c.Path != "" && c.ChangesDisabledError() == nil
}

func (c Config) localCopyDir() string {
	return filepath.Join(filepath.Dir(c.PrivateServerDir()), "copies")
}

// WithLocalCopies returns the database with that folder as its store, if it uses the folder.
func (c Config) WithLocalCopies(d Database) Database {
	if !c.UsesLocalCopies(d) {
		return d
	}

	settings := *d.BackupSettings()
	settings.Store = (&url.URL{Scheme: "file", Path: c.localCopyDir()}).String()
	settings.Keep = backup.RetentionRules{Last: 3} // beside those of the last 35 days
	settings.Verify = "never"                      // a test restore needs room that nobody has planned
	d.Backup = &settings
	return d
}

// HasLocalCopies reports whether a backup of the database has begun in that folder.
func (c Config) HasLocalCopies(d Database) bool {
	_, err := os.Stat(filepath.Join(c.localCopyDir(), d.Name))
	return c.UsesLocalCopies(d) && err == nil
}

// HasBackups reports whether a database has a store or local copies.
func (c Config) HasBackups(d Database) bool { return d.Backup != nil || c.HasLocalCopies(d) }

// CheckLocalCopyFolder returns why that folder cannot keep backups, or nil.
func (c Config) CheckLocalCopyFolder() error {
	dir := filepath.Dir(c.localCopyDir())
	// Any other folder may be a checkout that is replaced, or whose files are committed.
	isOwn := privateserver.HasServerData(c.PrivateServerDir()) || strings.HasPrefix(dir, "/var/lib/")
	if !isOwn {
		return &ops.Error{Message: "dbbot has no folder of its own, because its tables are on another server."}
	}
	if isInImage(dir, ContainerMarkerFile) {
		return &ops.Error{Message: dir + " is not on a volume, so the next deployment would delete a copy there."}
	}
	if !privateserver.CanWriteFolder(c.localCopyDir()) {
		return &ops.Error{Message: "dbbot may not write to " + c.localCopyDir() + "."}
	}
	return nil
}

// CreateLocalCopyFolder also hides the folder from git, because dbbot.yml may be in a checkout.
func (c Config) CreateLocalCopyFolder() error {
	if err := os.MkdirAll(c.localCopyDir(), 0o700); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(c.localCopyDir(), ".gitignore"), []byte("*\n"), 0o600)
}
