package migrations

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

// needsBackup reports whether the files destroy values, with or without a warning about that.
func (m migrationPreview) needsBackup() bool { return m.Harms.NeedsBackup() || m.mayOverwrite }

// overwriteParagraph is for files that replace values without a warning, if dbbot keeps nothing before the run.
// It has no colour, since the change may be intended.
func (m migrationPreview) overwriteParagraph() *answer.Section {
	if !m.mayOverwrite {
		return nil
	}
	text := answer.PlainText("This may overwrite values, and dbbot takes no backup first.")
	return answer.Paragraph(ops.NoSeverity, text)
}

// describeOverwrites returns the sentence before the announcement of a backup, if no warning gives its reason.
func (m migrationPreview) describeOverwrites() string {
	if !m.mayOverwrite || m.Harms.NeedsBackup() {
		return ""
	}
	return "This may overwrite values. "
}
