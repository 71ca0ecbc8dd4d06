package restores_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
)

// backupsAfterLoss has two backups without the orders, and before them the one that dbbot keeps.
func backupsAfterLoss() (contents service.StoreContents, kept backup.ID) {
	contents.ReadAt = BackupsReadAt
	for days := range 4 {
		contents.Backups = append(contents.Backups, BackupDaysAgo(days, VerificationDaysAgo(days)))
	}
	contents.Backups[2].KeepReason = &backup.KeepReason{
		By:  ops.DbbotUser,
		Why: "newer backups lack public.orders (0, and 500 before)",
	}
	return contents, contents.Backups[2].ID
}

func listButtons(view answer.View) (buttons []answer.Button) {
	for _, part := range view.Parts {
		if part.Section != nil {
			buttons = append(buttons, part.Section.Buttons...)
		}
	}
	return append(buttons, view.Buttons...)
}

func TestFirstButtonAfterLossRestoresTheBackupFromBeforeIt(t *testing.T) {
	contents, kept := backupsAfterLoss()
	for _, line := range []string{"restore orders", "restore 2h orders", "backup list orders"} {
		short := Ask(t, withBackupCommands{BackupTools(contents)}, Ana, line).FirstAnswer()
		text, first := short.FormatText(), command.FormatCall(listButtons(short)[0].Call)
		if !strings.Contains(text, "public.orders (0, and 500 before)") || !strings.Contains(first, string(kept)) {
			t.Errorf("%s: got\n%s\nwith the first button %q, want the loss and %s", line, text, first, kept)
		}
	}
}

func TestLatestBackupStaysAChoiceAfterLoss(t *testing.T) {
	contents, _ := backupsAfterLoss()
	buttons := listButtons(Ask(t, BackupTools(contents), Ana, "restore orders").FirstAnswer())
	if second := command.FormatCall(buttons[1].Call); !strings.Contains(second, string(contents.Backups[0].ID)) {
		t.Errorf("second button = %q, want the latest backup", second)
	}
}

func TestRestoreCardWarnsOnlyOfBackupFromAfterLoss(t *testing.T) {
	contents, kept := backupsAfterLoss()
	_, tools := restoreTools(contents)
	for line, wantsWarning := range map[string]bool{
		"restore " + string(contents.Backups[0].ID) + " over orders":  true,
		"restore copy latest orders":                                  true,
		"restore " + string(contents.Backups[1].ID) + " into orders2": true,
		"restore " + string(kept) + " over orders":                    false,
		"restore " + string(contents.Backups[3].ID) + " over orders":  false,
	} {
		planned, err := ParseChange(t, tools, line).Plan(t.Context())
		testkit.FailOnError(t, err)
		card := planned.View.Short.FormatText()
		if strings.Contains(card, "use its id: "+string(kept)) != wantsWarning {
			t.Errorf("%s: got\n%s\nwant a warning that names %s: %t", line, card, kept, wantsWarning)
		}
	}
}

func TestRestoreOfWipedDatabaseBeginsAtTheLastGoodTime(t *testing.T) {
	contents, good := backupsAfterLoss()
	contents.Backups[2].KeepReason = nil
	wipe := problem.Problem{
		Database: "orders", Kind: problem.DataWiped, Summary: "The migration history has vanished",
		Since: contents.Backups[2].Started.Add(time.Hour),
	}

	tools := BackupTools(contents)
	tools.Alarms = FakeRecords{Alarms: alarm.State{Open: []alarm.Incident{{Alarms: []alarm.Alarm{{Problem: wipe}}}}}}

	buttons := listButtons(Ask(t, tools, Ana, "restore orders").FirstAnswer())
	if first := command.FormatCall(buttons[0].Call); !strings.Contains(first, string(good)) {
		t.Errorf("first button = %q, want %s", first, good)
	}
}

// listLiveTables returns the tables of a backup, of which the first has lost some rows.
func listLiveTables(b backup.Backup, lostRows int64) []backup.LiveTable {
	live := ops.Map(b.Contents.Tables, func(t backup.Table) backup.LiveTable { return backup.LiveTable{Table: t} })
	live[0].Rows -= lostRows
	return live
}

func TestFirstButtonRestoresTheBackupFromBeforeTheNewestLoss(t *testing.T) {
	for name, tt := range map[string]struct {
		lostRows    int64
		days        time.Duration // since the last backup
		isRepaired  bool
		wantsLatest bool
		wantText    string
	}{
		"only the earlier loss": {wantText: "This is the last backup before a loss"},
		"a newer loss":          {lostRows: 300, wantsLatest: true, wantText: "Lost since then: 300 rows of orders."},
		"the rows are back":     {isRepaired: true, wantsLatest: true, wantText: "dbbot also keeps the backup from"},
		"after a week":          {days: 7, wantsLatest: true, wantText: "dbbot also keeps the backup from"},
	} {
		contents, kept := backupsAfterLoss()
		contents.ReadAt = contents.ReadAt.Add(tt.days * 24 * time.Hour)
		if !tt.isRepaired {
			contents.Backups[2].Contents.Tables[0].Rows += 500
		}

		tools := BackupTools(contents)
		tools.BackupReader = FakeBackupStore{Contents: contents, Live: listLiveTables(contents.Backups[0], tt.lostRows)}

		want := []backup.ID{kept, contents.Backups[0].ID}
		if tt.wantsLatest {
			slices.Reverse(want)
		}

		short := Ask(t, tools, Ana, "restore orders").FirstAnswer()
		if text := short.FormatText(); !strings.Contains(text, tt.wantText) {
			t.Errorf("%s: got\n%s\nwant %q", name, text, tt.wantText)
		}
		for i, id := range want {
			if call := command.FormatCall(listButtons(short)[i].Call); !strings.Contains(call, string(id)) {
				t.Errorf("%s: button %d = %q, want %s", name, i+1, call, id)
			}
		}
	}
}

func TestResultOfRestoreNamesOtherBackupsWithMissingRows(t *testing.T) {
	const latest, kept = 0, 2
	for name, tt := range map[string]struct {
		restored            int
		lostFirst, lostThen int64 // compared with the latest backup, before and after the restore
		want                string
	}{
		"the newer one has more":  {kept, 50, 20, "Still missing: 20 rows of orders. The newer backup"},
		"older rows hide a loss":  {kept, 50, -450, "Possibly still missing: 50 rows of orders."},
		"no sign of a newer loss": {kept, 0, -500, "is newer, but no table has more rows there."},
		"the older one has more":  {latest, 50, 0, "Still missing from an earlier loss: 500 rows of orders."},
		"nothing is missing":      {latest, 50, -500, ""},
	} {
		contents, _ := backupsAfterLoss()
		contents.Backups[kept].Contents.Tables[0].Rows += 500
		store := &FakeBackupStore{Contents: contents, Live: listLiveTables(contents.Backups[latest], tt.lostFirst)}

		others := backups.FindOtherBackups(t.Context(), store, "orders", contents.Backups[tt.restored].ID)
		store.Live = listLiveTables(contents.Backups[latest], tt.lostThen)
		view := answer.View{Short: answer.NewShort(ops.OK, "Restored")}
		others.AddToResult(t.Context(), &view)

		text, hasButton := view.Short.FormatText(), len(listButtons(*view.Short)) > 0
		if !strings.Contains(text, tt.want) || hasButton != (tt.want != "") {
			t.Errorf("%s: got\n%s\nwith a button: %t, want %q", name, text, hasButton, tt.want)
		}
	}
}

type countingStore struct {
	FakeBackupStore
	counts int
}

func (cs *countingStore) ReadLiveTables(ctx context.Context, database string) ([]backup.LiveTable, error) {
	cs.counts++
	return cs.FakeBackupStore.ReadLiveTables(ctx, database)
}

func TestTwoBackupsAreComparedWithOneCountOfLiveTables(t *testing.T) {
	contents, _ := backupsAfterLoss()
	store := &countingStore{FakeBackupStore: FakeBackupStore{Contents: contents}}
	store.Live = listLiveTables(contents.Backups[0], 50)

	others := backups.FindOtherBackups(t.Context(), store, "orders", contents.Backups[1].ID)
	store.counts = 0
	others.AddToResult(t.Context(), &answer.View{Short: answer.NewShort(ops.OK, "Restored")})
	if store.counts != 1 {
		t.Errorf("the result of a restore counted %d times, want once", store.counts)
	}

	store.counts = 0
	tools := BackupTools(contents)
	tools.BackupReader = store
	Ask(t, tools, Ana, "restore orders")
	if store.counts != 1 {
		t.Errorf("the offer of a backup counted %d times, want once", store.counts)
	}
}
