package state

import (
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
)

func TestBackupOfOwnTablesIgnoresWithoutRows(t *testing.T) {
	settings := &config.Backup{Store: "file:///backups", WithoutRows: []string{"audit"}}

	d, isConfigured := BackupSettings(config.Config{Databases: []config.Database{{Name: "shop", Backup: settings}}})

	if !isConfigured || d.WithoutRows != nil {
		t.Errorf("configured: %t, without the rows of %q, want a complete backup", isConfigured, d.WithoutRows)
	}
}
