package migrations

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/migrations/watched"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// readWatchedMigrations is for a database without a folder. If its histories cannot be read, the last background check
// still names the tool.
func (t Tools) readWatchedMigrations(
	ctx context.Context, session runner.Session, target ops.Target,
) (DatabaseMigrations, error) {
	d := DatabaseMigrations{Target: target, Set: planner.MigrationSet{Tool: planner.NoTool}, advisor: t.Advisor}
	d.Status = d.Set.CompareWith(planner.History{Tool: planner.NoTool})
	d.watched = t.readWatchedRecord(ctx, target)

	var present toolhistory.State
	d.server, present, d.driftErr = session.ReadWatchedHistory(ctx)
	if d.driftErr == nil {
		d.watched.State = present
		d.drift, d.driftErr = session.ReadDrift(ctx)
	}
	if gap := d.watched.ExplainGap(); gap != "" {
		d.drift.UncomparedReason = gap
	}

	if len(d.watched.Tables) == 0 && d.drift.IsEmpty() {
		return d, t.newNoFolderError(target, d.watched.State)
	}
	return d, nil
}

// readWatchedRecord returns an empty record while the state database is down.
func (t Tools) readWatchedRecord(ctx context.Context, target ops.Target) watched.Record {
	record, err := watched.ReadRecord(ctx, t.TaskRecords, target.Database)
	if err != nil {
		return watched.Record{}
	}
	return record
}

func (t Tools) newNoFolderError(target ops.Target, history toolhistory.State) error {
	if len(history.Tables) == 0 {
		return &ops.Error{
			Message: fmt.Sprintf("No folder of migrations is configured for %s.", answer.ShortName(target.Database)),
			Hint: t.Advisor.Advise(hostvar.Repository,
				"Set migrations: {tool: …, dir: …} of the database in dbbot.yml."),
		}
	}

	status := "See /db migrate status " + command.QuoteArg(target.Database) + "."
	return &ops.Error{
		Message: nameWatchedTools(target, history) + ". dbbot only watches these migrations.",
		Hint:    answer.JoinNonEmpty(" ", status, adviseFolderSetting(history, t.Advisor)),
	}
}

func nameWatchedTools(target ops.Target, history toolhistory.State) string {
	name, tools := answer.ShortName(target.Database), history.ListTools()
	switch len(tools) {
	case 0:
		return name + " has no migration history"
	case 1:
		return tools[0] + " migrates " + name
	}
	return name + " has histories of " + strings.Join(tools, " and ")
}

// FindRunnableTool takes the names of histories' tools, each of which may have alternatives.
func FindRunnableTool(tools []string) (name string, isFound bool) {
	names := strings.Split(strings.Join(tools, " or "), " or ")
	return ops.Find(names, func(name string) bool { return planner.Tool(strings.ToLower(name)).IsSupported() })
}

// adviseFolderSetting returns "" unless dbbot can run one of the tools.
func adviseFolderSetting(history toolhistory.State, advisor hostvar.Advisor) string {
	name, isFound := FindRunnableTool(history.ListTools())
	if !isFound {
		return ""
	}
	setting := "migrations: {tool: " + strings.ToLower(name) + ", dir: …} in dbbot.yml"
	return "To let dbbot run those of " + name + ", set " + advisor.Choose(hostvar.Repository, setting) + "."
}

// buildWatchedStatusView is never green, because dbbot does not know what is pending.
func (d DatabaseMigrations) buildWatchedStatusView() answer.View {
	title := nameWatchedTools(d.Target, d.watched.State)
	if d.drift.IsProblem() {
		title += ", but its schema was changed outside migrations"
	}

	const limit = "dbbot only watches these migrations, and does not know which are pending."
	view := answer.View{Title: title, Lead: answer.PlainText(limit), Buttons: answer.RefreshAndShareButtons()}
	view.AddWithSeverity(d.driftSection(), d.buildWatchedHistorySection())

	unchecked := d.uncheckedDriftNotes()
	advice := answer.NonEmptyLines(adviseFolderSetting(d.watched.State, d.advisor))
	view.Notes = slices.Concat(unchecked, advice)
	if len(unchecked) > 0 {
		view.Severity = max(view.Severity, ops.Unknown)
	}

	view.Short = answer.NewShort(view.Severity, title)
	for _, part := range view.Parts {
		view.Short.AddSections(requests.AsParagraph(*part.Section))
	}
	view.Short.AddParagraph(ops.Unknown, unchecked...)
	view.Short.Notes = append([]answer.Text{view.Lead}, advice...)
	return view
}

func (d DatabaseMigrations) buildWatchedHistorySection() *answer.Section {
	names := ops.Map(d.watched.Tables, func(table toolhistory.Table) string { return table.Name })
	if len(names) == 0 {
		return nil
	}

	summary := answer.TruncatedLiteralNames(names, maxShownObjects)
	section := newSection("watched_history", "History", ops.NoSeverity, summary)
	if changes := d.watched.Changes; len(changes) > 0 {
		last := changes[len(changes)-1]
		line := answer.Textf("Last change: %s, seen %v.", last.Describe(), answer.MomentSpan(last.SeenAt))
		section.Lines = append(section.Lines, line)
	}
	if d.drift.IsEmpty() && len(d.uncheckedDriftNotes()) == 0 {
		section.Lines = append(section.Lines, answer.PlainText("dbbot found no change outside migrations."))
	}
	return section
}
