package backups_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
)

// /db backup list shows the provider's backups next to dbbot's, even if dbbot takes none.
func TestBackupListIncludesProviderBackups(t *testing.T) {
	neon := NewFakeNeon()
	neon.History.EarliestMoment = neon.History.EarliestMoment.Add(-time.Hour)
	tools := BackupTools(NightlyBackups())
	Configure(tools.Databases, "orders", func(d *command.Database) { d.Provider = neon })
	Configure(tools.Databases, "reporting", func(d *command.Database) { d.Provider = neon })
	for _, database := range []string{"orders", "reporting"} {
		view := Ask(t, tools, Ana, "backup list "+database)
		text := view.FormatText()
		for _, want := range []string{database + ", at its provider: warning, Neon can only restore the last 1 day 1 h, less than a weekend", "nightly, ", "manual"} {
			if !strings.Contains(text, want) {
				t.Errorf("%s: want %q, got:\n%s", database, want, text)
			}
		}
		var words []string
		for _, part := range view.Parts {
			if part.Section != nil {
				for _, b := range part.Section.Buttons {
					words = append(words, command.FormatCall(b.Call))
				}
			}
		}
		if !slices.ContainsFunc(words, func(w string) bool {
			return strings.HasPrefix(w, "restore copy 20") && strings.HasSuffix(w, "Z "+database)
		}) {
			t.Errorf("%s: buttons = %q, want restore copy with a time", database, words)
		}
	}
	neon.ReadErr = &ops.Error{Message: "Neon could not be reached."}
	if text := Ask(t, tools, Ana, "backup list orders").FormatText(); !strings.Contains(text, "at its provider: unknown, Neon could not be reached.") || !strings.Contains(text, "Newest first") {
		t.Errorf("with an unreachable provider: got\n%s\nwant its error and dbbot's own backups", text)
	}
}
