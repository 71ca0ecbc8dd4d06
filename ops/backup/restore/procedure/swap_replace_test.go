package procedure_test

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/procedure"
	"github.com/dbbot/dbbot/ops/backup/restore/verify"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// newChangedLiveDatabase creates a database with a backup and then changes it: more rows and another table.
func newChangedLiveDatabase(tb testing.TB, role string) (string, restore.Source) {
	tb.Helper()
	url := NewExclusiveDatabase(tb)
	clustertest.Exec(tb, url, ShopSQL)
	SetDatabaseProperties(tb, url, role)
	s := TakeBackup(tb, url, BackupFormat{HasZstd: true})
	clustertest.Exec(tb, url, "INSERT INTO orders (customer, total) SELECT 1, 9 FROM generate_series(1, 77)", "CREATE TABLE later ()",
		"ALTER DATABASE "+DatabaseName(tb, url)+" SET work_mem = '7MB'", "COMMENT ON DATABASE "+DatabaseName(tb, url)+
			" IS 'the shop''s'")
	return url, s
}

func TestRestoreReplacesLiveDatabaseAndCanBeUndone(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, s := newChangedLiveDatabase(t, "seller")
	db := DatabaseName(t, url)
	target := NewTarget(url, db)
	visitor := clustertest.Connect(t, url)
	for _, name := range []string{"dbbot", "dbbot query", "dbbot/ping"} { // they are not counted
		_, err := clustertest.Connect(t, url).Exec(t.Context(), "SET application_name = '"+name+"'")
		testkit.FailOnError(t, err)
	}
	clustertest.Exec(t, url, "SELECT pg_stat_force_next_flush()", "ANALYZE")
	preview, err := previewRestoreOver(t.Context(), s, target)
	if err != nil || len(preview.Faults) > 0 || preview.ReplacedDatabase == nil ||
		!strings.HasPrefix(preview.ReplacedDatabase.RetainedName, db+"_before_2") {
		t.Fatalf("preview = %+v, %v; want no faults and a retained name", preview, err)
	}
	if lost := preview.Current.DataLoss; lost.WALBytes <= 0 || !reflect.DeepEqual(lost.MissingTables, []string{"public.later"}) || !reflect.DeepEqual(lost.Sessions, []string{"1 session of postgres"}) ||
		!reflect.DeepEqual(lost.ChangedTables,
			[]restore.TableChange{{Name: "public.orders", BackupRows: 5000, LiveRows: 5077}}) {
		t.Errorf("data loss = %+v, want the new table, 77 new orders and one session", lost)
	}
	want, wantProperties := ReadInventory(t, url)
	r, err := restoreOver(t.Context(), s, target, IgnoreProgress)
	if err != nil || r.Name != db || r.RetainedName != preview.ReplacedDatabase.RetainedName || len(r.Notes) > 0 {
		t.Fatalf("restore = %+v, %v; want the names of the preview and no notes", r, err)
	}
	if script := backup.FormatRepairScript(r.IncompleteObjects); len(r.IncompleteObjects) != 1 || !strings.Contains(script, `RESET "work_mem";`) {
		t.Errorf("differences = %s, want only the setting that is newer than the backup", script)
	}
	if visitor.Ping(t.Context()) == nil {
		t.Error("a session of the old database still works, want it ended")
	}
	got, gotProperties := ReadInventory(t, url)
	if found := inventory.Compare(s.Backup.Contents, got); len(found) > 0 {
		t.Errorf("differences from the backup = %q, want none", found)
	}
	gotProperties.Server, gotProperties.LSN = wantProperties.Server, wantProperties.LSN
	if !reflect.DeepEqual(wantProperties, gotProperties) {
		t.Errorf("properties = %+v, want %+v", gotProperties, wantProperties)
	}
	expectLiveComment(t, url)
	found, err := dbserver.CleanUpAndFindRestoreOutcome(t.Context(), target)
	if err != nil || !found.IsFinished || found.Name != db || found.RetainedName != r.RetainedName ||
		len(found.Repairs) > 0 {
		t.Errorf("outcome = %+v, %v; want a finished restore without repairs", found, err)
	}
	all, err := dbserver.ListReplacedDatabases(t.Context(), target.URL, db)
	if err != nil || len(all) != 1 || all[0].Name != r.RetainedName || all[0].IsUndone ||
		all[0].BackupID != s.Backup.ID || all[0].Bytes <= 0 {
		t.Errorf("replaced databases = %+v, %v; want only %s", all, err, r.RetainedName)
	}
	back := target
	back.Request = 13
	u, err := procedure.UndoReplacement(t.Context(), back, r.RetainedName, IgnoreProgress)
	if err != nil || u.Name != db || !strings.HasPrefix(u.RetainedName, db+"_undone_2") {
		t.Fatalf("UndoReplacement = %+v, %v; want the restored database retained as undone", u, err)
	}
	again, gotProperties := ReadInventory(t, url)
	if found := inventory.Compare(want, again); len(found) > 0 {
		t.Errorf("differences after the undo = %q, want none", found)
	}
	gotProperties.Server, gotProperties.LSN = wantProperties.Server, wantProperties.LSN
	if !reflect.DeepEqual(wantProperties, gotProperties) {
		t.Errorf("properties after the undo = %+v, want %+v", gotProperties, wantProperties)
	}
	found, err = dbserver.CleanUpAndFindRestoreOutcome(t.Context(), back)
	if err != nil || !found.IsFinished || found.RetainedName != u.RetainedName {
		t.Errorf("outcome = %+v, %v; want a finished undo", found, err)
	}
	dropUndoneDatabase(t, back, u.RetainedName)
	expectLiveComment(t, url)
	if got := FindLeftovers(t, url); got != "" {
		t.Errorf("leftovers = %s, want none", got)
	}
}

func expectLiveComment(t *testing.T, url string) {
	t.Helper()
	const commentSQL = "SELECT shobj_description(oid, 'pg_database') FROM pg_database WHERE datname = current_catalog"
	if got := QueryText(t, url, commentSQL); got != "the shop's" {
		t.Errorf("comment = %q, want that of the live database", got)
	}
}

// dropUndoneDatabase expects that it is the only replaced database, and that the live one cannot be dropped.
func dropUndoneDatabase(t *testing.T, target restore.Target, undoneName string) {
	t.Helper()
	all, err := dbserver.ListReplacedDatabases(t.Context(), target.URL, "")
	if err != nil || len(all) != 1 || !all[0].IsUndone {
		t.Errorf("replaced databases = %+v, %v; want one that is undone", all, err)
	}
	if n, err := dbserver.DropRetainedDatabase(t.Context(), target, undoneName); err != nil || n <= 0 {
		t.Errorf("DropRetainedDatabase = %d, %v; want its size", n, err)
	}
	_, err = dbserver.DropRetainedDatabase(t.Context(), target, target.Name)
	if err == nil || !strings.Contains(err.Error(), "There is no previous database") {
		t.Errorf("DropRetainedDatabase of the live database = %v, want a refusal", err)
	}
}

// ListReplacedDatabases returns the database that was replaced last first.
func TestReplacedDatabasesAreListedNewestFirst(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, ShopSQL)
	s, target := TakeBackup(t, url, BackupFormat{HasZstd: true}), NewTarget(url, DatabaseName(t, url))
	var want []string
	for range 2 {
		r, err := restoreOver(t.Context(), s, target, IgnoreProgress)
		Must(t, err)
		want = append([]string{r.RetainedName}, want...)
	}
	all, err := dbserver.ListReplacedDatabases(t.Context(), target.URL, target.Name)
	if err != nil || len(all) != 2 || all[0].Name != want[0] || all[1].Name != want[1] {
		t.Errorf("replaced databases = %+v, %v; want %q", all, err, want)
	}
	for _, k := range all {
		_, err := dbserver.DropRetainedDatabase(t.Context(), target, k.Name)
		Must(t, err)
	}
}

// Whatever fails before the swap, the live database stays unchanged and open.
func TestCancelledRestoreLeavesLiveDatabaseUnchangedAndOpen(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, s := newChangedLiveDatabase(t, "baker")
	db := DatabaseName(t, url)
	want, _ := ReadInventory(t, url)
	for _, step := range []string{"framed", "closed", "emptied"} {
		ctx, cancel := context.WithCancelCause(t.Context())
		stopped := errors.New("cancelled by Lee")
		ctx = ops.WithCrashPoints(ctx, func(at string) {
			if at == step {
				cancel(stopped)
			}
		})
		r, err := restoreOver(ctx, s, NewTarget(url, db), IgnoreProgress)
		if !errors.Is(err, stopped) || r.Name != "" || r.RetainedName != "" {
			t.Errorf("%s: restore = %+v, %v; want the cause of the cancellation and no database", step, r, err)
		}
		got, _ := ReadInventory(t, url)
		if found := inventory.Compare(want, got); len(found) > 0 {
			t.Errorf("%s: differences of the live database = %q, want none", step, found)
		}
		found, err := dbserver.CleanUpAndFindRestoreOutcome(t.Context(), NewTarget(url, db))
		if err != nil || found.IsFinished || len(found.Repairs) > 0 {
			t.Errorf("%s: outcome = %+v, %v; want an unfinished run without repairs", step, found, err)
		}
		if got := FindLeftovers(t, url); got != "" {
			t.Errorf("%s: leftovers = %s, want none", step, got)
		}
	}
}

// The preview lists all obstacles at once, before anything has changed.
func TestRestorePreviewListsAllObstacles(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, s := newChangedLiveDatabase(t, "miller")
	db := DatabaseName(t, url)
	clustertest.Exec(t, url, "CREATE ROLE weak LOGIN PASSWORD 'weak'", "GRANT CONNECT ON DATABASE "+db+" TO weak")
	weak := NewTarget(clustertest.URLForRole(t, url, "weak", "weak"), db)
	preview, err := previewRestoreOver(t.Context(), s, weak)
	Must(t, err)
	for _, wantText := range []string{"cannot create databases", "not the owner", "pg_signal_backend"} {
		if !strings.Contains(strings.Join(preview.Faults, " "), wantText) {
			t.Errorf("faults = %q, want %q", preview.Faults, wantText)
		}
	}
	if _, err := restoreOver(t.Context(), s, weak, IgnoreProgress); err == nil {
		t.Error("restore by a role without rights succeeded, want an error")
	}
	s.Backup.Server.Major, s.Backup.Contents.Extensions[0].Name = 99, "nowhere"
	s.Backup.Archive.IsEncrypted = true
	preview, err = procedure.PreviewRestore(t.Context(), s, NewTarget(url, "postgres"))
	Must(t, err)
	for _, wantText := range []string{"not allowed as the name", "no key to decrypt", "older version", "nowhere", "already exists"} {
		if text := append(preview.Faults, preview.Notes...); !strings.Contains(strings.Join(text, " "), wantText) {
			t.Errorf("faults and notes = %q, want %q", text, wantText)
		}
	}
}

// If rows are missing, the live database stays, unless an earlier verification has reported that to the approvers.
func TestMissingRowsBlockReplacementUnlessVerificationReportedThem(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, s := newChangedLiveDatabase(t, "approver")
	target := NewTarget(url, DatabaseName(t, url))
	s.Backup.Contents.Tables[0].Rows++
	r, err := restoreOver(t.Context(), s, target, IgnoreProgress)
	if err == nil || r.Name != "" || len(r.IncompleteTables) != 1 || !strings.Contains(err.Error(), r.IncompleteTables[0]) {
		t.Errorf("restore = %+v, %v; want an error that names the incomplete table", r, err)
	}
	v, err := verify.Backup(t.Context(), s, target, backup.VerifyByRestoring, IgnoreProgress)
	Must(t, err)
	if s.Backup.LastVerification = &v; !s.Backup.FailedOnlyForMissingRows() {
		t.Errorf("verification = %+v, want only missing rows", v)
	}
	r, err = restoreOver(t.Context(), s, target, IgnoreProgress)
	if err != nil || r.Name == "" || !slices.Equal(r.IncompleteTables, v.IncompleteTables) {
		t.Errorf("restore after the verification = %+v, %v; want success with the same incomplete tables", r, err)
	}
	_, err = dbserver.DropRetainedDatabase(t.Context(), target, r.RetainedName)
	Must(t, err)
}

// The archive has the rows of an extension's table without the table itself, as it has those of Supabase's
// vault.secrets.
func TestRefusedRowsOfExtensionAreMissingOnlyInRealRestore(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE secrets AS SELECT 1 AS id", "CREATE TABLE empty (id int)",
		"ALTER EXTENSION plpgsql ADD TABLE secrets", "ALTER EXTENSION plpgsql ADD TABLE empty",
		"UPDATE pg_extension SET extconfig = ARRAY['secrets'::regclass, 'empty'::regclass]::oid[], "+
			"extcondition = '{\"\", \"\"}'",
		"CREATE TABLE orders AS SELECT 1 AS id")
	s := TakeBackup(t, url, BackupFormat{HasZstd: true})

	v, err := verify.Backup(t.Context(), s, restore.Target{URL: ops.Secret(url)}, backup.VerifyByRestoring,
		IgnoreProgress)
	notes := strings.Join(v.Notes, " ")
	if err != nil || len(v.Problems) > 0 || !strings.Contains(notes, "Table public.secrets is not filled") {
		t.Errorf("verification = %+v, %v; want only a note about the table", v, err)
	}

	r, err := restoreInto(t.Context(), s, NewTarget(url, "with_secrets"), IgnoreProgress)
	if err != nil || len(r.IncompleteTables) != 1 ||
		!strings.HasPrefix(r.IncompleteTables[0], "The rows of table public.secrets are missing") {
		t.Errorf("restore = %+v, %v; want only the rows of secrets missing", r, err)
	}

	if procedure.CheckMayReplace(&r, s.Backup) == nil {
		t.Error("the live database may be replaced without a verification, want a refusal")
	}
	s.Backup.LastVerification = &v
	if err := procedure.CheckMayReplace(&r, s.Backup); err != nil || len(v.IncompleteOtherTables) != 1 {
		t.Errorf("after the verification: error = %v, tables = %q; want no error and one table", err,
			v.IncompleteOtherTables)
	}
}
