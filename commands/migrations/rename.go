package migrations

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
)

// maxAdvisedRenames keeps the advice short. The details of each file have all.
const maxAdvisedRenames = 10

func isRename(f lint.Finding) bool { return f.Rename != nil && f.AllowReason == "" }

// newRenameSection returns nil if the findings have no renames.
func newRenameSection(findings []lint.Finding, tool planner.Tool) *answer.Section {
	renames := ops.Map(ops.Filter(findings, isRename), func(f lint.Finding) lint.Rename { return *f.Rename })
	if len(renames) == 0 {
		return nil
	}

	sentences := lint.AdviseOnRenames(renames[:min(len(renames), maxAdvisedRenames)], tool)
	section := &answer.Section{ID: "rename", Title: "What to do", Severity: ops.Warning}
	section.Summary = answer.JoinTexts(" ", sentences...)

	if more := len(renames) - maxAdvisedRenames; more > 0 {
		section.Lines = answer.NonEmptyLines("Do the same for " + ops.FormatCount(more, "other name") + ".")
	}
	return section
}

// renameSection also names the databases on which a revert of the file is not enough.
func (m migrationPreview) renameSection() *answer.Section {
	section := newRenameSection(m.Findings, m.Set.Tool)
	for _, other := range m.otherDatabases {
		applied := planner.Names(other.status.Applied)
		hasRun := func(f lint.Finding) bool {
			return isRename(f) && slices.Contains(applied, m.steps[f.Step].Step.Migration.Name)
		}
		if slices.ContainsFunc(m.Findings, hasRun) {
			name := answer.ShortName(other.target.Database)
			section.Lines = append(section.Lines, answer.Textf("It has already run on %s: undo it there first.", name))
		}
	}
	return section
}
