package backupcmd

import (
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// backupJSON is what `backup show --json` and `backup now --json` print. It has the keys of the stored manifest, and also
// those that manifests no longer have, because scripts rely on them.
type backupJSON struct {
	backup.Backup
	Contents contentsJSON
}

type contentsJSON struct {
	Tables            []tableJSON `json:",omitempty"`
	ExtensionTables   []tableJSON `json:"OfExtensions,omitempty"`
	MaterializedViews []tableJSON `json:",omitempty"`
	backup.Inventory
}

type tableJSON struct {
	backup.Table
	ValueHash, Hash string `json:",omitempty"` // the same as the manifest's hash
}

func newBackupJSON(b backup.Backup) backupJSON {
	b.Contents.ObjectAccess = nil // only a restore needs this long list
	return backupJSON{Backup: b, Contents: contentsJSON{
		Tables:            ops.Map(b.Contents.Tables, newTableJSON),
		ExtensionTables:   ops.Map(b.Contents.ExtensionTables, newTableJSON),
		MaterializedViews: ops.Map(b.Contents.MaterializedViews, newTableJSON),
		Inventory:         b.Contents,
	}}
}

func newTableJSON(table backup.Table) tableJSON {
	return tableJSON{Table: table, ValueHash: table.Hash, Hash: table.Hash}
}
