package command

import "github.com/dbbot/dbbot/ops"

var backupIDArg = Arg{
	Name: "id", Kind: PointInTimeArg,
	Hint: "the backup: its id or the beginning of it, latest, or a time (the last backup before it)",
}

var optionalBackupIDArg = Arg{
	Name: "id", Kind: PointInTimeArg, Optional: true,
	Hint: "the backup: its id or the beginning of it, latest, or a time (the last backup before " +
		"it) (default: latest)",
}

var BackupDatabasesArg = Arg{
	Name: "database", Kind: DatabasesArg, Optional: true,
	Hint: "whose backups (default: all databases)",
}

var previousDatabaseArgs = []Arg{
	{Name: "database", Kind: DatabaseArg, Hint: "the live database"},
	{Name: "name", Kind: WordArg, Optional: true, Hint: "the previous database (default: the last one)"},
}

// RewindPointArg is a moment to which the data can return.
var RewindPointArg = Arg{
	Name: "point", Kind: PointInTimeArg,
	Hint: "yesterday, 2h (2 hours ago), a time such as 2026-12-20T14:05Z, a restore point or a backup",
}

var BackupBeforeInfo = declare(CommandInfo{
	Path:       "restore",
	Chapter:    "Restoring",
	Risk:       ops.RiskRead,
	ButtonText: "Find lost data",
	Summary:    "where deleted rows may still exist, and how to restore them",
	Example:    "restore 1h shop",
	Needs:      NeedsBackupsOrProvider,
	Args: []Arg{
		AgoArg,
		{
			Name: "last-release", Kind: FlagArg, Optional: true,
			Hint: "before the live release, or before the one that was rolled back",
		},
		BackupDatabasesArg,
		{Name: CopyArg, Kind: NamedArg, Optional: true, Hint: "count what differs from this copy, by table and column"},
		{Name: TableArg, Kind: NamedArg, Hint: "only in this table"},
		{Name: PageArg, Kind: NamedArg, Hint: "a part of a long list"},
		{Name: CopiedPointArg, Kind: NamedArg, Hint: "the time or restore point of a provider's copy"},
	},
})

var BackupDeleteInfo = declare(CommandInfo{
	Path: "backup delete", Chapter: "Backups", Risk: ops.RiskDestroy, Needs: NeedsBackups,
	HelpParent: BackupKeepInfo.Path,
	Summary:    "delete a backup, but never the latest verified one",
	Example:    "backup delete shop-20261123-030000-7f3a",
	Args:       []Arg{backupIDArg, BackupDatabaseArg},
})

// WatchedTableArg takes back the answer that a table shrinks regularly.
const WatchedTableArg = "watch"

var BackupKeepInfo = declare(CommandInfo{
	Path: "backup keep", Chapter: "Backups", Risk: ops.RiskOperate, Needs: NeedsBackups,
	Summary: "keep a backup, whatever the retention rules say",
	Example: "backup keep latest shop -- before the move to 16",
	Args: []Arg{
		backupIDArg, BackupDatabaseArg,
		{Name: WatchedTableArg, Kind: NamedArg, Hint: "keep backups again if this table shrinks. Buttons set this"},
	},
})

var BackupListInfo = declare(CommandInfo{
	Path: "backup list", Chapter: "Backups", Risk: ops.RiskRead, ButtonText: "List backups",
	Summary: "the backups, and the age of the latest verified one",
	Example: "backup list shop",
	Needs:   NeedsBackupsOrProvider,
	Aliases: []string{
		"backups", "last backup", "newest backup", "backup ok", "backup okay", "backup run", "backup work",
		"backup status", "backup history", "backup size", "backup big", "backup ls", "backup encrypted",
	},
	Args: []Arg{BackupDatabasesArg},
})

var BackupNowInfo = declare(CommandInfo{
	Path: "backup now", Chapter: "Backups", Risk: ops.RiskOperate, ButtonText: "Take backup", Needs: NeedsBackups,
	Summary: "take a backup, verify it, and delete expired backups",
	Example: "backup now shop -- before I touch it",
	Aliases: []string{"take backup", "dump", "make backup", "back up", "back up now"},
	Args:    []Arg{{Name: "database", Kind: DatabaseArg, Hint: "what to back up"}},
})

var BackupReleaseInfo = declare(CommandInfo{
	Path: "backup release", Chapter: "Backups", Risk: ops.RiskDestroy, Needs: NeedsBackups,
	HelpParent: BackupKeepInfo.Path,
	Summary:    "apply the retention rules to a kept backup again, which may delete it",
	Example:    "backup release shop-20261123-030000-7f3a",
	Args:       []Arg{backupIDArg, BackupDatabaseArg},
})

var BackupScheduleInfo = declare(CommandInfo{
	Path: "backup schedule", Chapter: "Backups", Risk: ops.RiskRead, ButtonText: "Show schedule", Needs: NeedsBackups,
	HelpParent: BackupListInfo.Path,
	Summary:    "the next backups, the last results, and which backups will be deleted",
	Example:    "backup schedule shop",
	Aliases:    []string{"next backup", "next backups"},
	Args:       []Arg{BackupDatabasesArg},
})

var BackupShowInfo = declare(CommandInfo{
	Path: "backup show", Chapter: "Backups", Risk: ops.RiskRead, ButtonText: "Show backup", Needs: NeedsBackups,
	HelpParent: BackupListInfo.Path,
	Summary:    "one backup: contents, verification, and how long it is kept",
	Example:    "backup show latest shop",
	Args:       []Arg{optionalBackupIDArg, BackupDatabaseArg},
})

var BackupVerifyInfo = declare(CommandInfo{
	Path: "backup verify", Chapter: "Backups", Risk: ops.RiskOperate, ButtonText: "Verify backup", Needs: NeedsBackups,
	Summary: "verify a backup: restore it into a scratch database and compare",
	Example: "backup verify latest shop",
	Args:    []Arg{optionalBackupIDArg, BackupDatabaseArg},
})

var RestoreIntoInfo = declare(CommandInfo{
	Path: "restore into", Chapter: "Restoring", Risk: ops.RiskOperate, ArgInsidePath: true, Needs: NeedsBackups,
	HelpParent: BackupBeforeInfo.Path,
	Summary:    "restore a backup into a new database",
	Example:    "restore latest into shop_before shop -- to look at what was there",
	Aliases:    []string{"recover"},
	Args: []Arg{
		backupIDArg,
		{Name: "name", Kind: WordArg, Hint: "the name of the new database"},
		BackupDatabaseArg,
	},
})

var RestoreOverInfo = declare(CommandInfo{
	Path: "restore over", Chapter: "Restoring", Risk: ops.RiskDestroy, ArgInsidePath: true, Needs: NeedsBackups,
	HelpParent: BackupBeforeInfo.Path,
	Summary:    "replace the live database with a verified backup, and keep the previous one",
	Example:    "restore latest over shop -- the import went wrong",
	Args:       []Arg{backupIDArg, {Name: "database", Kind: DatabaseArg, Hint: "the live database to replace"}},
})

var RestoreReleaseInfo = declare(CommandInfo{
	Path: "restore release", Chapter: "Restoring", Risk: ops.RiskDestroy, Needs: NeedsBackupsOrProvider,
	HelpParent: BackupBeforeInfo.Path,
	Summary:    "delete for good the database that a restore replaced",
	Example:    "restore release shop",
	Args:       previousDatabaseArgs,
})

var RestoreUndoInfo = declare(CommandInfo{
	Path: "restore undo", Chapter: "Restoring", Risk: ops.RiskDestroy, Needs: NeedsBackups,
	HelpParent: BackupBeforeInfo.Path,
	Summary:    "undo a restore: make the previous database live again",
	Example:    "restore undo shop",
	Args:       previousDatabaseArgs,
})

var RewindForgetInfo = declare(CommandInfo{
	Path:       "restore forget",
	Chapter:    "Back in time",
	Risk:       ops.RiskOperate,
	Needs:      NeedsBackupsOrProvider,
	HelpParent: BackupBeforeInfo.Path,
	Summary:    "delete a temporary copy before its day is over",
	ButtonText: "Delete copy",
	Example:    "restore forget dbbot-look-42-20261220-140500 shop",
	Args: []Arg{
		{Name: "copy", Kind: WordArg, Hint: "the copy that /db restore has made"},
		{Name: "database", Kind: DatabaseArg, Hint: "whose copy"},
	},
})

var RewindLiveInfo = declare(CommandInfo{
	Path:       "restore live",
	Chapter:    "Back in time",
	Risk:       ops.RiskDestroy,
	Needs:      NeedsProvider,
	HelpParent: BackupBeforeInfo.Path,
	Summary:    "replace all live data with earlier data, and keep a copy or backup",
	ButtonText: "Replace data",
	Example:    "restore live 2026-12-20T14:05Z shop -- the import went wrong",
	Aliases:    []string{"go back in time", "put the data back"},
	Args: []Arg{
		RewindPointArg,
		{
			Name: "database", Kind: DatabaseArg,
			Hint: "the database. All others of the same provider project return too",
		},
	},
})

// CopiedTablesArg limits a copy to some tables.
const CopiedTablesArg = "tables"

// ReplacedCopyArg names a backup whose copy makes room for the new one.
const ReplacedCopyArg = "replace"

// LaterMigrationArg names the request of a migration that has run after the point of a copy.
const LaterMigrationArg = "request"

var RewindLookInfo = declare(CommandInfo{
	Path:       "restore copy",
	Chapter:    "Back in time",
	Risk:       ops.RiskOperate,
	Needs:      NeedsBackupsOrProvider,
	HelpParent: BackupBeforeInfo.Path,
	Summary:    "restore earlier data to a temporary copy, for one day",
	ButtonText: ViewPastDataButtonName,
	Example:    "restore copy 2026-12-20T14:05Z shop",
	Aliases:    []string{"look back", "show old data"},
	Args: []Arg{
		RewindPointArg,
		{Name: "database", Kind: DatabaseArg, Hint: "whose data"},
		{Name: CopiedTablesArg, Kind: NamedArg, Optional: true, Hint: "only the rows of these tables from a backup, with commas between them"},
		{Name: ReplacedCopyArg, Kind: NamedArg, Optional: true, Hint: "first delete the copy of this backup"},
		{Name: LaterMigrationArg, Kind: NamedArg, Optional: true, Hint: "first offer what its migrations changed"},
	},
})
