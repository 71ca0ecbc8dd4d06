package commands

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
)

// fakeBackupStore has the same backups for every database.
type fakeBackupStore struct {
	contents service.StoreContents
	err      error
}

func (f fakeBackupStore) ReadBackupStore(context.Context, string) (service.StoreContents, error) {
	return f.contents, f.err
}

func (f fakeBackupStore) Get(_ context.Context, _ string, id backup.ID) (b backup.Backup, err error) {
	if i := slices.IndexFunc(f.contents.Backups, func(b backup.Backup) bool { return b.ID == id }); i >= 0 {
		b = f.contents.Backups[i]
	}
	return b, f.err
}

func (f fakeBackupStore) TryReadBackupStore(context.Context, string) (service.StoreContents, error) {
	return f.contents, f.err
}

// backupsReadAt is the present time of these tests.
var backupsReadAt = time.Date(2026, 11, 23, 9, 0, 0, 0, time.UTC)

const ageRecipient = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"

func ordersBackupRules() *command.BackupRules {
	return &command.BackupRules{
		StoreLocation: "s3://backups/orders", Schedule: "0 3 * * *", TimeZone: time.UTC, Retention: backup.RetentionRules{Last: 2},
		Recipients: []string{ageRecipient}, HasKey: true, VerifyPolicy: "each", MaxAge: 26 * time.Hour,
	}
}

// backupDaysAgo returns a backup of orders from three in the morning, this many days before lookedAt.
func backupDaysAgo(days int, verified *backup.Verification) backup.Backup {
	at := time.Date(2026, 11, 23-days, 3, 0, 0, 0, time.UTC)
	b := backup.Backup{LastVerification: verified, Manifest: backup.Manifest{
		Format: backup.ManifestFormat, ID: backup.ID(at.Format("orders-20060102-150405") + "-7f3a"), Database: "orders", Environment: "production",
		DumpProgram: "pg_dump (PostgreSQL) 15.18", Started: at, Finished: at.Add(74 * time.Second), By: "schedule", Recipients: []string{ageRecipient},
		Archive: backup.File{Name: "archive.dump.zst.age", Size: 348 << 20, UncompressedSize: 1441 << 20, SHA256: strings.Repeat("5c", 32), Format: "custom", HasZstdLayer: true, IsEncrypted: true},
		Contents: backup.Inventory{
			Tables:     []backup.Table{{Schema: "public", Name: "orders", Rows: 2_400_000, Bytes: 240 << 20}, {Schema: "public", Name: "lines", Rows: 9_100_000, Bytes: 980 << 20}},
			Sequences:  []backup.Sequence{{Schema: "public", Name: "orders_id_seq", Last: 2_400_017, Called: true}},
			Extensions: []backup.Extension{{Name: "citext", Version: "1.6", Schema: "public"}},
		},
		Migration: &backup.MigrationState{Tool: "golang-migrate", Version: "6"},
	}}
	b.Server = backup.Server{SystemID: "7291", DatabaseName: "shop", Version: "15.18", Major: 15, Bytes: 1500 << 20}
	b.Roles = []string{"shop_owner", "shop_app"}
	return b
}

// verificationDaysAgo returns a verification three minutes after the backup of that day.
func verificationDaysAgo(days int, found ...string) *backup.Verification {
	at := time.Date(2026, 11, 23-days, 3, 4, 0, 0, time.UTC)
	return &backup.Verification{At: at, Took: 95 * time.Second, Method: backup.VerifyByRestoring, By: "schedule", Server: "PostgreSQL 15.18 at db2:5432", Problems: found, Notes: []string{"The extension pg_stat_statements was not compared."}}
}

// nightlyBackups is a typical store after some days: with kept, verified, failed and unverified backups.
func nightlyBackups() service.StoreContents {
	kept := backupDaysAgo(9, verificationDaysAgo(9))
	kept.KeepReason = &backup.KeepReason{At: backupsReadAt, By: "U0LEE", Why: "before the move to 16"}
	held := backupDaysAgo(1, verificationDaysAgo(1))
	held.Leases = []backup.Lease{{By: "restore of #41", Until: backupsReadAt.Add(time.Hour)}}
	return service.StoreContents{ReadAt: backupsReadAt, Backups: []backup.Backup{
		backupDaysAgo(0, verificationDaysAgo(0)), held, backupDaysAgo(2, verificationDaysAgo(2, "public.lines has 9,099,998 rows, and had 9,100,000.")), backupDaysAgo(3, verificationDaysAgo(3)), backupDaysAgo(4, nil), kept,
	}}
}

// databasesWithBackups returns the configuration of databases that have a store for backups.
func databasesWithBackups(names ...string) map[string]command.Database {
	databases := map[string]command.Database{}
	for _, name := range names {
		databases[name] = command.Database{Backups: ordersBackupRules()}
	}
	return databases
}

// configure changes the configuration of one database.
func (t *Tools) configure(database string, change func(*command.Database)) {
	changed := t.Databases[database]
	change(&changed)
	t.Databases = maps.Clone(t.Databases)
	if t.Databases == nil {
		t.Databases = map[string]command.Database{}
	}
	t.Databases[database] = changed
}

func backupTools(s service.StoreContents) Tools {
	return Tools{Targets: shopTargets, Databases: databasesWithBackups("orders"), BackupReader: fakeBackupStore{contents: s}}
}

func TestBackupListShowsBackupsProblemsAndRestoreButtons(t *testing.T) {
	well := nightlyBackups()
	well.ClusterBackup = &service.ClusterBackup{Name: "pgBackRest, stanza main", NewestBackupAt: backupsReadAt.Add(-7 * time.Hour), Details: []string{"WAL is archived up to 4 min ago."}}
	expectGolden(t, "backup_list.golden", askAsText(t, All(backupTools(well)), "backup list orders")+"\n")

	want := []string{
		"Restore into shop_20261123: restore orders-20261123-030000-7f3a into shop_20261123 orders",
		"Restore into shop_20261122: restore orders-20261122-030000-7f3a into shop_20261122 orders",
		"Restore to a copy: rewind look latest orders",
	}
	short, _ := command.TruncateToScreen(ask(t, backupTools(well), ana, "backup list orders"))
	if got := listButtons(short); !slices.Equal(got, want) {
		t.Errorf("buttons = %q, want %q", got, want)
	}

	failed := service.StoreContents{ReadAt: backupsReadAt, Backups: []backup.Backup{backupDaysAgo(0, verificationDaysAgo(0, "The archive ends early.", "public.orders is missing.")), backupDaysAgo(3, verificationDaysAgo(3))}}
	failed.Faults = []string{"orders-20261122-030000-99ab has no manifest: it was never finished."}
	failed.ClusterBackup = &service.ClusterBackup{Name: "pgBackRest, stanza main", Fault: "The program pgbackrest is not installed here."}
	expectGolden(t, "backup_list_failed.golden", askAsText(t, All(backupTools(failed)), "backup list orders")+"\n")

	expectGolden(t, "backup_list_empty.golden", askAsText(t, All(backupTools(service.StoreContents{ReadAt: backupsReadAt})), "backup list")+"\n")
	if got := listButtons(ask(t, backupTools(service.StoreContents{ReadAt: backupsReadAt}), ana, "backup list")); !slices.Contains(got, "Backup now orders: backup now orders") {
		t.Errorf("buttons without backups = %q, want backup now", got)
	}

	unread := backupTools(nightlyBackups())
	unread.BackupReader = fakeBackupStore{err: &ops.Error{Message: "s3://backups/orders does not answer.", Hint: "Is the network up?"}}
	expectGolden(t, "backup_list_unread.golden", askAsText(t, All(unread), "backup list")+"\n")
	for _, line := range []string{"backup list orders", "backup show latest orders"} {
		if output := refusalText(t, All(unread), line); output != "s3://backups/orders does not answer." {
			t.Errorf("%s: got %s, want the error of the store", line, output)
		}
	}
}

func TestBackupShowMatchesGoldenFiles(t *testing.T) {
	tools := backupTools(nightlyBackups())
	when := time.Date(2026, 11, 22, 21, 0, 0, 0, time.UTC)
	person := backupDaysAgo(0, nil)
	person.By, person.Request, person.RequestedAt, person.Why, person.ID = "U0ANA", 42, when, "before I touch it", "orders-20261123-030000-aaaa"
	tools.Requests = singleRequestStore{approval.Request{ID: 42, RequestedAt: when, Requester: ops.PersonID{User: "U0ANA"}}}
	expectGolden(t, "backup_show.golden", askAsText(t, All(tools), "backup show orders-20261123")+"\n")
	expectGolden(t, "backup_show_failed.golden", askAsText(t, All(tools), "backup show orders-20261121")+"\n")
	tools.BackupReader = fakeBackupStore{contents: service.StoreContents{ReadAt: backupsReadAt, Backups: []backup.Backup{person}}}
	expectGolden(t, "backup_show_person.golden", askAsText(t, All(tools), "backup show orders")+"\n")
}

type singleRequestStore struct{ request approval.Request }

func (o singleRequestStore) FindRequest(_ context.Context, id approval.RequestID) (approval.Request, error) {
	if id != o.request.ID {
		return approval.Request{}, approval.ErrNotFound
	}
	return o.request, nil
}

func (o singleRequestStore) ListRequests(context.Context, approval.Filter) ([]approval.Request, error) {
	return []approval.Request{o.request}, nil
}

func (o singleRequestStore) ReadCardLinks(context.Context, []approval.RequestID) (map[approval.RequestID]string, error) {
	return nil, nil
}

// A manifest may be forged, so dbbot mentions its requester only if the request names the same person.
func TestManifestRequesterIsNotMentionedWithoutMatchingRequest(t *testing.T) {
	when := backupsReadAt.Add(-time.Hour)
	b := backupDaysAgo(0, nil)
	b.By, b.Request, b.RequestedAt = "U0LEE", 42, when
	for say, r := range map[string]approval.Request{
		"another person":  {ID: 42, RequestedAt: when, Requester: ops.PersonID{User: "U0ANA"}},
		"another state":   {ID: 42, RequestedAt: when.Add(time.Second), Requester: ops.PersonID{User: "U0LEE"}},
		"another request": {ID: 43, RequestedAt: when, Requester: ops.PersonID{User: "U0LEE"}},
	} {
		tools := Tools{Requests: singleRequestStore{r}}
		for _, span := range tools.SplitBySubject().Backups.BackupRequester(t.Context(), b.Manifest) {
			if span.Kind == answer.Mention {
				t.Errorf("%s: got a mention of %s, want none", say, span.Text)
			}
		}
	}
}

func TestBackupScheduleShowsNextRunsInItsTimeZone(t *testing.T) {
	tools := backupTools(nightlyBackups())
	tools.Requests = singleRequestStore{approval.Request{ID: 42, Command: "backup now", State: approval.Failed, StateReason: "The disk is full.", StartedAt: backupsReadAt.Add(-6 * time.Hour)}}
	expectGolden(t, "backup_schedule.golden", askAsText(t, All(tools), "backup schedule orders")+"\n")
	tools.Databases["orders"].Backups.TimeZone = time.FixedZone("CET", 3600)
	if text := askAsText(t, All(tools), "backup schedule orders"); !strings.Contains(text, "2026-11-24 02:00:00 UTC, there Tue 03:00 CET") {
		t.Errorf("schedule = %s\nwant the time in CET, too", text)
	}
	expectGolden(t, "backup_schedule_all.golden", askAsText(t, All(backupTools(service.StoreContents{ReadAt: backupsReadAt})), "backup schedule")+"\n")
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
		got := answerOrRefusal(t, All(backupTools(nightlyBackups())), line)
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
	if got := refusalText(t, All(backupTools(service.StoreContents{})), "backup show orders"); got != "There is no backup of orders in s3://backups/orders." {
		t.Errorf("got %s, want an error that there is no backup", got)
	}
}

// If an id fits two databases, it belongs to the one with the longer name.
func TestBackupIDBelongsToDatabaseWithLongestMatchingName(t *testing.T) {
	tools := Tools{Targets: []ops.Target{{Database: "orders"}, {Database: "orders-eu"}, {Database: "x"}}, Databases: databasesWithBackups("orders", "x")}
	for id, want := range map[string]string{"orders-2026": "orders", "orders-eu-2026": "orders-eu", "x-1": "x", "orders": "", "y-1": "", "latest": ""} {
		if got, err := tools.SplitBySubject().Backups.FindDatabaseOfBackup(id); got.Database != want || (err == nil) != (want != "") {
			t.Errorf("%s: database = %q, %v, want %q", id, got.Database, err, want)
		}
	}
	delete(tools.Databases, "x") // this database has no backups
	if got, err := tools.SplitBySubject().Backups.FindDatabaseOfBackup("latest"); got.Database != "orders" || err != nil {
		t.Errorf("latest: database = %q, %v, want orders", got.Database, err)
	}
}

// answerOrRefusal returns the view's text, or the error.
func answerOrRefusal(t *testing.T, c parse.CommandSet, line string) string {
	t.Helper()
	call, err := c.ParseLine(line)
	if err == nil {
		var view answer.View
		if view, err = call.Answer(t.Context(), command.Asker{}, call.Targets); err == nil {
			return view.FormatText()
		}
	}
	return "refused: " + err.Error()
}

func refusalText(t *testing.T, c parse.CommandSet, line string) string {
	t.Helper()
	return strings.TrimPrefix(answerOrRefusal(t, c, line), "refused: ")
}
