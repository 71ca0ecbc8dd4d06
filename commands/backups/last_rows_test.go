package backups_test

import (
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
)

// newBackupsOfNights takes a word for each night, the newest first: all, without, empty, failed or kept.
func newBackupsOfNights(nights string) service.StoreContents {
	contents := service.StoreContents{ReadAt: BackupsReadAt}
	for days, night := range strings.Fields(nights) {
		b := BackupDaysAgo(days, VerificationDaysAgo(days))
		logs := backup.Table{Schema: "public", Name: "logs"}
		switch night {
		case "all":
			logs.Rows = 5
		case "without":
			b.WithoutRows = backup.OmittedTables{{Name: "public.logs"}}
		case "failed":
			logs.Rows = 5
			b.LastVerification = VerificationDaysAgo(days, "The archive is damaged.")
		case "kept":
			logs.Rows = 5
			b.KeepReason = &backup.KeepReason{At: BackupsReadAt, By: "U0LEE"}
		}
		b.Contents.Tables = append(b.Contents.Tables, logs)
		contents.Backups = append(contents.Backups, b)
	}
	return contents
}

func TestRemovalOfLastBackupWithSomeRowsNamesTheirTables(t *testing.T) {
	const id = "orders-20261122-030000-7f3a"
	for _, tt := range []struct {
		line, nights, setting string
		wantsWarning          bool
	}{
		{"backup delete " + id, "without all", "logs", true},
		{"backup delete " + id, "without all failed", "logs", true},
		{"backup delete " + id, "without all all", "logs", false},
		{"backup delete " + id, "without without", "logs", false},
		{"backup delete " + id, "without empty", "logs", false},
		{"backup delete " + id, "all all", "", false},
		{"backup release " + id, "without kept", "logs", true},
		{"backup release " + id, "without kept", "", false},
		{"backup now orders", "without all", "logs", true},
		{"backup schedule orders", "without all", "logs", true},
		{"backup schedule orders", "empty all", "logs", true},
		{"backup schedule orders", "without all", "", false},
		{"backup schedule orders", "without all kept", "logs", false},
	} {
		contents := newBackupsOfNights(tt.nights)
		if strings.HasPrefix(tt.line, "backup now") { // a backup on request takes no place of a scheduled one
			contents.Backups[1].By = "U0ANA"
		}
		_, tools := backupTakerTools(contents)
		rules := tools.Databases["orders"].Backups
		rules.WithoutRows = strings.Fields(tt.setting)
		rules.Retention = backup.RetentionRules{Last: 2}

		var got string
		if strings.HasPrefix(tt.line, "backup schedule") {
			got = Ask(t, tools, Ana, tt.line).FirstAnswer().FormatText()
		} else {
			got = PlanAsText(t, tools, tt.line)
		}

		got = strings.Join(strings.Fields(got), " ")
		hasWarning := strings.Contains(got, id+" is the last backup with the rows of logs.")
		hasCommand := strings.Contains(got, "/db restore "+id+" into rows_20261122 orders")
		if hasWarning != tt.wantsWarning || hasCommand != tt.wantsWarning {
			t.Errorf("%+v: got %s", tt, got)
		}
	}
}
