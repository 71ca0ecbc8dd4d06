// Package restore has the types that all restores share: Source, Target, Preview, Report, and the Mark on a database.
// Read restore.go first, then procedure/restore.go, which leads through a whole restore. The packages below do the
// work, and each imports only those that follow it in this list:
//
//	procedure  chooses the kind of a restore, runs it, and undoes it
//	verify     proves that a backup can be restored
//	inplace    replaces the application inside the live database, at Supabase
//	load       fills a scratch database from an archive, and compares it with the manifest
//	preflight  finds out what a restore would do, and what prevents it
//	access     applies and compares privileges and settings
//	dbserver   has the session on the server, its scratch databases, and the cleanup after a crash
//	fetch      reads the files of a backup from its store
//
// No database that people use is ever incomplete. Rows are most important: an object that cannot be created is left
// out and reported.
package restore

import (
	"context"
	"errors"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
)

type Source struct {
	Backup   backup.Backup
	Store    backup.Store
	Identity ops.Secret // one or more age identities, one per line; may be empty

	IsReadOnce     bool  // read the archive as a stream, without a temporary file
	ExtraTempBytes int64 // only tests set it: the free space that temporary files need in addition
}

type Target struct {
	URL          ops.Secret // a direct connection with any database; its role must be able to create databases
	Name         string     // the name of the new database, or of the live one that is replaced; not needed for a verification
	Request      int64      // the request that asks for the restore; 0 from a terminal
	RequestedAt  time.Time  // when the request was made
	By           string
	Sessions     int       // number of parallel sessions; 0: one for a small database, otherwise one per processor, up to 4
	ReplacesLive bool      // replace the live database with this name
	DropAt       time.Time // when the new database is dropped again; zero: never
	Tables       []string  // a copy gets the rows of only these tables; nil: of all, or of those with losses if not all fit

	// OwnerRole is the role of migrate_url if the configuration has the database with this name. It may be empty.
	OwnerRole string
	// DbbotRoles are those of dbbot's logins. They may connect to a copy.
	DbbotRoles []string
	// IsOtherDatabase means that the configuration has this database, and the backup is from another one.
	IsOtherDatabase bool

	// MaxRemovedUsers is the DataLoss.RemovedUsers that people have approved. A restore fails before it removes more.
	MaxRemovedUsers int64

	// ReadLiveSpace asks the provider for the use and the limit of the live storage. It is nil without a provider.
	ReadLiveSpace func(ctx context.Context) (usedBytes, limitBytes int64)

	// ServerKind says where a scratch database is. If it is zero, the server counts as live if the backup is from it.
	ServerKind scratchserver.Kind
	// RealRestoreURL is the URL that restores use, if URL is that of a temporary server. It may be empty.
	RealRestoreURL ops.Secret
	// LiveDiskBytes is the size of the live server's disk as the team has stated it, or 0.
	LiveDiskBytes int64
	// FreedBytes is the size of a copy that will be deleted before the restore. Only previews set it.
	FreedBytes int64

	LockTimeout time.Duration // replaces liveLockTimeout in tests
}

// LacksIdentity reports whether there is no key for an encrypted backup, so that only its checksum can be verified.
func (s Source) LacksIdentity() bool { return s.Backup.Archive.IsEncrypted && s.Identity == "" }

// IsCopy reports whether people only read the new database for a while.
func (t Target) IsCopy() bool { return !t.DropAt.IsZero() }

// IsTemporary reports whether the server runs on dbbot's machine for one job, with little memory and no superuser.
func (t Target) IsTemporary() bool { return t.ServerKind == scratchserver.Temporary }

// WithContextCause adds the reason why ctx has ended, if it has, in front of err.
func WithContextCause(ctx context.Context, err error) error {
	if err == nil || ctx.Err() == nil {
		return err
	}
	return errors.Join(context.Cause(ctx), err)
}
