package backups_test

import (
	"fmt"
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

func TestBackupListShowsDateOfLatestVerifiedBackupOfEveryDatabase(t *testing.T) {
	for _, count := range []int{1, 2, 12} {
		tools := BackupTools(NightlyBackups())
		tools.Targets = nil
		for i := range count {
			name := fmt.Sprint("shard", i)
			tools.Targets = append(tools.Targets, ops.Target{Database: name, Environment: "production"})
			tools.Databases[name] = tools.Databases["orders"]
		}

		short := Ask(t, tools, Ana, "backup list").FirstAnswer()
		if got := strings.Count(short.FormatText(), "2026-11-23 03:00"); got != count || short.Severity != ops.OK {
			t.Errorf("%d databases: got %d dates in\n%s\nwant one for each, and OK", count, got, short.FormatText())
		}
	}
}

func TestUniqueIndexThatCannotBeBuiltIsAProblemOfTheLiveDatabase(t *testing.T) {
	contents := NightlyBackups()
	contents.Backups[0].LastVerification.IncompleteObjects = []backup.IncompleteObject{{
		Object: "index by_email", State: "left out", SQLState: "23505",
		RepairSQL: "CREATE UNIQUE INDEX by_email ON users (email);",
	}}

	short := Ask(t, BackupTools(contents), Ana, "backup show latest").FirstAnswer()
	text := short.FormatText()
	if !strings.Contains(text, "live database is damaged") || short.Severity != ops.Warning {
		t.Errorf("got\n%s\nwant a warning about the live database", text)
	}
}

func TestBackupListNamesDifferingObjectAndSaysWhetherToAct(t *testing.T) {
	const causeFix = "DELETE FROM child WHERE parent_id NOT IN (SELECT id FROM parent);"
	const object = "foreign key has_parent of public.child"

	for _, tt := range []struct {
		causeFixSQL, repairSQL string
		wantAdvice             string
		wantSeverity           ops.Severity
	}{
		{"", "", "You need not act now. Check this after a restore.", ops.OK},
		{"", "ALTER TABLE child VALIDATE CONSTRAINT has_parent;", "dbbot gives you the SQL for the repair", ops.OK},
		{causeFix, "", causeFix, ops.Warning},
	} {
		contents := NightlyBackups()
		contents.Backups[0].LastVerification.IncompleteObjects = []backup.IncompleteObject{
			{Object: object, State: "not validated", CauseFixSQL: tt.causeFixSQL, RepairSQL: tt.repairSQL},
		}

		for _, line := range []string{"backup list", "backup list orders", "backup show latest"} {
			short := Ask(t, BackupTools(contents), Ana, line).FirstAnswer()
			text := short.FormatText()
			if !strings.Contains(text, "has_parent of public.child") || !strings.Contains(text, tt.wantAdvice) || short.Severity != tt.wantSeverity {
				t.Errorf("%s: got\n%s\nwant the object, %q and %s", line, text, tt.wantAdvice, tt.wantSeverity)
			}
		}
	}
}
