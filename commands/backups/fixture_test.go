package backups_test

import (
	"github.com/dbbot/dbbot/commands/backups"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/backup/service"
)

// BackupTools has two databases, of which orders has these backups.
func BackupTools(contents service.StoreContents) backups.Tools {
	return backups.Tools{Finder: backups.Finder{
		Targets: ShopTargets, Databases: DatabasesWithBackups("orders"),
		BackupReader: FakeBackupStore{Contents: contents},
	}}
}
