package restores_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

// fakeRestores returns the given preview, and remembers its arguments.
type fakeRestores struct {
	preview         restore.Preview
	readErr         error // result of PreviewRestore and ListReplacedDatabases
	replaceableErr  error // result of CheckLiveReplaceable
	changeErr       error
	leftovers       []string
	differences     []backup.IncompleteObject
	replaced        []restore.RetainedDatabase
	orphanedOutcome restore.OrphanedRunOutcome
	copies          []restore.RetainedDatabase
	calls           []string

	recordErr error
}

func (f *fakeRestores) PreviewRestore(_ context.Context, _ string, _ backup.ID, to service.Destination) (restore.Preview, error) {
	preview := f.preview
	if !to.ReplacesLive {
		preview.Name, preview.Current.DataLoss, preview.ReplacedDatabase = to.Name, nil, nil
		preview.CopiedTables = to.Tables
	}
	return preview, f.readErr
}

func (f *fakeRestores) Restore(_ context.Context, database string, id backup.ID, to service.Destination, _ service.Origin, progress ops.Progress) (restore.Report, error) {
	progress("restoring", 1, 2)
	switch {
	case to.ReplacesLive:
		f.calls = append(f.calls, fmt.Sprintf("%s over %s", id, database))
		return restore.Report{
			Name: "shop", RetainedName: "shop_old_20261123_090000", Leftovers: f.leftovers,
			IncompleteObjects: f.differences, RemovedUsers: to.MaxRemovedUsers,
		}, f.changeErr
	case !to.DropAt.IsZero():
		f.calls = append(f.calls, fmt.Sprintf("%s lent as %s", id, to.Name))
		dropAt := BackupsReadAt.Add(24 * time.Hour)
		f.copies = append(f.copies, restore.RetainedDatabase{Name: to.Name, BackupID: id, DropAt: dropAt})
		return restore.Report{Name: to.Name, CopiedTables: to.Tables}, f.changeErr
	}
	f.calls = append(f.calls, fmt.Sprintf("%s into %s", id, to.Name))
	return restore.Report{Name: to.Name, Notes: []string{"The roles shop_app were made."}, Leftovers: f.leftovers}, f.changeErr
}

func (f *fakeRestores) ListInspectionCopies(context.Context, string) ([]restore.RetainedDatabase, error) {
	return f.copies, nil
}

func (f *fakeRestores) ListReplacedDatabases(context.Context, string) ([]restore.RetainedDatabase, approval.DatabaseIdentity, error) {
	return f.replaced, approval.DatabaseIdentity{System: "7291", Database: "shop"}, f.readErr
}

func (f *fakeRestores) FindUnsavedRows(context.Context, string, restore.RetainedDatabase) restore.UnsavedRows {
	return restore.UnsavedRows{}
}

func (f *fakeRestores) RecordRestore(context.Context, string, time.Time) error { return f.recordErr }

func (f *fakeRestores) CheckLiveReplaceable(context.Context, string) error { return f.replaceableErr }

func (f *fakeRestores) UndoRestore(_ context.Context, database, replaced string, _ service.Origin, _ ops.Progress) (restore.Report, error) {
	f.calls = append(f.calls, "undo "+database+": "+replaced)
	report := restore.Report{Name: "shop", RetainedName: "shop_undone_20261123_100000"}
	report.RetainedIsUndone = !f.replaced[0].IsUndone
	return report, f.changeErr
}

func (f *fakeRestores) DropRetainedDatabase(_ context.Context, database, replaced string) error {
	f.calls = append(f.calls, "drop "+database+": "+replaced)
	return f.changeErr
}

func (f *fakeRestores) CleanUpAndFindRestoreOutcome(context.Context, string, service.Origin) (restore.OrphanedRunOutcome, error) {
	return f.orphanedOutcome, f.changeErr
}

// restoreTools adds a server for restores to the tools that read backups.
func restoreTools(s service.StoreContents) (*fakeRestores, restores.Tools) {
	tools := BackupTools(s)
	r := &fakeRestores{
		preview: restore.Preview{
			SystemID: "7291", Name: "shop", ServerAddress: "db1:5432", Major: 15, ReplacedDatabase: &restore.LiveDatabase{RetainedName: "shop_old_20261123_100000"},
			MissingRoles: []string{"shop_app"}, Notes: []string{"The extension pg_stat_statements is left out: only a superuser may create it."},
			Current: restore.CurrentState{FreeBytes: 80 << 30, DataLoss: &restore.DataLoss{
				Sessions: []string{"14 sessions of shop_app"}, ChangedTables: []restore.TableChange{{Name: "public.orders", LiveRows: 2_401_220, BackupRows: 2_400_000}},
			}},
		},
		replaced: []restore.RetainedDatabase{
			{Name: "shop_old_20261123_090000", Since: BackupsReadAt, Bytes: 1500 << 20, Request: 42},
			{Name: "shop_old_20261101_090000", Since: BackupsReadAt.AddDate(0, 0, -22), Bytes: 1400 << 20},
		},
	}
	tools.Restores = r
	return r, tools
}

// A person who names a moment gets the backup from before it, and a note if the provider can return to this exact moment.
func TestRestoreToTimeSuggestsExactRewindAtProvider(t *testing.T) {
	_, tools := restoreTools(NightlyBackups())
	at := BackupsReadAt.Add(-time.Hour)
	neon := &FakeProvider{History: restorepoint.History{Service: "Neon", EarliestMoment: at.Add(-time.Hour), LatestMoment: BackupsReadAt}}
	Configure(tools.Databases, "orders", func(d *command.Database) { d.Provider = neon })
	Configure(tools.Databases, "reporting", func(d *command.Database) { d.Provider = neon })
	for line, want := range map[string]string{"restore %s over reporting": "restore live %s reporting", "restore %s into then reporting": "restore copy %s reporting"} {
		_, err := ParseChange(t, tools, fmt.Sprintf(line, at.Format(command.PointTimeFormat))).Plan(t.Context())
		refused, _ := errors.AsType[*ops.Error](err)
		if refused == nil || len(refused.Suggestions) != 1 || command.FormatCall(refused.Suggestions[0].Call) != fmt.Sprintf(want, at.Format(command.PointTimeFormat)) {
			t.Errorf("%s: got %v, %+v, want the suggestion %s", line, err, refused, want)
		}
	}
	got := PlanAsText(t, tools, "restore "+at.Format(command.PointTimeFormat)+" over orders")
	if !strings.Contains(got, "restore exactly that time: /db restore live "+at.Format(command.PointTimeFormat)) {
		t.Errorf("plan = %s\nwant a note about restore live", got)
	}
}

func TestRestorePlansMatchGoldenFiles(t *testing.T) {
	_, tools := restoreTools(NightlyBackups())
	ExpectGolden(t, "restore_into_plan.golden",
		PlanAsText(t, tools, "restore orders-20261122 into Shop_Before -- to look"))
	ExpectGolden(t, "restore_over_plan.golden", PlanAsText(t, tools, "restore latest over orders"))
	ExpectGolden(t, "restore_undo_plan.golden", PlanAsText(t, tools, "restore undo orders"))
	ExpectGolden(t, "restore_release_plan.golden",
		PlanAsText(t, tools, "restore release orders shop_old_20261101_090000"))
}

func TestRestorePhrasingsNormalizeToCanonicalCommand(t *testing.T) {
	for line, want := range map[string]string{
		"restore orders-20261122 into shop_before":                      "restore orders-20261122 into shop_before",
		"please restore latest of orders into shop_before":              "restore latest into shop_before orders",
		"restore orders-20261122 over the orders database — it is gone": "restore orders-20261122 over orders",
		"restore over orders latest":                                    "restore latest over orders",
		"restore undo orders":                                           "restore undo orders",
	} {
		change := ParseChange(t, BackupTools(NightlyBackups()), line)
		if change.Words != want {
			t.Errorf("%s: got %q, want %q", line, change.Words, want)
		}
		if again := ParseChange(t, BackupTools(NightlyBackups()), want); again.Words != want {
			t.Errorf("%s, parsed again: got %q, want the same", want, again.Words)
		}
	}
}

func TestImpossibleRestoresAreRefusedWithReason(t *testing.T) {
	other := &ops.Error{Message: "There is a database shop_before already.", Hint: "Give another name."}
	for line, want := range map[string]string{
		"restore orders-20261119 over orders":      "refused: orders-20261119-030000-7f3a was never verified, so it cannot replace a live database. The latest verified backup is orders-20261123-030000-7f3a, taken 6 h ago. To verify this one: /db backup verify orders-20261119-030000-7f3a",
		"restore orders-20261121 over orders":      "refused: orders-20261121-030000-7f3a failed verification: public.lines has 9,099,998 rows, and had 9,100,000. The latest verified backup is orders-20261123-030000-7f3a, taken 6 h ago.",
		"restore orders-20261121 into shop_x":      "refused: orders-20261121-030000-7f3a failed verification: public.lines has 9,099,998 rows, and had 9,100,000. The latest verified backup is orders-20261123-030000-7f3a, taken 6 h ago.",
		"restore orders-20251121 over orders":      "refused: There is no backup “orders-20251121” of orders. Did you mean orders-20261123-030000-7f3a, or orders-20261122-030000-7f3a, or orders-20261121-030000-7f3a? /db backup list orders shows all.",
		"restore latest over reporting":            "refused: No backups are configured for reporting. Add backup: {store: file:///var/backups/reporting} to the database in dbbot.yml. s3://, gs:// and azblob:// work too.",
		"restore undo reporting":                   "refused: No backups are configured for reporting. Add backup: {store: file:///var/backups/reporting} to the database in dbbot.yml. s3://, gs:// and azblob:// work too.",
		"restore release orders shop_old_20261102": "refused: There is no “shop_old_20261102” among the previous databases. There is shop_old_20261123_090000, shop_old_20261101_090000.",
		"restore orders-20261122 into shop_before": "refused: There is a database shop_before already. Give another name.",
	} {
		r, tools := restoreTools(NightlyBackups())
		if strings.HasSuffix(line, "shop_before") {
			r.readErr = other
		}
		if got := PlanAsText(t, tools, line); got != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
	r, tools := restoreTools(NightlyBackups())
	r.replaced = nil
	got := PlanAsText(t, tools, "restore undo orders")
	if !strings.HasPrefix(got, "refused: There is no previous database of orders") {
		t.Errorf("nothing to undo: got %s, want a refusal", got)
	}
	r.replaceableErr, r.replaced = &ops.Error{Message: "dbbot's own tables lie in orders."}, []restore.RetainedDatabase{{Name: "shop_old"}}
	got = PlanAsText(t, tools, "restore undo orders")
	if !strings.HasPrefix(got, "refused: dbbot's own tables lie in orders.") {
		t.Errorf("undo over dbbot's tables: got %s, want a refusal", got)
	}
	if got := PlanAsText(t, tools, "restore release orders"); strings.HasPrefix(got, "refused") {
		t.Errorf("release: got %s, want a plan", got)
	}
	tools.Databases["orders"].Backups.HasKey = false
	for _, line := range []string{"restore latest over orders", "restore orders-20261122 into shop_x"} {
		got := PlanAsText(t, tools, line)
		if !strings.Contains(got, "is encrypted, and dbbot has no key to decrypt it.") {
			t.Errorf("without a key: got %s, want a refusal", got)
		}
	}
	for line, want := range map[string]string{
		"restore orders-20261122 over reporting":  "orders-20261122 is a backup of orders, not of reporting.",
		`restore latest into "a b" orders`:        "“a b” is not a valid name for a new database.",
		`restore latest into "template0!" orders`: "“template0!” is not a valid name for a new database.",
		"restore orders-20261122 into":            "“restore into” also needs the name.",
	} {
		if _, err := AllCommands(tools).ParseLine(line); err == nil || err.Error() != want {
			t.Errorf("%s: error = %v, want %s", line, err, want)
		}
	}
	_, err := AllCommands(tools).ParseLine("restore latest into orders")
	if marked, ok := errors.AsType[*ops.Error](err); !ok || !strings.HasPrefix(marked.Hint, "dbbot read “orders” as the database.") {
		t.Errorf("configured name as the new name: error = %v, want a hint about it", err)
	}
}

func TestRestoreCommandsRunAndReportCancellation(t *testing.T) {
	var all strings.Builder
	for line, want := range map[string]string{
		"restore orders-20261122 into shop_before": "orders-20261122-030000-7f3a into shop_before",
		"restore latest over orders":               "orders-20261123-030000-7f3a over orders",
		"restore undo orders":                      "undo orders: shop_old_20261123_090000",
		"restore release orders":                   "drop orders: shop_old_20261123_090000",
	} {
		r, tools := restoreTools(NightlyBackups())
		output, err := RunAsText(t, tools, line)
		if err != nil || len(r.calls) != 1 || r.calls[0] != want {
			t.Errorf("%s: calls = %q, %v, want %q", line, r.calls, err, want)
		}
		ExpectGolden(t, "restore_"+map[bool]string{true: "into"}[strings.Contains(line, "into")]+map[bool]string{true: "over"}[strings.Contains(line, "over")]+
			map[bool]string{true: "undo"}[strings.Contains(line, "undo")]+map[bool]string{true: "release"}[strings.Contains(line, "release")]+"_ran.golden", output)
		r.changeErr = fmt.Errorf("stopped: %w", context.Canceled)
		output, err = RunAsText(t, tools, line)
		if !errors.Is(err, context.Canceled) || strings.Contains(output, "good") {
			t.Errorf("%s, cancelled: got %s, %v, want context.Canceled", line, output, err)
		}
		all.WriteString(output)
	}
	for _, want := range []string{"dbbot did not create shop_before. The partial restore is deleted.", "shop is unchanged. dbbot deleted the partial restore.", "shop is unchanged."} {
		if !strings.Contains(all.String(), want) {
			t.Errorf("messages of cancelled restores = %s\nwant %q", all.String(), want)
		}
	}
}

func TestOrphanedRestoreReportsWhetherItFinished(t *testing.T) {
	for _, tt := range []struct {
		line     string
		outcome  command.ChangeOutcome
		wantText string
	}{
		{"restore latest over orders", command.ChangeDone, "Restored: OK\n\nshop has the data of the backup.\n\nKept: the replaced database, as shop_old_1"},
		{"restore latest over orders", command.ChangeNotDone, "Nothing changed\n\nshop is unchanged. dbbot deleted the partial restore.\n\nRemoved: dbbot_scratch_1"},
		{"restore orders-20261122 into shop_x", command.ChangeDone, "Restored: OK\n\nshop_x has the data of the backup."},
		{"restore orders-20261122 into shop_x", command.ChangeNotDone, "Nothing changed\n\ndbbot did not create shop_x. The partial restore is deleted."},
	} {
		r, tools := restoreTools(NightlyBackups())
		tools.TaskRecords = &tasktest.MemoryStore{}
		r.orphanedOutcome = restore.OrphanedRunOutcome{IsFinished: tt.outcome == command.ChangeDone, Repairs: []string{"dbbot_scratch_1"}}
		if strings.Contains(tt.line, "over") && tt.outcome == command.ChangeDone {
			r.orphanedOutcome.RetainedName = "shop_old_1"
		}
		change := ParseChange(t, tools, tt.line)
		planned, err := change.Plan(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := change.Run(t.Context(), approval.Request{ID: 42}, planned.Plan, IgnoreProgress); err != nil {
			t.Fatal(err)
		}
		outcome, view, err := change.InspectOrphaned(t.Context(), approval.Request{ID: 42}, planned.Plan)
		if outcome != tt.outcome || err != nil || !strings.HasPrefix(view.FormatText(), tt.wantText) {
			t.Errorf("%s: got %s, %v:\n%s\nwant %s:\n%s", tt.line, outcome, err, view.FormatText(), tt.outcome, tt.wantText)
		}
		r.changeErr = ops.ErrUnavailable
		if outcome, _, err = change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); outcome != command.ChangeUnclear || !errors.Is(err, ops.ErrUnavailable) {
			t.Errorf("%s, unreachable server: got %s, %v, want unclear and ErrUnavailable", tt.line, outcome, err)
		}
	}
}

func TestOrphanedUndoOrReleaseIsDoneIfRetainedDatabaseIsGone(t *testing.T) {
	for _, line := range []string{"restore undo orders", "restore release orders"} {
		r, tools := restoreTools(NightlyBackups())
		change := ParseChange(t, tools, line)
		planned, err := change.Plan(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		r.orphanedOutcome.Repairs = []string{"shop takes connections again"}
		outcome, view, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan)
		if outcome != command.ChangeNotDone || err != nil || !strings.Contains(view.FormatText(), "shop takes connections again") {
			t.Errorf("%s, still retained: got %s, %v: %s, want not done and the repair", line, outcome, err, view.FormatText())
		}
		r.changeErr = ops.ErrUnavailable
		if outcome, _, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); outcome != command.ChangeUnclear || !errors.Is(err, ops.ErrUnavailable) {
			t.Errorf("%s, unreachable server: got %s, %v, want unclear and ErrUnavailable", line, outcome, err)
		}
		r.changeErr = nil
		r.replaced[0].Since = r.replaced[0].Since.Add(time.Hour)
		if outcome, _, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); outcome != command.ChangeDone || err != nil {
			t.Errorf("%s, another database of that name is retained: got %s, %v, want done", line, outcome, err)
		}
		if again, err := change.Plan(t.Context()); err != nil || string(again.Plan) == string(planned.Plan) {
			t.Errorf("%s, another database of that name: got the same plan or %v, want another plan", line, err)
		}
		r.replaced = r.replaced[1:]
		if outcome, _, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); outcome != command.ChangeDone || err != nil {
			t.Errorf("%s, no longer retained: got %s, %v, want done", line, outcome, err)
		}
	}
}

func TestRestorePlanChangesWithMissingRoles(t *testing.T) {
	r, tools := restoreTools(NightlyBackups())
	change := ParseChange(t, tools, "restore latest over orders")
	before, _ := change.Plan(t.Context())
	r.preview.MissingRoles = []string{"shop_app", "somebody"}
	r.preview.Current, r.preview.ReplacedDatabase = restore.CurrentState{FreeBytes: 1, DataLoss: &restore.DataLoss{}}, &restore.LiveDatabase{RetainedName: "another"}
	after, err := change.Plan(t.Context())
	if err != nil || change.DescribeDifference(before.Plan, after.Plan) != "The missing roles have changed since the approval." {
		t.Errorf("difference = %q, %v, want changed missing roles", change.DescribeDifference(before.Plan, after.Plan), err)
	}
}

// dbbot does not say that it removed what it could not remove.
func TestFailedRestoreReportsLeftoverDatabase(t *testing.T) {
	restores, tools := restoreTools(NightlyBackups())
	restores.changeErr, restores.leftovers = &ops.Error{Message: "The server went away."}, []string{"The unfinished database dbbot_scratch_1 could not be removed."}
	for words, want := range map[string]string{
		"restore latest into shop_before orders": "dbbot did not create shop_before. The unfinished database dbbot_scratch_1 could not be removed.",
		"restore latest over orders":             "shop is unchanged. The unfinished database dbbot_scratch_1 could not be removed.",
	} {
		output, err := RunAsText(t, tools, words)
		if err == nil || !strings.Contains(output, want) || strings.Contains(output, "is removed") {
			t.Errorf("%s: got %v\n%s\nwant an error and %q", words, err, output, want)
		}
	}
}

// If the id stands inside the path, dbbot suggests only the form of the command. A corrected line could mean another restore.
func TestMistypedRestoreShowsUsageOfBothForms(t *testing.T) {
	_, tools := restoreTools(NightlyBackups())
	for _, line := range []string{"restore latest ovre orders", "restore latest"} {
		_, err := AllCommands(tools).ParseLine(line)
		output := ops.ExplainError(err, "")
		if !strings.Contains(output.Hint, "/db restore <id> into <name>") || !strings.Contains(output.Hint, "/db restore <id> over <database>") {
			t.Errorf("%s: error = %+v, want both forms of restore in the hint", line, output)
		}
	}
}

func TestRestoreDataLossIsDescribedByDifferenceInRowCounts(t *testing.T) {
	lost := restore.DataLoss{
		ChangedTables: []restore.TableChange{{Name: "public.orders", LiveRows: 2_401_220, BackupRows: 2_400_000, IsEstimate: true}, {Name: "public.lines", LiveRows: -1, BackupRows: 1}, {Name: "public.items", LiveRows: 7, BackupRows: 8}},
		MissingTables: []string{"public.gifts"},
	}
	want := "orders has about 2,401,220 rows now, and 2,400,000 rows in the backup. lines has an unknown number of rows now, and 1 row in the backup. items has 7 rows now, and 8 rows in the backup. gifts is not in the backup."
	if got := strings.Join(restores.DescribeDataLoss(lost), " "); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	lost.MissingTables = []string{"shop.gifts"}
	got := restores.DescribeDataLoss(lost)
	if !strings.HasPrefix(got[0], "public.orders has") || got[3] != "shop.gifts is not in the backup." {
		t.Errorf("with two schemas: got %s, want qualified names", got)
	}
}
