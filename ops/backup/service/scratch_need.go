package service

import (
	"context"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore/preflight"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
)

// temporaryLogin restores backups on a temporary server.
const temporaryLogin = "dbbot_restore"

// serialSettings keep a restore from starting workers, each of which would need its own memory.
var serialSettings = map[string]string{"max_parallel_maintenance_workers": "0", "max_parallel_workers_per_gather": "0"}

// newScratchNeed says what a server needs to restore a backup from a stream. It asks for the backup's major version.
func (s *Service) newScratchNeed(ctx context.Context, database string, m backup.Manifest) scratchserver.Need {
	roleNames := ops.SortedUnique(m.Roles)
	newRole := func(name string) scratchserver.Role { return scratchserver.Role{Name: name} }
	need := scratchserver.Need{
		Major: m.Server.Major,
		Locale: scratchdb.Locale{
			Encoding: m.Server.Encoding, Collation: m.Server.Collation, Ctype: m.Server.Ctype,
			Provider: m.Server.LocaleProvider, Locale: m.Server.Locale,
		},
		Extensions: ops.Map(m.Contents.Extensions, func(e backup.Extension) scratchserver.Extension {
			isRequired := preflight.MayRowsNeedExtension(e.Name)
			return scratchserver.Extension{Name: e.Name, Schema: e.Schema, IsRequired: isRequired}
		}),

		Login:         temporaryLogin,
		Roles:         ops.Map(roleNames, newRole),
		JoinsAllRoles: true,

		Bytes:    m.RestoredBytes(),
		Settings: serialSettings,
	}

	store, _ := s.Store(ctx, database) // whoever reads the backup gets the error
	if _, isOnDisk := store.(backup.FreeSpaceReporter); isOnDisk {
		need.ReservedBytes = m.StoredBytes()
	}
	return need
}
