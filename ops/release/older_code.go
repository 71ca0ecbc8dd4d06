package release

import (
	"slices"

	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/review/lint/breaking"
)

// SchemaChange is a file that has run, up or down.
type SchemaChange struct {
	Name string
	File *migrate.File // nil if dbbot does not have it
}

func newSchemaChange(m migrate.Migration) SchemaChange { return SchemaChange{Name: m.Name, File: m.Up} }

// Compatibility says what migrations do to code that was written without them.
type Compatibility struct {
	Changes     []breaking.Change
	UnreadFiles []string // they are missing, or dbbot could not parse them
}

// JudgeOlderCode takes the files in the order in which they ran.
func JudgeOlderCode(files []SchemaChange) (c Compatibility) {
	var applied []breaking.AppliedFile
	for _, f := range files {
		if f.File == nil {
			c.UnreadFiles = append(c.UnreadFiles, f.Name)
		} else {
			applied = append(applied, breaking.AppliedFile{Name: f.Name, SQL: f.File.SQL})
		}
	}

	changes, unread := breaking.FindChanges(applied)
	return Compatibility{Changes: changes, UnreadFiles: append(c.UnreadFiles, unread...)}
}

// HasCertainBreak reports whether code fails that uses a changed object.
func (c Compatibility) HasCertainBreak() bool {
	return slices.ContainsFunc(c.Changes, breaking.Change.BreaksOlderCode)
}

// MayBreak is false only if dbbot has read all files, and found nothing.
func (c Compatibility) MayBreak() bool { return len(c.Changes)+len(c.UnreadFiles) > 0 }
