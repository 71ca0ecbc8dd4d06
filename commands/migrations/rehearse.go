package migrations

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// findDistrust returns a gap unless the files come from somebody who can push.
func (t Tools) findDistrust(ctx context.Context, d DatabaseMigrations, wanted wantedSteps) *gap.Gap {
	if wanted.revision == "" || wanted.isTrusted {
		return nil
	}

	isOwn, err := t.Databases[d.Target.Database].Migrations.Repository.HasOwnCommit(ctx, d.Set.Commit.ID)
	switch {
	case err != nil:
		return &gap.Gap{Kind: gap.UnknownOrigin, Err: err}
	case !isOwn:
		return gap.New(gap.FromFork)
	}
	return nil
}

// checkCanSucceed refuses a request whose rehearsal proves that it would fail. The linter's predictions never refuse.
func (m migrationPreview) checkCanSucceed() error {
	f := m.Rehearsal.Failure
	if f == nil || !f.Certain {
		return nil
	}
	file := ops.Printable(m.steps[f.Step].Step.File().Path, answer.MaxNameRunes) + wording.LineNumberSuffix(f.Line)
	hint := "Fix the file, then request it again. For the full plan: /db migrate plan " + command.QuoteArg(m.Target.Database) + "."
	if isGenerated(m.steps[f.Step]) {
		hint = "Correct the newer rows with /db run, and request it again. Or merge a correcting file."
	} else if advice := m.renameSection(); advice != nil {
		hint = advice.Summary.String()
	}
	hint = answer.JoinNonEmpty(" ", hint, m.suggestResolve())
	return &ops.Error{
		Message: fmt.Sprintf("%s would fail: %s. dbbot tried it in %s.",
			file, wording.FormatServerError(f.Message, f.Code), proposal.DescribeCopy(m.Result)),
		Hint: cmp.Or(m.suggestBaseline(), hint),
	}
}

// suggestBaseline returns "" unless the database has no history, but all tables of the first file, as after drizzle-kit push.
func (m migrationPreview) suggestBaseline() string {
	first := m.steps[0].Step.Migration.Name
	creations := ops.Filter(m.steps[0].Script.Statements, func(s script.Statement) bool { return s.Node.GetCreateStmt() != nil })
	lacksTable := slices.ContainsFunc(creations, func(s script.Statement) bool {
		_, exists := m.Facts.Tables[m.Facts.KeyOfNewRelation(s.Node.GetCreateStmt().GetRelation())]
		return !exists
	})
	if _, err := m.Status.PlanBaseline(first); err != nil || len(creations) == 0 || lacksTable || !m.MayFail() {
		return ""
	}
	return "The database has all tables of " + answer.ShortName(first) + ", but no migration history. If they match that file, type " +
		"/db migrate baseline " + command.QuoteArg(first) + " " + command.QuoteArg(m.Target.Database) + "."
}

// dropOrphanedDatabasesAndReport adds the scratch databases that ended processes left behind.
func (t Tools) dropOrphanedDatabasesAndReport(ctx context.Context, target ops.Target, view answer.View) answer.View {
	if !t.Rehearsals.CanRehearse(target.Database) {
		return view
	}
	orphaned, err := t.Rehearsals.FindAndDropOrphaned(ctx, target.Database)
	switch {
	case err != nil:
		view.Notes = append(view.Notes, answer.PlainText("dbbot could not check for old scratch databases: "+answer.ErrorText(err)))
	case len(orphaned) > 0:
		view.AddWithSeverity(&answer.Section{
			ID: "old_scratch_databases", Title: "Old scratch databases", Severity: ops.Warning,
			Summary: answer.PlainText(ops.FormatCount(len(orphaned), "scratch database")),
			Lines: append(ops.Map(orphaned, func(l rehearse.OrphanedDatabase) answer.Text { return answer.PlainText(l.String()) }),
				answer.PlainText("dbbot drops the unused ones now, and the others later.")),
		})
	}
	return view
}
