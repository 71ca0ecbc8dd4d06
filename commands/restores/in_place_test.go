package restores_test

import (
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/backup/restore"
)

func TestRestoreCardsAtSupabaseSayWhatIsReplaced(t *testing.T) {
	restores, tools := restoreTools(NightlyBackups())
	restores.preview.ReplacedDatabase = &restore.LiveDatabase{RetainedName: "postgres_before_20261123", IsInPlace: true}
	restores.preview.MissingRoles, restores.preview.Notes = nil, nil
	restores.preview.Current.DataLoss.Sessions, restores.preview.Current.DataLoss.NewUsers = nil, 12
	restores.replaced[0].IsInPlace = true

	for line, wantTexts := range map[string][]string{
		"restore latest over orders": {"schema, rows, privileges and policies", "12 users more", "blocks reads and writes", "postgres_before_20261123"},
		"restore undo orders":        {"blocks reads and writes", "keeps the current data"},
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
