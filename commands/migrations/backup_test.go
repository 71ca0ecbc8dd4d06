package migrations_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

func backupOfAge(age time.Duration) *backup.Backup {
	b := &backup.Backup{LastVerification: &backup.Verification{Method: backup.VerifyByRestoring}}
	b.ID, b.Started = "orders-20261122-030000-0001", time.Now().Add(-age)
	return b
}

func checksumOnlyBackup() *backup.Backup {
	b := backupOfAge(time.Hour)
	b.LastVerification = &backup.Verification{Method: backup.VerifyByChecksum}
	return b
}

// dbbot checks the policy's requirements for backups at every plan: for the request, and again right before the run.
func TestMigrationIsRefusedWithoutBackupThatPolicyRequires(t *testing.T) {
	day, before := policy.Rule{RequireBackup: 24 * time.Hour}, policy.Rule{Backup: policy.BeforeMigration}
	down := &ops.Error{Message: "The store did not answer."}
	tests := []struct {
		name    string
		rule    policy.Rule
		backups *FakeRequiredBackups
		want    string // the error with its hint; empty if there is none
		hint    string
	}{
		{"nothing asked", policy.Rule{}, nil, "", ""},
		{"fresh", day, &FakeRequiredBackups{Newest: backupOfAge(23 * time.Hour)}, "", ""},
		{"old", day, &FakeRequiredBackups{Newest: backupOfAge(73 * time.Hour)}, "dbbot's policy requires a verified backup of orders that is at most 1 day old, but the latest was taken 3 days ago.", "Take and verify one: /db backup now orders."},
		{
			"not decrypted", day, &FakeRequiredBackups{Newest: checksumOnlyBackup()}, "dbbot's policy requires a verified backup of orders that is at most 1 day old, but dbbot has no key to decrypt the backups, so it compares only their checksums.",
			"Set DBBOT_AGE_IDENTITY to the key, then verify a backup: /db backup verify orders-20261122-030000-0001",
		},
		{"none", day, &FakeRequiredBackups{}, "dbbot's policy requires a verified backup of orders that is at most 1 day old, but there is none.", "Take and verify one: /db backup now orders."},
		{"no store", day, &FakeRequiredBackups{HasNoStore: true}, "dbbot's policy requires a verified backup of orders that is at most 1 day old, but no backup store is configured.", "Set backup: {store: …} of the database in dbbot.yml."},
		{"no stores at all", day, nil, "dbbot's policy requires a verified backup of orders that is at most 1 day old, but no backup store is configured.", "Set backup: {store: …} of the database in dbbot.yml."},
		{"unseen", day, &FakeRequiredBackups{ReadErr: down}, "dbbot's policy requires a verified backup of orders that is at most 1 day old, but the backup store could not be read: The store did not answer.", "Try again in a moment."},
		{"one comes first", before, &FakeRequiredBackups{}, "", ""},
		{"one comes first, unseen", before, &FakeRequiredBackups{ReadErr: down}, "", ""},
		{"one comes first, without a store", before, &FakeRequiredBackups{HasNoStore: true}, "dbbot's policy requires a backup before this change of orders, but no backup store is configured.", "Set backup: {store: …} of the database in dbbot.yml."},
	}
	for _, tt := range tests {
		s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles).WithPolicy(tt.rule, tt.backups)
		_, err := s.ParseChange(t, "migrate up orders").Plan(t.Context())
		marked, _ := errors.AsType[*ops.Error](err)
		if tt.want == "" && err != nil || tt.want != "" && (marked == nil || marked.Message != tt.want || marked.Hint != tt.hint) {
			t.Errorf("%s: error = %v %+v, want %q %q", tt.name, err, marked, tt.want, tt.hint)
		}
		if got := errors.Is(err, ops.ErrUnavailable); got != (tt.name == "unseen") {
			t.Errorf("%s: is ErrUnavailable = %v, want %v", tt.name, got, !got)
		}
	}
}

// A plan describes the newest backup. If a file loses data, it says how to go back.
func TestMigrationPlanDescribesNewestBackup(t *testing.T) {
	never := policy.Rule{Backup: policy.NoBackup}
	oneWay := "Only a backup can undo 0006_forget: "
	tests := []struct {
		name    string
		rule    policy.Rule
		backups *FakeRequiredBackups
		want    string
	}{
		{"fresh", never, &FakeRequiredBackups{Newest: backupOfAge(3 * time.Hour)}, "Backup: OK, latest verified backup: orders-20261122-030000-0001, taken 3 h ago, verified by restoring it\n  " +
			oneWay + "/db restore orders-20261122-030000-0001 over orders. All changes since the backup are lost."},
		{"none", never, &FakeRequiredBackups{}, "Backup: critical, there is no verified backup\n  " + oneWay + "take one with /db backup now orders."},
		{"no store", policy.Rule{}, nil, "Backup: warning, none: no backup store is configured"},
		{"unseen", policy.Rule{}, &FakeRequiredBackups{ReadErr: &ops.Error{Message: "It hangs."}}, "Backup: unknown, the backup store could not be read: It hangs."},
		{
			"first",
			policy.Rule{Backup: policy.BeforeMigration},
			&FakeRequiredBackups{},
			"Backup: there is no verified backup\n  If the backup before the run fails, nothing is run.\n  " +
				oneWay + "the one that dbbot takes first.\n  dbbot first takes a backup.",
		},
		{
			"severe",
			policy.Rule{Approve: &policy.RequiredApprovals{By: []string{"leads"}, Count: 1, Severe: 3}},
			nil,
			"More approvals: critical, dbbot found severe problems, so 3 must approve, not 1",
		},
	}
	for _, tt := range tests {
		s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles).WithPolicy(tt.rule, tt.backups)
		planned := s.Plan(t, "migrate up orders")
		if text := planned.View.FormatText(); !strings.Contains(text, tt.want) {
			t.Errorf("%s: plan =\n%s\nwant %q", tt.name, text, tt.want)
		}
		if !planned.Severe {
			t.Errorf("%s: Severe = false, want true for a file that drops a column", tt.name)
		}
	}
	s := NewMigrationFixture(t, planner.GolangMigrate, map[string]string{"0004_note.up.sql": MigrationFiles["0004_note.up.sql"], "0004_note.down.sql": MigrationFiles["0004_note.down.sql"]})
	s.History.Rows = nil
	rule := policy.Rule{Approve: &policy.RequiredApprovals{By: []string{"leads"}, Count: 1, Severe: 3}}
	planned := s.WithPolicy(rule, &FakeRequiredBackups{}).Plan(t, "migrate up orders")
	text := planned.View.FormatText()
	if planned.Severe || strings.Contains(text, "More approvals") || strings.Contains(text, "Only a backup can undo") {
		t.Errorf("plan of a harmless file =\n%s\nwant nothing severe", text)
	}
}

func TestPlanThatLosesDataHasBackupOrRestorePointByDefault(t *testing.T) {
	const harmless, lossy = "migrate up 1 orders", "migrate up orders"
	for name, tt := range map[string]struct {
		line                  string
		rule                  policy.Rule
		hasStore, hasProvider bool
		gigabytes             int
		changeProvider        func(*FakeProvider)
		wantBackup, wantPoint bool
	}{
		"5 GB":                {line: lossy, hasStore: true, hasProvider: true, gigabytes: 5, wantBackup: true},
		"6 GB":                {line: lossy, hasStore: true, hasProvider: true, gigabytes: 6, wantPoint: true},
		"6 GB, no provider":   {line: lossy, hasStore: true, gigabytes: 6, wantBackup: true},
		"6 GB, by the policy": {line: lossy, rule: policy.Rule{Backup: policy.BeforeMigration}, hasStore: true, hasProvider: true, gigabytes: 6, wantBackup: true},
		"6 GB, a plan without restore points": {
			line: lossy, hasStore: true, hasProvider: true, gigabytes: 6, wantBackup: true,
			changeProvider: func(p *FakeProvider) { p.History.NewPointKind = restorepoint.NoPoint },
		},
		"6 GB, a history of six hours": {
			line:           lossy,
			hasStore:       true,
			hasProvider:    true,
			gigabytes:      6,
			wantBackup:     true,
			changeProvider: func(p *FakeProvider) { p.History.EarliestMoment = time.Now().Add(-6 * time.Hour) },
		},
		"6 GB, the provider is down": {
			line: lossy, hasStore: true, hasProvider: true, gigabytes: 6, wantBackup: true,
			changeProvider: func(p *FakeProvider) { p.ReadErr = &ops.Error{Message: "Neon could not be reached."} },
		},
		"store":                {line: lossy, hasStore: true, wantBackup: true},
		"store and provider":   {line: lossy, hasStore: true, hasProvider: true, wantBackup: true},
		"provider":             {line: lossy, hasProvider: true, wantPoint: true},
		"neither":              {line: lossy},
		"no loss":              {line: harmless, hasStore: true, hasProvider: true},
		"turned off":           {line: lossy, rule: policy.Rule{Backup: policy.NoBackup}, hasStore: true, hasProvider: true},
		"point by the policy":  {line: lossy, rule: RestorePointRule, hasStore: true, hasProvider: true, wantPoint: true},
		"recent backup exists": {line: lossy, rule: policy.Rule{RequireBackup: time.Hour}, hasStore: true, wantBackup: true},
	} {
		s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
		if tt.hasProvider {
			neon := NewFakeNeon()
			neon.History.EarliestMoment = neon.History.LatestMoment.AddDate(0, 0, -7)
			if tt.changeProvider != nil {
				tt.changeProvider(neon)
			}
			s.WithProvider(neon, nil)
			s.Tools.Reader = FakeJSONQuerier{"orders": fmt.Sprintf(`{"bytes": %d}`, tt.gigabytes<<30)}
		}
		s.WithPolicy(tt.rule, &FakeRequiredBackups{HasNoStore: !tt.hasStore, Newest: backupOfAge(time.Minute)})

		planned := s.Plan(t, tt.line)
		plan, card := string(planned.Plan), planned.View.Short.FormatText()
		hasBackup, hasPoint := !strings.Contains(plan, `"backup":""`), strings.Contains(plan, `"point":`)
		if hasBackup != tt.wantBackup || hasPoint != tt.wantPoint || strings.Contains(card, "dbbot first") != (hasBackup || hasPoint) {
			t.Errorf("%s: plan = %s\n%s\nwant a backup: %t, a restore point: %t", name, plan, card, tt.wantBackup, tt.wantPoint)
		}
	}
}

// The plan promises the backup, and the run takes it first. If the backup fails, nothing runs.
func TestMigrationRunsOnlyAfterRequiredBackupSucceeds(t *testing.T) {
	backups := &FakeRequiredBackups{}
	s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles).WithPolicy(policy.Rule{Backup: policy.BeforeMigration}, backups)
	change, planned := s.ParseChange(t, "migrate up 1 orders"), s.Plan(t, "migrate up 1 orders")
	if !strings.Contains(string(planned.Plan), `"backup":"before"`) {
		t.Errorf("plan = %s, want the backup in it", planned.Plan)
	}
	backups.OnTake = func() {
		if s.RanSteps != nil {
			t.Error("the migration ran before the backup, want it afterwards")
		}
	}
	var phases []string
	view, err := change.Run(t.Context(), approval.Request{ID: 7}, planned.Plan, func(phase string, _, _ int64) { phases = append(phases, phase) })
	if err != nil || backups.TakenCount != 1 || len(s.RanSteps) != 1 || !strings.Contains(view.FormatText(), "Backup taken and verified before: orders-20261123-030000-7f3a") {
		t.Errorf("got %v, %d backups, %d steps, want 1 backup and 1 step:\n%s", err, backups.TakenCount, len(s.RanSteps), view.FormatText())
	}
	if !strings.Contains(strings.Join(phases, "\n"), "taking a backup\nbackup first: dumping") {
		t.Errorf("phases = %q, want those of the backup", phases)
	}

	s.RanSteps, backups.TakeErr = nil, &ops.Error{Message: "The disk is full."}
	view, err = change.Run(t.Context(), approval.Request{ID: 8}, planned.Plan, IgnoreProgress)
	if err == nil || err.Error() != "Nothing was migrated, because the required backup failed. The disk is full." || s.RanSteps != nil || view.Title != "" {
		t.Errorf("got %v, %d steps, title %q, want the error of the backup and no step", err, len(s.RanSteps), view.Title)
	}

	stop := errors.New("stopped by lee")
	ctx, cancel := context.WithCancelCause(t.Context())
	backups.OnTake, backups.TakeErr = func() { cancel(stop) }, &ops.Error{Message: "Stopped.", Cause: stop}
	view, err = change.Run(ctx, approval.Request{ID: 9}, planned.Plan, IgnoreProgress)
	if !errors.Is(err, stop) || s.RanSteps != nil || !strings.HasPrefix(view.FormatText(), "Nothing was migrated") {
		t.Errorf("got %v, %d steps, want the cause of the stop and no step:\n%s", err, len(s.RanSteps), view.FormatText())
	}
	if output := change.DescribeDifference(planned.Plan, json.RawMessage(strings.Replace(string(planned.Plan), `"before"`, `""`, 1))); output != "The plan now requires another backup than at the approval." {
		t.Errorf("difference = %q, want another required backup", output)
	}
}

// migrate plan shows the same reasons for a refusal as migrate up.
func TestMigratePlanShowsPolicyRefusals(t *testing.T) {
	s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles).WithPolicy(policy.Rule{RequireBackup: time.Hour, Windows: &policy.ClosedHours{Closed: []string{"Sun-Sat 0:00-23:59"}}}, &FakeRequiredBackups{})
	text := Ask(t, s.Tools, Ana, "migrate plan orders").FormatText()
	for _, want := range []string{
		"migrate up is refused now. dbbot's policy requires a verified backup of orders that is at most 1 h old, but there is none.",
		"migrate up is refused now. The policy allows no migrations until ",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q, got:\n%s", want, text)
		}
	}
}

func TestCardOfLossSaysThatValuesAfterItsBackupAreLost(t *testing.T) {
	for line, want := range map[string]bool{"migrate up orders": true, "migrate up 1 orders": false} {
		s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
		s.WithPolicy(policy.Rule{Backup: policy.BeforeMigration}, &FakeRequiredBackups{})

		card := s.Plan(t, line).View.FirstAnswer().FormatText()
		if strings.Contains(card, "backup. Affected values written after it are lost") != want {
			t.Errorf("%s: got\n%s\nwant the lost values: %t", line, card, want)
		}
	}
}
