// Package restore restores backups: into a scratch database to verify them, into a new database, or in place of a live
// one. Everything happens in a scratch database first, so that no database that people use is ever incomplete. Rows are
// most important: an object that cannot be created is left out and reported. Read restore.go first, then run.go and
// phases.go.
package restore

import (
	"strings"
	"time"

	"filippo.io/age"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

type Source struct {
	Backup   backup.Backup
	Store    backup.Store
	Identity ops.Secret // one or more age identities, one per line; may be empty

	isReadOnce     bool  // read the archive as a stream, without a temporary file
	extraTempBytes int64 // only tests set it: the free space that temporary files need in addition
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

	ReadLiveSpace SpaceReader // nil without a provider

	lockTimeout time.Duration // replaces liveLockTimeout in tests
}

// parseIdentities parses the decryption keys. Its error contains no part of them.
func (s Source) parseIdentities() ([]age.Identity, error) {
	identities, err := age.ParseIdentities(strings.NewReader(s.Identity.Reveal()))
	if err != nil {
		return nil, &ops.Error{
			Message: "dbbot cannot read the age key for backups.",
			Hint:    "Use the line that age-keygen writes. It begins with AGE-SECRET-KEY-.",
		}
	}
	return identities, nil
}

// lacksIdentity reports whether there is no key for an encrypted backup, so that only its checksum can be verified.
func (s Source) lacksIdentity() bool { return s.Backup.Archive.IsEncrypted && s.Identity == "" }

// isCopy reports whether people only read the new database for a while.
func (t Target) isCopy() bool { return !t.DropAt.IsZero() }

func (t Target) applicationName(id backup.ID) string {
	name := "dbbot restore " + string(id)
	return name[:min(len(name), 63)] // PostgreSQL's limit
}
