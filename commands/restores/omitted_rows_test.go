package restores_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestWipeIsOfferedNoBackupThatLacksItsRows(t *testing.T) {
	verified := &backup.Verification{Method: backup.VerifyByRestoring}
	lacking := BackupDaysAgo(0, verified)
	complete := BackupDaysAgo(1, verified)
	lacking.WithoutRows = backup.OmittedTables{{Name: "public.Log"}}
	lacking.Contents.Tables = []backup.Table{{Schema: "public", Name: "users", Rows: 9}}
	onlyLacking := []backup.Backup{lacking}
	both := []backup.Backup{lacking, complete}

	const log = `public."Log"`
	for name, tt := range map[string]struct {
		emptied   string
		stored    []backup.Backup
		liveUsers int64
		wantGreen backup.ID
		want      string
	}{
		"no backup has them":   {log, onlyLacking, 9, "", "no backup has the rows of Log"},
		"an older one has":     {log, both, 9, complete.ID, "leaves out the rows of Log"},
		"a small table is hit": {log, onlyLacking, 0, "", "It has other lost data: 9 rows of users"},
		"a saved table, too":   {log + " public.users", onlyLacking, 0, lacking.ID, "Log are not in this backup."},
	} {
		wipe := problem.Problem{Database: "orders", Kind: problem.DataWiped, Summary: "Rows are gone"}
		wipe.Since = lacking.Started.Add(time.Hour)
		wipe.EmptiedTables = strings.Fields(tt.emptied)
		contents := service.StoreContents{ReadAt: BackupsReadAt, Backups: tt.stored}
		users := backup.Table{Schema: "public", Name: "users", Rows: tt.liveUsers}
		tools := BackupTools(contents)
		tools.BackupReader = FakeBackupStore{Contents: contents, Live: []backup.LiveTable{{Table: users}}}
		incident := alarm.Incident{Alarms: []alarm.Alarm{{Problem: wipe}}}
		tools.Alarms = FakeRecords{Alarms: alarm.State{Open: []alarm.Incident{incident}}}

		view := Ask(t, tools, Ana, "restore orders").FirstAnswer()

		green, _ := ops.Find(listButtons(view), func(b answer.Button) bool { return b.Style == answer.Primary })
		offered, _ := green.Call.Args[command.RewindPointArg.Name].(string)
		if offered != string(tt.wantGreen) || !strings.Contains(view.FormatText(), tt.want) {
			t.Errorf("%s: offers %q in\n%s\nwant %q and %q", name, offered, view.FormatText(), tt.wantGreen, tt.want)
		}
	}
}

func TestEmptyTablesAreNamedWithTheirLiveRows(t *testing.T) {
	for want, live := range map[string]restore.TableChange{
		"Its 4.2 million rows stay in the previous database.":         {LiveRows: 4.2e6},
		"Its roughly 4.2 million rows stay in the previous database.": {LiveRows: 4.2e6, IsEstimate: true},
		"Its 1 row stays in the previous database.":                   {LiveRows: 1},
		"Its rows stay in the previous database.":                     {LiveRows: -1, IsEstimate: true},
		"Its rows are not in this backup.":                            {},
	} {
		live.Name = "public.logs"
		preview := restore.Preview{WithoutRows: backup.OmittedTables{{Name: live.Name}}}
		preview.Current.DataLoss = &restore.DataLoss{EmptiedTables: []restore.TableChange{live}}

		if got := strings.Join(restores.DescribeEmptyTables(preview), " "); got != "logs will be empty. "+want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// uncheckedRestores cannot read the backup that has replaced a database.
type uncheckedRestores struct{ restores.Restorer }

func (uncheckedRestores) FindUnsavedRows(context.Context, string, restore.RetainedDatabase) restore.UnsavedRows {
	return restore.UnsavedRows{Fault: &ops.Error{Message: "The store refuses the login."}}
}

func TestDeletionOfOldDataSaysWhyUnsavedRowsWereNotChecked(t *testing.T) {
	_, tools := restoreTools(NightlyBackups())
	tools.Restores = uncheckedRestores{tools.Restores}

	planned, err := ParseChange(t, tools, "restore release orders").Plan(t.Context())
	testkit.FailOnError(t, err)
	for _, view := range []answer.View{planned.View, *planned.View.Short} {
		expectText(t, view.FormatText(), "Not checked: whether this database has rows")
		expectText(t, view.FormatText(), "The store refuses the login.")
	}
}
