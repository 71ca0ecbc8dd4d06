package backups_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func TestBackupListShowsBackupsProblemsAndRestoreButtons(t *testing.T) {
	well := NightlyBackups()
	well.ClusterBackup = &service.ClusterBackup{Name: "pgBackRest, stanza main", NewestBackupAt: BackupsReadAt.Add(-7 * time.Hour), Details: []string{"WAL is archived up to 4 min ago."}}
	ExpectGolden(t, "backup_list.golden", AskAsText(t, AllCommands(BackupTools(well)), "backup list orders")+"\n")

	want := []string{
		"Restore into shop_20261123: restore orders-20261123-030000-7f3a into shop_20261123 orders",
		"Restore into shop_20261122: restore orders-20261122-030000-7f3a into shop_20261122 orders",
		"Restore to a copy: restore copy latest orders",
	}
	if got := ListButtons(Ask(t, BackupTools(well), Ana, "backup list orders")); !slices.Equal(got, want) {
		t.Errorf("buttons = %q, want %q", got, want)
	}

	failed := service.StoreContents{ReadAt: BackupsReadAt, Backups: []backup.Backup{BackupDaysAgo(0, VerificationDaysAgo(0, "The archive ends early.", "public.orders is missing.")), BackupDaysAgo(3, VerificationDaysAgo(3))}}
	failed.Faults = []string{"orders-20261122-030000-99ab has no manifest: it was never finished."}
	failed.ClusterBackup = &service.ClusterBackup{Name: "pgBackRest, stanza main", Fault: "The program pgbackrest is not installed here."}
	ExpectGolden(t, "backup_list_failed.golden", AskAsText(t, AllCommands(BackupTools(failed)), "backup list orders")+"\n")

	ExpectGolden(t, "backup_list_empty.golden", AskAsText(t, AllCommands(BackupTools(service.StoreContents{ReadAt: BackupsReadAt})), "backup list")+"\n")
	if got := ListButtons(Ask(t, BackupTools(service.StoreContents{ReadAt: BackupsReadAt}), Ana, "backup list")); !slices.Contains(got, "Take backup: backup now orders") {
		t.Errorf("buttons without backups = %q, want backup now", got)
	}

	unread := BackupTools(NightlyBackups())
	unread.BackupReader = FakeBackupStore{Err: &ops.Error{Message: "s3://backups/orders does not answer.", Hint: "Is the network up?"}}
	ExpectGolden(t, "backup_list_unread.golden", AskAsText(t, AllCommands(unread), "backup list")+"\n")
	for _, line := range []string{"backup list orders", "backup show latest orders"} {
		if output := RefusalText(t, AllCommands(unread), line); output != "s3://backups/orders does not answer." {
			t.Errorf("%s: got %s, want the error of the store", line, output)
		}
	}
}

func TestBackupShowMatchesGoldenFiles(t *testing.T) {
	tools := BackupTools(NightlyBackups())
	ExpectGolden(t, "backup_show.golden", AskAsText(t, AllCommands(tools), "backup show orders-20261123")+"\n")
	ExpectGolden(t, "backup_show_failed.golden", AskAsText(t, AllCommands(tools), "backup show orders-20261121")+"\n")
}

// A manifest may be forged, so dbbot mentions its requester only if the request names the same person.
func TestRequesterInBackupManifestIsNotMentionedWithoutMatchingRequest(t *testing.T) {
	when := BackupsReadAt.Add(-time.Hour)
	b := BackupDaysAgo(0, nil)
	b.By, b.Request, b.RequestedAt = "U0LEE", 42, when
	for say, r := range map[string]approval.Request{
		"another person":  {ID: 42, RequestedAt: when, Requester: ops.PersonID{User: "U0ANA"}},
		"another state":   {ID: 42, RequestedAt: when.Add(time.Second), Requester: ops.PersonID{User: "U0LEE"}},
		"another request": {ID: 43, RequestedAt: when, Requester: ops.PersonID{User: "U0LEE"}},
	} {
		tools := backups.Tools{Finder: backups.Finder{Requests: SingleRequestStore{Request: r}}}
		for _, span := range tools.BackupRequester(t.Context(), b.Manifest) {
			if span.Kind == answer.Mention {
				t.Errorf("%s: got a mention of %s, want none", say, span.Text)
			}
		}
	}
}

func TestBackupIsFoundByPrefixOrLatest(t *testing.T) {
	none := "refused: There is no backup “orders-2025” of orders."
	for line, want := range map[string]string{
		"backup show latest orders":                      "Backup orders-20261123-030000-7f3a",
		"backup show orders":                             "Backup orders-20261123-030000-7f3a",
		"backup show ORDERS-20261121":                    "Backup orders-20261121-030000-7f3a",
		"backup show 20261121 orders":                    "Backup orders-20261121-030000-7f3a",
		"show me the backup orders-20261121-030000-7f3a": "Backup orders-20261121-030000-7f3a",
		"backup show orders-2026":                        "refused: 6 backups begin with “orders-2026”: orders-20261123-030000-7f3a, orders-20261122-030000-7f3a, orders-20261121-030000-7f3a, orders-20261120-030000-7f3a, orders-20261119-030000-7f3a, and 1 more.",
		"backup show orders-2025":                        none,
		"backup show latest":                             "Backup orders-20261123-030000-7f3a",
		"backup show 03:15 orders":                       "refused: Which day do you mean by “03:15”? The last one was 20",
		"backup show latest reporting":                   "refused: No backups are configured for reporting.",
		"backup list reporting":                          "refused: No backups are configured for reporting.",
	} {
		got := AnswerOrRefusal(t, AllCommands(BackupTools(NightlyBackups())), line)
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
	got := RefusalText(t, AllCommands(BackupTools(service.StoreContents{})), "backup show orders")
	if got != "There is no backup of orders in s3://backups/orders." {
		t.Errorf("got %s, want an error that there is no backup", got)
	}
}

// If an id fits two databases, it belongs to the one with the longer name.
func TestBackupIDBelongsToDatabaseWithLongestMatchingName(t *testing.T) {
	tools := backups.Tools{Finder: backups.Finder{
		Targets:   []ops.Target{{Database: "orders"}, {Database: "orders-eu"}, {Database: "x"}},
		Databases: DatabasesWithBackups("orders", "x"),
	}}
	for id, want := range map[string]string{"orders-2026": "orders", "orders-eu-2026": "orders-eu", "x-1": "x", "orders": "", "y-1": "", "latest": ""} {
		if got, err := tools.FindDatabaseOfBackup(id); got.Database != want || (err == nil) != (want != "") {
			t.Errorf("%s: database = %q, %v, want %q", id, got.Database, err, want)
		}
	}
	delete(tools.Databases, "x") // this database has no backups
	if got, err := tools.FindDatabaseOfBackup("latest"); got.Database != "orders" || err != nil {
		t.Errorf("latest: database = %q, %v, want orders", got.Database, err)
	}
}
