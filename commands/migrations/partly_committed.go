package migrations

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/ops"
)

// This file holds a migration that stopped in a DO block or a CALL with commits of its own.

const partlyCommittedText = "Some rows may have changed, because the interrupted statement commits while it runs."

func (d DatabaseMigrations) describeHowToRepeatCommits(name string) answer.Text {
	const risk = "A new run begins that statement again, and may change those rows twice."
	return answer.Textf("%s If that is harmless: %v", risk, formatUpToCommand(name, d.Target))
}

// findRepeatedCommits returns the first step's migration if the plan begins its interrupted statement again.
func (m migrationPreview) findRepeatedCommits() (name string, found bool) {
	if !m.steps[0].Step.Resume {
		return "", false
	}
	return m.Status.FindPartlyCommitted()
}

// checkRepeatedCommitsAreNamed refuses a plan that may change rows twice, unless the person named that very file.
func (m migrationPreview) checkRepeatedCommitsAreNamed(wanted wantedSteps) error {
	name, found := m.findRepeatedCommits()
	isNamed := wanted.toVersion != "" && len(m.steps) == 1
	if !found || isNamed || wanted.revision != "" {
		return nil
	}

	message := answer.Textf("%v is unfinished, and runs again only if you name it. %s",
		answer.LiteralName(name), partlyCommittedText)
	refusal := ops.NewError(message, m.describeHowToRepeatCommits(name), nil)
	refusal.Suggestions = []ops.Suggestion{{Call: command.MigrateStatusInfo.DatabaseCall(m.Target.Database)}}
	return refusal
}

// describeRepeatedCommits returns nothing unless the plan may change rows twice.
func (m migrationPreview) describeRepeatedCommits() []proposal.Note {
	name, found := m.findRepeatedCommits()
	if !found {
		return nil
	}

	const format = "An interrupted run of %v may have changed some rows. Its statement begins again."
	return []proposal.Note{{
		Topic:    ops.Topic{ID: "repeated_commits", Title: "May change rows twice"},
		Level:    ops.Warning,
		Sentence: answer.Textf(format, answer.LiteralName(name)),
		Advice:   answer.NonEmptyLines("Check that it skips those rows, or that changing them again is harmless."),
		Label:    "May change rows twice",
	}}
}
