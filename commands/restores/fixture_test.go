package restores_test

import (
	"github.com/dbbot/dbbot/commands/backups"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/ops/backup/service"
)

// BackupTools has two databases, of which orders has these backups.
func BackupTools(contents service.StoreContents) restores.Tools {
	finder := backups.Finder{
		Targets: ShopTargets, Databases: DatabasesWithBackups("orders"),
		BackupReader: FakeBackupStore{Contents: contents},
	}
	return restores.Tools{
		Finder:    finder,
		Restores:  &fakeRestores{},
		Losses:    fakeLosses(""),
		Histories: &FakeHistories{},
	}
}

// withBackupCommands also has the commands for backups, whose list offers restores.
type withBackupCommands struct{ tools restores.Tools }

func (w withBackupCommands) CommandSet() parse.CommandSet {
	list := append(restores.Commands(w.tools), backups.Commands(backups.Tools{Finder: w.tools.Finder})...)
	return parse.NewCommandSet(w.tools.Targets, nil, list)
}
