package commands

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
)

// fakeRestores returns the given preview, and remembers its arguments.
type fakeRestores struct {
	landing restore.Preview
	refuses error // of Landing and Aside
	holds   error // of Replaceable
	fails   error
	left    []string
	aside   []restore.RetainedDatabase
	came    restore.OrphanedRunOutcome
	lent    []restore.RetainedDatabase
	done    []string
}

func (f *fakeRestores) PreviewRestore(_ context.Context, _ string, _ backup.ID, to service.Destination) (restore.Preview, error) {
	landing := f.landing
	if !to.ReplacesLive {
		landing.Name, landing.Current.DataLoss, landing.ReplacedDatabase = to.Name, nil, nil
	}
	return landing, f.refuses
}

func (f *fakeRestores) Restore(_ context.Context, database string, id backup.ID, to service.Destination, _ service.Origin, progress ops.Progress) (restore.Report, error) {
	progress("restoring", 1, 2)
	switch {
	case to.ReplacesLive:
		f.done = append(f.done, fmt.Sprintf("%s over %s", id, database))
		return restore.Report{Name: "shop", RetainedName: "shop_old_20261123_090000", Leftovers: f.left}, f.fails
	case !to.DropAt.IsZero():
		f.done = append(f.done, fmt.Sprintf("%s lent as %s", id, to.Name))
		f.lent = append(f.lent, restore.RetainedDatabase{Name: to.Name, DropAt: lookedAt.Add(24 * time.Hour)})
		return restore.Report{Name: to.Name}, f.fails
	}
	f.done = append(f.done, fmt.Sprintf("%s into %s", id, to.Name))
	return restore.Report{Name: to.Name, Notes: []string{"The roles shop_app were made."}, Leftovers: f.left}, f.fails
}

func (f *fakeRestores) ListInspectionCopies(context.Context, string) ([]restore.RetainedDatabase, error) {
	return f.lent, nil
}

func (f *fakeRestores) ListReplacedDatabases(context.Context, string) ([]restore.RetainedDatabase, approval.DatabaseIdentity, error) {
	return f.aside, approval.DatabaseIdentity{System: "7291", Database: "shop"}, f.refuses
}

func (f *fakeRestores) CheckLiveReplaceable(context.Context, string) error { return f.holds }

func (f *fakeRestores) UndoRestore(_ context.Context, database, aside string, _ service.Origin, _ ops.Progress) (restore.Report, error) {
	f.done = append(f.done, "undo "+database+": "+aside)
	return restore.Report{Name: "shop", RetainedName: "shop_undone_20261123_100000"}, f.fails
}

func (f *fakeRestores) DropRetainedDatabase(_ context.Context, database, aside string) error {
	f.done = append(f.done, "drop "+database+": "+aside)
	return f.fails
}

func (f *fakeRestores) CleanUpAndFindRestoreOutcome(context.Context, string, service.Origin) (restore.OrphanedRunOutcome, error) {
	return f.came, f.fails
}

// yard is a dumpTools with a server for restores.
func yard(s service.StoreContents) (*fakeRestores, *fakeDumps, Tools) {
	dumps, tools := dumpTools(s)
	r := &fakeRestores{
		landing: restore.Preview{
			SystemID: "7291", Name: "shop", ServerAddress: "db1:5432", Major: 15, ReplacedDatabase: &restore.LiveDatabase{RetainedName: "shop_old_20261123_100000"},
			MissingRoles: []string{"shop_app"}, Notes: []string{"The extension pg_stat_statements is left out: only a superuser may create it."},
			Current: restore.CurrentState{FreeBytes: 80 << 30, DataLoss: &restore.DataLoss{
				Sessions: []string{"14 sessions of shop_app"}, ChangedTables: []restore.TableChange{{Name: "public.orders", LiveRows: 2_401_220, BackupRows: 2_400_000}},
			}},
		},
		aside: []restore.RetainedDatabase{
			{Name: "shop_old_20261123_090000", Since: lookedAt, Bytes: 1500 << 20, Request: 42},
			{Name: "shop_old_20261101_090000", Since: lookedAt.AddDate(0, 0, -22), Bytes: 1400 << 20},
		},
	}
	tools.Restores = r
	return r, dumps, tools
}

// An approved plan still runs after an upgrade. Older plans named the program that restores.
func TestARestoreThatWaitsOverAnUpgrade(t *testing.T) {
	_, _, tools := yard(nights())
	change := changes(t, tools, "restore latest over orders")
	planned, err := change.Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	older := json.RawMessage(strings.Replace(string(planned.Plan), `"roles"`, `"client":"pg_restore (PostgreSQL) 15.18","roles"`, 1))
	other := json.RawMessage(strings.Replace(string(older), `"7291"`, `"7292"`, 1))
	if !change.ApprovalCovers(older, planned.Plan) || change.ApprovalCovers(other, planned.Plan) {
		t.Errorf("%s\n%s", older, planned.Plan)
	}
}

// A person who names a moment gets the backup from before it, and a note if the provider can return to this exact moment.
func TestRestoreNamesTheVeryMoment(t *testing.T) {
	_, _, tools := yard(nights())
	at := lookedAt.Add(-time.Hour)
	neon := &fakeProvider{past: restorepoint.History{Service: "Neon", EarliestMoment: at.Add(-time.Hour), LatestMoment: lookedAt}}
	tools.configure("orders", func(d *command.Database) { d.Provider = neon })
	tools.configure("reporting", func(d *command.Database) { d.Provider = neon })
	for line, want := range map[string]string{"restore %s over reporting": "rewind live %s reporting", "restore %s into then reporting": "rewind look %s reporting"} {
		_, err := changes(t, tools, fmt.Sprintf(line, at.Format(command.PointTimeFormat))).Plan(t.Context())
		refused, _ := errors.AsType[*ops.Error](err)
		if refused == nil || len(refused.Suggestions) != 1 || command.FormatCall(refused.Suggestions[0].Call) != fmt.Sprintf(want, at.Format(command.PointTimeFormat)) {
			t.Errorf("%s: %v, %+v", line, err, refused)
		}
	}
	if got := plannedAs(t, tools, "restore "+at.Format(command.PointTimeFormat)+" over orders"); !strings.Contains(got, "restore exactly that time: /db rewind live "+at.Format(command.PointTimeFormat)) {
		t.Error(got)
	}
}

func TestRestoresArePlanned(t *testing.T) {
	_, _, tools := yard(nights())
	golden(t, "restore_into_plan.golden", plannedAs(t, tools, "restore orders-20261122 into Shop_Before -- to look"))
	golden(t, "restore_over_plan.golden", plannedAs(t, tools, "restore latest over orders"))
	golden(t, "restore_undo_plan.golden", plannedAs(t, tools, "restore undo orders"))
	golden(t, "restore_release_plan.golden", plannedAs(t, tools, "restore release orders shop_old_20261101_090000"))
}

func TestRestoresAreTypedAsTheyAreSaid(t *testing.T) {
	for line, want := range map[string]string{
		"restore orders-20261122 into shop_before":                      "restore orders-20261122 into shop_before",
		"please restore latest of orders into shop_before":              "restore latest into shop_before orders",
		"restore orders-20261122 over the orders database — it is gone": "restore orders-20261122 over orders",
		"restore over orders latest":                                    "restore latest over orders",
		"restore undo orders":                                           "restore undo orders",
	} {
		change := changes(t, backupTools(nights()), line)
		if change.Words != want {
			t.Errorf("%s: got %q", line, change.Words)
		}
		if again := changes(t, backupTools(nights()), want); again.Words != want {
			t.Errorf("%s, typed again: %q", want, again.Words)
		}
	}
}

func TestRestoresWithoutAChance(t *testing.T) {
	elsewhere := &ops.Error{Message: "There is a database shop_before already.", Hint: "Give another name."}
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
		r, _, tools := yard(nights())
		if strings.HasSuffix(line, "shop_before") {
			r.refuses = elsewhere
		}
		if got := plannedAs(t, tools, line); got != want {
			t.Errorf("%s: %s", line, got)
		}
	}
	r, _, tools := yard(nights())
	r.aside = nil
	if got := plannedAs(t, tools, "restore undo orders"); !strings.HasPrefix(got, "refused: There is no previous database of orders") {
		t.Errorf("nothing to undo: %s", got)
	}
	r.holds, r.aside = &ops.Error{Message: "dbbot's own tables lie in orders."}, []restore.RetainedDatabase{{Name: "shop_old"}}
	if got := plannedAs(t, tools, "restore undo orders"); !strings.HasPrefix(got, "refused: dbbot's own tables lie in orders.") {
		t.Errorf("undone: %s", got)
	}
	if got := plannedAs(t, tools, "restore release orders"); strings.HasPrefix(got, "refused") {
		t.Errorf("released: %s", got)
	}
	tools.Databases["orders"].Backups.HasKey = false
	for _, line := range []string{"restore latest over orders", "restore orders-20261122 into shop_x"} {
		if got := plannedAs(t, tools, line); !strings.Contains(got, "is encrypted, and dbbot has no key to decrypt it.") {
			t.Errorf("without a key: %s", got)
		}
	}
	for line, want := range map[string]string{
		"restore orders-20261122 over reporting":  "orders-20261122 is a backup of orders, not of reporting.",
		`restore latest into "a b" orders`:        "“a b” is not a valid name for a new database.",
		`restore latest into "template0!" orders`: "“template0!” is not a valid name for a new database.",
		"restore orders-20261122 into":            "“restore into” also needs the name.",
	} {
		if _, err := All(tools).ParseLine(line); err == nil || err.Error() != want {
			t.Errorf("%s: %v", line, err)
		}
	}
	_, err := All(tools).ParseLine("restore latest into orders")
	if marked, ok := errors.AsType[*ops.Error](err); !ok || !strings.HasPrefix(marked.Hint, "dbbot read “orders” as the database.") {
		t.Errorf("the database's name for the new one: %v", err)
	}
}

func TestRestoresRun(t *testing.T) {
	var all strings.Builder
	for line, want := range map[string]string{
		"restore orders-20261122 into shop_before": "orders-20261122-030000-7f3a into shop_before",
		"restore latest over orders":               "orders-20261123-030000-7f3a over orders",
		"restore undo orders":                      "undo orders: shop_old_20261123_090000",
		"restore release orders":                   "drop orders: shop_old_20261123_090000",
	} {
		r, _, tools := yard(nights())
		said, err := ranAs(t, tools, line)
		if err != nil || len(r.done) != 1 || r.done[0] != want {
			t.Errorf("%s: did %q, %v", line, r.done, err)
		}
		golden(t, "restore_"+map[bool]string{true: "into"}[strings.Contains(line, "into")]+map[bool]string{true: "over"}[strings.Contains(line, "over")]+
			map[bool]string{true: "undo"}[strings.Contains(line, "undo")]+map[bool]string{true: "release"}[strings.Contains(line, "release")]+"_ran.golden", said)
		r.fails = fmt.Errorf("stopped: %w", context.Canceled)
		said, err = ranAs(t, tools, line)
		if !errors.Is(err, context.Canceled) || strings.Contains(said, "good") {
			t.Errorf("%s, stopped: %s, %v", line, said, err)
		}
		all.WriteString(said)
	}
	for _, want := range []string{"dbbot did not create shop_before. The partial restore is deleted.", "shop is unchanged. dbbot deleted the partial restore.", "shop is unchanged."} {
		if !strings.Contains(all.String(), want) {
			t.Errorf("a stopped restore does not say: %s", want)
		}
	}
}

func TestWhatCameOfALostRestore(t *testing.T) {
	for _, tt := range []struct {
		line string
		came command.ChangeOutcome
		says string
	}{
		{"restore latest over orders", command.ChangeDone, "Restored: OK\n\nshop has the data of the backup.\n\nKept: the replaced database, as shop_old_1"},
		{"restore latest over orders", command.ChangeNotDone, "Nothing changed\n\nshop is unchanged. dbbot deleted the partial restore.\n\nRemoved: dbbot_scratch_1"},
		{"restore orders-20261122 into shop_x", command.ChangeDone, "Restored: OK\n\nshop_x has the data of the backup."},
		{"restore orders-20261122 into shop_x", command.ChangeNotDone, "Nothing changed\n\ndbbot did not create shop_x. The partial restore is deleted."},
	} {
		r, _, tools := yard(nights())
		r.came = restore.OrphanedRunOutcome{IsFinished: tt.came == command.ChangeDone, Repairs: []string{"dbbot_scratch_1"}}
		if strings.Contains(tt.line, "over") && tt.came == command.ChangeDone {
			r.came.RetainedName = "shop_old_1"
		}
		change := changes(t, tools, tt.line)
		planned, err := change.Plan(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		happened, view, err := change.InspectOrphaned(t.Context(), approval.Request{ID: 42}, planned.Plan)
		if happened != tt.came || err != nil || !strings.HasPrefix(view.FormatText(), tt.says) {
			t.Errorf("%s: %s, %v:\n%s", tt.line, happened, err, view.FormatText())
		}
		r.fails = ops.ErrUnavailable
		if happened, _, err = change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); happened != command.ChangeUnclear || !errors.Is(err, ops.ErrUnavailable) {
			t.Errorf("%s, and no answer: %s, %v", tt.line, happened, err)
		}
	}
}

func TestWhatCameOfALostUndo(t *testing.T) {
	for _, line := range []string{"restore undo orders", "restore release orders"} {
		r, _, tools := yard(nights())
		change := changes(t, tools, line)
		planned, err := change.Plan(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		r.came.Repairs = []string{"shop takes connections again"}
		happened, view, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan)
		if happened != command.ChangeNotDone || err != nil || !strings.Contains(view.FormatText(), "shop takes connections again") {
			t.Errorf("%s: still aside: %s, %v: %s", line, happened, err, view.FormatText())
		}
		r.fails = ops.ErrUnavailable
		if happened, _, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); happened != command.ChangeUnclear || !errors.Is(err, ops.ErrUnavailable) {
			t.Errorf("%s: not put right: %s, %v", line, happened, err)
		}
		r.fails = nil
		r.aside[0].Since = r.aside[0].Since.Add(time.Hour)
		if happened, _, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); happened != command.ChangeDone || err != nil {
			t.Errorf("%s: another of that name is aside: %s, %v", line, happened, err)
		}
		if again, err := change.Plan(t.Context()); err != nil || string(again.Plan) == string(planned.Plan) {
			t.Errorf("%s: another of that name has the same plan: %v", line, err)
		}
		r.aside = r.aside[1:]
		if happened, _, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); happened != command.ChangeDone || err != nil {
			t.Errorf("%s: not aside: %s, %v", line, happened, err)
		}
	}
}

func TestOtherRolesMakeAnotherRestore(t *testing.T) {
	r, _, tools := yard(nights())
	change := changes(t, tools, "restore latest over orders")
	before, _ := change.Plan(t.Context())
	r.landing.MissingRoles = []string{"shop_app", "somebody"}
	r.landing.Current, r.landing.ReplacedDatabase = restore.CurrentState{FreeBytes: 1, DataLoss: &restore.DataLoss{}}, &restore.LiveDatabase{RetainedName: "another"}
	after, err := change.Plan(t.Context())
	if err != nil || change.DescribeDifference(before.Plan, after.Plan) != "The missing roles have changed since the approval." {
		t.Errorf("%q, %v", change.DescribeDifference(before.Plan, after.Plan), err)
	}
}

// dbbot does not say that it removed what it could not remove.
func TestWhatARestoreLeavesIsSaid(t *testing.T) {
	restores, _, tools := yard(nights())
	restores.fails, restores.left = &ops.Error{Message: "The server went away."}, []string{"The unfinished database dbbot_scratch_1 could not be removed."}
	for words, want := range map[string]string{
		"restore latest into shop_before orders": "dbbot did not create shop_before. The unfinished database dbbot_scratch_1 could not be removed.",
		"restore latest over orders":             "shop is unchanged. The unfinished database dbbot_scratch_1 could not be removed.",
	} {
		if said, err := ranAs(t, tools, words); err == nil || !strings.Contains(said, want) || strings.Contains(said, "is removed") {
			t.Errorf("%s: %v\n%s", words, err, said)
		}
	}
}

// If the id stands inside the path, dbbot suggests only the form of the command. A corrected line could mean another restore.
func TestAMistypedRestoreIsOfferedItsForm(t *testing.T) {
	_, _, tools := yard(nights())
	for _, line := range []string{"restore latest ovre orders", "restore latest"} {
		_, err := All(tools).ParseLine(line)
		said := ops.ExplainError(err, "")
		if !strings.Contains(said.Hint, "/db restore <id> into <name>") || !strings.Contains(said.Hint, "/db restore <id> over <database>") {
			t.Errorf("%s: %+v", line, said)
		}
	}
}

// The card of a restore repeats what the last verification could not restore.
func TestAPlanNamesIncompleteObjects(t *testing.T) {
	left := backup.IncompleteObject{Object: "foreign key has_parent of public.child", State: "not validated", Why: "it is violated", SQLState: "23503"}
	store := nights()
	store.Backups[0].LastVerification.IncompleteObjects = []backup.IncompleteObject{left}
	_, _, tools := yard(store)
	if said := plannedAs(t, tools, "restore latest over orders"); !strings.Contains(said, "has_parent of public.child is not validated") {
		t.Errorf("%s", said)
	}
}

func TestWhatARestoreLosesIsSaid(t *testing.T) {
	lost := restore.DataLoss{
		ChangedTables: []restore.TableChange{{Name: "public.orders", LiveRows: 2_401_220, BackupRows: 2_400_000, IsEstimate: true}, {Name: "public.lines", LiveRows: -1, BackupRows: 1}, {Name: "public.items", LiveRows: 7, BackupRows: 8}},
		MissingTables: []string{"public.gifts"},
	}
	want := "orders has about 2,401,220 rows now, and 2,400,000 rows in the backup. lines has an unknown number of rows now, and 1 row in the backup. items has 7 rows now, and 8 rows in the backup. gifts is not in the backup."
	if got := strings.Join(backups.DescribeDataLoss(lost), " "); got != want {
		t.Errorf("got %s", got)
	}
	lost.MissingTables = []string{"shop.gifts"}
	if got := backups.DescribeDataLoss(lost); !strings.HasPrefix(got[0], "public.orders has") || got[3] != "shop.gifts is not in the backup." {
		t.Errorf("of two schemas: %s", got)
	}
}
