package commands

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/policy"
)

// fakeBackups has one backup or none, or returns an error.
type fakeBackups struct {
	newest *backup.Backup
	none   bool // no store is configured
	unseen error
	failed error // result of TakeBackupBeforeMigration
	during func()
	taken  int
}

func (f *fakeBackups) NewestVerified(context.Context, string) (*backup.Backup, bool, error) {
	return f.newest, !f.none, f.unseen
}

func (f *fakeBackups) TakeBackupBeforeMigration(_ context.Context, _ string, _ approval.Request, progress ops.Progress) (backup.ID, error) {
	f.taken++
	progress("dumping", 1, 2)
	if f.during != nil {
		f.during()
	}
	return "orders-20261123-030000-7f3a", f.failed
}

func aged(age time.Duration) *backup.Backup {
	b := &backup.Backup{LastVerification: &backup.Verification{Method: backup.VerifyByRestoring}}
	b.ID, b.Started = "orders-20261122-030000-0001", time.Now().Add(-age)
	return b
}

func uncheckedBeyondChecksum() *backup.Backup {
	b := aged(time.Hour)
	b.LastVerification = &backup.Verification{Method: backup.VerifyByChecksum}
	return b
}

func (s *scene) under(rule policy.Rule, backups *fakeBackups) *scene {
	rule.Allow = []string{policy.Everyone}
	s.tools.Policy = policy.Policy{Entries: []policy.Entry{{Environments: []string{policy.AnyEnvironment}, Rules: map[ops.Risk]policy.Rule{ops.RiskChange: rule}}}}
	if backups != nil {
		s.tools.RequiredBackups = backups
	}
	return s
}

// dbbot checks the policy's requirements for backups at every plan: for the request, and again right before the run.
func TestMigrationsNeedABackup(t *testing.T) {
	day, before := policy.Rule{RequireBackup: 24 * time.Hour}, policy.Rule{Backup: policy.BeforeMigration}
	down := &ops.Error{Message: "The store did not answer."}
	tests := []struct {
		name    string
		rule    policy.Rule
		backups *fakeBackups
		want    string // the error with its hint; empty if there is none
		hint    string
	}{
		{"nothing asked", policy.Rule{}, nil, "", ""},
		{"fresh", day, &fakeBackups{newest: aged(23 * time.Hour)}, "", ""},
		{"old", day, &fakeBackups{newest: aged(73 * time.Hour)}, "dbbot's policy requires a verified backup of orders that is at most 1 day old, but the latest was taken 3 days ago.", "Take and verify one: /db backup now orders."},
		{
			"not decrypted", day, &fakeBackups{newest: uncheckedBeyondChecksum()}, "dbbot's policy requires a verified backup of orders that is at most 1 day old, but dbbot has no key to decrypt the backups, so it compares only their checksums.",
			"Set DBBOT_AGE_IDENTITY to the key, then verify a backup: /db backup verify orders-20261122-030000-0001",
		},
		{"none", day, &fakeBackups{}, "dbbot's policy requires a verified backup of orders that is at most 1 day old, but there is none.", "Take and verify one: /db backup now orders."},
		{"no store", day, &fakeBackups{none: true}, "dbbot's policy requires a verified backup of orders that is at most 1 day old, but no backup store is configured.", "Set backup: {store: …} of the database in dbbot.yml."},
		{"no stores at all", day, nil, "dbbot's policy requires a verified backup of orders that is at most 1 day old, but no backup store is configured.", "Set backup: {store: …} of the database in dbbot.yml."},
		{"unseen", day, &fakeBackups{unseen: down}, "dbbot's policy requires a verified backup of orders that is at most 1 day old, but the backup store could not be read: The store did not answer.", "Try again in a moment."},
		{"one comes first", before, &fakeBackups{}, "", ""},
		{"one comes first, unseen", before, &fakeBackups{unseen: down}, "", ""},
		{"one comes first, without a store", before, &fakeBackups{none: true}, "dbbot's policy requires a backup before orders is migrated, but no backup store is configured.", "Set backup: {store: …} of the database in dbbot.yml."},
	}
	for _, tt := range tests {
		s := newScene(t, migrate.GolangMigrate, sqlFiles).under(tt.rule, tt.backups)
		_, err := s.change(t, "migrate up orders").Plan(t.Context())
		marked, _ := errors.AsType[*ops.Error](err)
		if tt.want == "" && err != nil || tt.want != "" && (marked == nil || marked.Message != tt.want || marked.Hint != tt.hint) {
			t.Errorf("%s: %v %+v", tt.name, err, marked)
		}
		if got := errors.Is(err, ops.ErrUnavailable); got != (tt.name == "unseen") {
			t.Errorf("%s: worth another try: %v", tt.name, got)
		}
	}
}

// A plan describes the newest backup. If there is no down migration, it says how to go back.
func TestPlansTellOfBackups(t *testing.T) {
	oneWay := "Only a backup can undo 0005_index, 0006_forget: "
	tests := []struct {
		name    string
		rule    policy.Rule
		backups *fakeBackups
		want    string
	}{
		{"fresh", policy.Rule{}, &fakeBackups{newest: aged(3 * time.Hour)}, "Backup: OK, latest verified backup: orders-20261122-030000-0001, taken 3 h ago, verified by restoring it\n  " +
			oneWay + "/db restore orders-20261122-030000-0001 over orders. All changes since the backup are lost."},
		{"none", policy.Rule{}, &fakeBackups{}, "Backup: critical, there is no verified backup\n  " + oneWay + "take one with /db backup now orders."},
		{"no store", policy.Rule{}, nil, "Backup: warning, none: no backup store is configured"},
		{"unseen", policy.Rule{}, &fakeBackups{unseen: &ops.Error{Message: "It hangs."}}, "Backup: unknown, the backup store could not be read: It hangs."},
		{"first", policy.Rule{Backup: policy.BeforeMigration}, &fakeBackups{}, "Backup: there is no verified backup\n  dbbot first takes and verifies a backup. If that fails, nothing is migrated.\n  " + oneWay + "the one that dbbot takes first."},
		{"severe", policy.Rule{Approve: &policy.RequiredApprovals{By: []string{"leads"}, Count: 1, Severe: 3}}, nil, "More approvals: critical, the linter found severe problems, so 3 must approve, not 1"},
	}
	for _, tt := range tests {
		s := newScene(t, migrate.GolangMigrate, sqlFiles).under(tt.rule, tt.backups)
		planned := s.planned(t, "migrate up orders")
		if text := planned.View.FormatText(); !strings.Contains(text, tt.want) {
			t.Errorf("%s:\n%s", tt.name, text)
		}
		if !planned.Severe {
			t.Errorf("%s: nothing severe is found in a file that drops a column", tt.name)
		}
	}
	s := newScene(t, migrate.GolangMigrate, map[string]string{"0004_note.up.sql": sqlFiles["0004_note.up.sql"], "0004_note.down.sql": sqlFiles["0004_note.down.sql"]})
	s.history.Rows = nil
	planned := s.under(policy.Rule{Approve: &policy.RequiredApprovals{By: []string{"leads"}, Count: 1, Severe: 3}}, nil).planned(t, "migrate up orders")
	if text := planned.View.FormatText(); planned.Severe || strings.Contains(text, "More people") || strings.Contains(text, "only way back") {
		t.Errorf("of something harmless:\n%s", text)
	}
}

// The plan promises the backup, and the run takes it first. If the backup fails, nothing runs.
func TestBackupBefore(t *testing.T) {
	backups := &fakeBackups{}
	s := newScene(t, migrate.GolangMigrate, sqlFiles).under(policy.Rule{Backup: policy.BeforeMigration}, backups)
	change, planned := s.change(t, "migrate up 1 orders"), s.planned(t, "migrate up 1 orders")
	if !strings.Contains(string(planned.Plan), `"backup":"before"`) {
		t.Errorf("the plan does not have it: %s", planned.Plan)
	}
	backups.during = func() {
		if s.ran != nil {
			t.Error("it ran before the backup was there")
		}
	}
	var phases []string
	view, err := change.Run(t.Context(), approval.Request{ID: 7}, planned.Plan, func(phase string, _, _ int64) { phases = append(phases, phase) })
	if err != nil || backups.taken != 1 || len(s.ran) != 1 || !strings.Contains(view.FormatText(), "Backup taken and verified before: orders-20261123-030000-7f3a") {
		t.Errorf("%v, taken %d, ran %d:\n%s", err, backups.taken, len(s.ran), view.FormatText())
	}
	if !strings.Contains(strings.Join(phases, "\n"), "taking a backup\nbackup first: dumping") {
		t.Errorf("%q", phases)
	}

	s.ran, backups.failed = nil, &ops.Error{Message: "The disk is full."}
	view, err = change.Run(t.Context(), approval.Request{ID: 8}, planned.Plan, silentProgress)
	if err == nil || err.Error() != "Nothing was migrated, because the required backup failed. The disk is full." || s.ran != nil || view.Title != "" {
		t.Errorf("%v, ran %d, %q", err, len(s.ran), view.Title)
	}

	stop := errors.New("stopped by lee")
	ctx, cancel := context.WithCancelCause(t.Context())
	backups.during, backups.failed = func() { cancel(stop) }, &ops.Error{Message: "Stopped.", Cause: stop}
	view, err = change.Run(ctx, approval.Request{ID: 9}, planned.Plan, silentProgress)
	if !errors.Is(err, stop) || s.ran != nil || !strings.HasPrefix(view.FormatText(), "Nothing was migrated") {
		t.Errorf("%v, ran %d:\n%s", err, len(s.ran), view.FormatText())
	}
	if said := change.DescribeDifference(planned.Plan, json.RawMessage(strings.Replace(string(planned.Plan), `"before"`, `""`, 1))); said != "The policy now requires another backup than at the approval." {
		t.Error(said)
	}
}

// migrate plan shows the same reasons for a refusal as migrate up.
func TestPlanSaysWhatThePolicyRefuses(t *testing.T) {
	s := newScene(t, migrate.GolangMigrate, sqlFiles).under(policy.Rule{RequireBackup: time.Hour, Windows: &policy.ClosedHours{Closed: []string{"Sun-Sat 0:00-23:59"}}}, &fakeBackups{})
	text := asks(t, s.tools, ana, "migrate plan orders").FormatText()
	for _, want := range []string{
		"migrate up is refused now. dbbot's policy requires a verified backup of orders that is at most 1 h old, but there is none.",
		"migrate up is refused now. The policy allows no migrations until ",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not said:\n%s", want, text)
		}
	}
}
