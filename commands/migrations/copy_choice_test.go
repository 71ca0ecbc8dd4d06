package migrations_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

func TestProductionWithoutStoreGetsCopyOrRedCard(t *testing.T) {
	const (
		overwrite  = "UPDATE orders SET total = 0 WHERE id = 7;"
		ownDisk    = "dbbot first takes a backup on its own disk"
		backup     = `"backup":"before"`
		noBackup   = `"backup":""`
		impossible = `"backup":"impossible"`
		week       = 7 * 24 * time.Hour
	)
	full := &ops.Error{Message: "The disk is full."}
	down := &ops.Error{Message: "Neon could not be reached."}

	for _, tt := range []struct {
		name, sql            string
		history              time.Duration // at the provider; 0 without one
		providerErr, diskErr error
		wantVerdict          ops.Severity
		wantPlan, wantCard   string
	}{
		{"room", overwrite, 0, nil, nil, ops.OK, backup, ownDisk},
		{"no room", overwrite, 0, nil, full, ops.Critical, impossible, "No copy is possible"},
		{"keeps all values", "CREATE TABLE notes (id int);", 0, nil, full, ops.OK, noBackup, "no data loss"},
		{"lasting point", overwrite, week, nil, full, ops.OK, noBackup, "first creates a restore point"},
		{"short point", overwrite, 6 * time.Hour, nil, nil, ops.OK, backup, "also creates a restore point"},
		{"only a short point", overwrite, 6 * time.Hour, nil, full, ops.Warning, noBackup, "may last only 6 h"},
		{"the provider is down", overwrite, week, down, nil, ops.OK, backup, ownDisk},
	} {
		s := NewRehearsedFixture(
			t, rehearse.Observation{Copy: rehearse.Copy{Rows: rehearse.AllRows}, Steps: make([]rehearse.Step, 1)},
		)
		s.WriteFile(t, "0004_note.up.sql", tt.sql)
		if tt.history > 0 {
			neon := NewFakeNeon()
			neon.History.EarliestMoment = neon.History.LatestMoment.Add(-tt.history)
			neon.ReadErr = tt.providerErr
			s.WithProvider(neon, nil)
		}
		database := s.Tools.Databases["orders"]
		database.LocalCopies = &command.LocalCopies{Exist: func() bool { return false }}
		s.Tools.Databases["orders"] = database
		s.WithPolicy(policy.Rule{}, &FakeRequiredBackups{HasNoStore: true, LocalErr: tt.diskErr})

		planned := s.Plan(t, "migrate up 1 orders")

		card := planned.View.Short.FormatText()
		hasPlan := strings.Contains(string(planned.Plan), tt.wantPlan)
		if !hasPlan || !strings.Contains(card, tt.wantCard) || planned.View.Verdict() != tt.wantVerdict {
			t.Errorf("%s: got %s, %s\n%s", tt.name, planned.View.Verdict(), planned.Plan, card)
		}
		if tt.wantPlan == impossible && !strings.Contains(planned.View.FormatText(), "The disk is full.") {
			t.Errorf("%s: got\n%s\nwant the cause", tt.name, planned.View.FormatText())
		}
	}
}
