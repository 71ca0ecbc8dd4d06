package migrations

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/pg/effects"
)

// needsBackup reports whether the files may destroy values, with or without a warning about that.
func (m migrationPreview) needsBackup() bool { return m.Harms.NeedsBackup() || m.mayOverwrite }

// overwriteParagraph is for files that replace values without a warning, if dbbot keeps nothing before the run.
// It has no colour, since the change may be intended.
func (m migrationPreview) overwriteParagraph() *answer.Section {
	if !m.mayOverwrite || m.hasProvedReverse() {
		return nil
	}
	text := answer.PlainText(m.describePossibleOverwrites() + ", and dbbot takes no backup first.")
	return answer.Paragraph(ops.NoSeverity, text)
}

// describeOverwrites returns the sentence before the announcement of a backup, if no warning gives its reason.
func (m migrationPreview) describeOverwrites() string {
	if !m.mayOverwrite || m.Harms.NeedsBackup() {
		return ""
	}
	return m.describePossibleOverwrites() + ". "
}

// describePossibleOverwrites returns a sentence without its end.
func (m migrationPreview) describePossibleOverwrites() string {
	var columns []string
	for _, work := range slices.Concat(m.WorkByStep...) {
		if work.MayOverwrite || work.MayFillNulls {
			columns = append(columns, work.OverwrittenColumns...)
		}
	}
	if len(columns) == 0 {
		return "This may change or remove values"
	}

	return "This may change or remove values, such as those of " + answer.JoinNames(ops.SortedUnique(columns))
}

// listOverwrittenColumns returns the columns in which a migration may have replaced values, if its own down file undoes
// it. It omits those that the migration has added, or that the down file drops. Unreadable code names no column.
func listOverwrittenColumns(s apply.PreparedStep) (columns []string) {
	if !s.Step.Down || isGenerated(s) || s.Step.Migration.Up == nil {
		return nil
	}

	drops := ops.Filter(effects.NewReader(nil).ReadFile("", s.Script), func(e effects.Effect) bool {
		return e.Is(effects.Drop) && (e.IsOfRelation() || e.Object == effects.Column)
	})

	var tracker effects.Tracker
	for _, e := range effects.NewReader(nil).ReadFile("", s.Step.Migration.Up.Parse()) {
		isDropped := func(drop effects.Effect) bool {
			return drop.TableKey() == e.TableKey() && (drop.IsOfRelation() || drop.Name == e.Name)
		}
		if e.AssignsValues() && !tracker.IsNew(e) && !slices.ContainsFunc(drops, isDropped) {
			columns = append(columns, e.Table.GetRelname()+"."+e.Name)
		}
		tracker.Track(e)
	}
	return ops.SortedUnique(columns)
}
