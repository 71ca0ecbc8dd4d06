package migrations_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

const addColumnSQL = "ALTER TABLE orders ADD note text;"

func TestPlanThatLosesNothingHasNoAdviceToRestore(t *testing.T) {
	for name, backups := range map[string]*FakeRequiredBackups{
		"no store":         nil,
		"no backup yet":    {},
		"a fresh backup":   {Newest: backupOfAge(time.Hour)},
		"unreadable store": {ReadErr: &ops.Error{Message: "It hangs."}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTriedCardFixture(t, addColumnSQL).WithPolicy(policy.Rule{}, backups)

			plan := s.Plan(t, "migrate up orders").View

			if text := plan.FormatText(); strings.Contains(text, "Only a backup") {
				t.Errorf("plan =\n%s\nwant no advice to restore", text)
			}
			for _, part := range plan.Parts {
				if part.Section != nil && part.Section.Severity > ops.OK {
					t.Errorf("the section %s is %v, want no problem", part.Section.ID, part.Section.Severity)
				}
			}
		})
	}
}

func TestPolicyRequiresBackupAlsoForPlanThatLosesNothing(t *testing.T) {
	t.Run("a new one", func(t *testing.T) {
		rule := policy.Rule{Backup: policy.BeforeMigration}
		s := newTriedCardFixture(t, addColumnSQL).WithPolicy(rule, &FakeRequiredBackups{})

		var plan migrations.MigrationPlan
		if err := json.Unmarshal(s.Plan(t, "migrate up orders").Plan, &plan); err != nil {
			t.Fatal(err)
		}
		if plan.Backup != policy.BeforeMigration {
			t.Errorf("backup = %q, want %q", plan.Backup, policy.BeforeMigration)
		}
	})

	t.Run("a recent one", func(t *testing.T) {
		rule := policy.Rule{RequireBackup: time.Hour}
		s := newTriedCardFixture(t, addColumnSQL).WithPolicy(rule, &FakeRequiredBackups{})

		_, err := s.ParseChange(t, "migrate up orders").Plan(t.Context())
		if err == nil || !strings.Contains(err.Error(), "requires a verified backup") {
			t.Errorf("error = %v, want a refusal", err)
		}
	})
}

func TestPlanOfUnanalysedFileSaysThatOnlyBackupUndoesIt(t *testing.T) {
	s := newCardFixture(t, "ALTER TABLE orders FORGET total;").WithPolicy(policy.Rule{}, &FakeRequiredBackups{})

	plan := s.Plan(t, "migrate up orders").View.FormatText()

	if want := "Only a backup can undo 0004_next"; !strings.Contains(plan, want) {
		t.Errorf("plan =\n%s\nwant %q", plan, want)
	}
}

func TestStatementCardMentionsUntriedRowsOnlyForUncheckedValues(t *testing.T) {
	for sql, want := range map[string]bool{
		"UPDATE orders SET total = 1 WHERE id = 1":              false,
		"DELETE FROM orders WHERE id = 1":                       false,
		"INSERT INTO orders (id, total) VALUES (1, 1)":          false,
		"UPDATE orders SET total = add_tax(total) WHERE id = 1": true,
	} {
		t.Run(sql, func(t *testing.T) {
			session := newCardFixture(t).Tools.Migrator.NewSession(Orders.Database)
			step := migrations.PrepareStatement(sql)
			review, err := migrations.ReviewStatement(t.Context(), session, Orders, apply.Server{}, step)
			if err != nil {
				t.Fatal(err)
			}

			view := answer.View{Short: &answer.View{}}
			review.AddToCard(&view, sql)

			if card := view.Short.FormatText(); strings.Contains(card, "not tried on rows") != want {
				t.Errorf("want the note: %t, got\n%s", want, card)
			}
		})
	}
}
