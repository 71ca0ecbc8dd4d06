package restores_test

import (
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestRestoreCardsAtSupabaseSayWhatIsReplaced(t *testing.T) {
	restores, tools := restoreTools(NightlyBackups())
	restores.preview.ReplacedDatabase = &restore.LiveDatabase{RetainedName: "postgres_before_20261123", IsInPlace: true}
	restores.preview.MissingRoles, restores.preview.Notes = nil, nil
	restores.preview.Current.DataLoss.Sessions, restores.preview.Current.DataLoss.NewUsers = nil, 12
	restores.replaced[0].IsInPlace = true

	for line, wantTexts := range map[string][]string{
		"restore latest over orders": {
			"schema, rows, privileges and policies", "12 users more", "blocks reads and writes",
			"postgres_before_20261123",
		},
		"restore undo orders": {"blocks reads and writes", "keeps the current data"},
	} {
		planned, err := ParseChange(t, tools, line).Plan(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		got := planned.View.Short.FormatText()
		for _, want := range wantTexts {
			if !strings.Contains(got, want) {
				t.Errorf("card of %s = %s\nwant %q", line, got, want)
			}
		}
	}
}

func TestCardFirstCountsRemovedAccountsAndItsApprovalCoversNoMore(t *testing.T) {
	restores, tools := restoreTools(NightlyBackups())
	restores.preview.ReplacedDatabase.IsInPlace = true
	change := ParseChange(t, tools, "restore latest over orders")
	planRemoving := func(accounts int64) (plan []byte, card string) {
		restores.preview.Current.DataLoss.RemovedUsers = accounts
		planned, err := change.Plan(t.Context())
		testkit.FailOnError(t, err)
		return planned.Plan, planned.View.Short.Parts[0].Section.Summary.String()
	}

	approved, firstLine := planRemoving(2)
	if !strings.HasPrefix(firstLine, "Removes 2 new accounts.") {
		t.Errorf("first line = %q, want the number of accounts", firstLine)
	}

	for accounts, want := range map[int64]bool{0: true, 1: true, 2: true, 3: false} {
		if plan, _ := planRemoving(accounts); change.ApprovalCovers(approved, plan) != want {
			t.Errorf("approval of 2 accounts covers %d = %t, want %t", accounts, !want, want)
		}
	}

	result, err := change.Run(t.Context(), SampleRequest, approved, IgnoreProgress)
	testkit.FailOnError(t, err)
	if got := result.Short.FormatText(); !strings.Contains(got, "have replaced 2 new accounts") {
		t.Errorf("result = %s\nwant the approved number of accounts", got)
	}
}
