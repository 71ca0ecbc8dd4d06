package migrations

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/migrations/watched"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// maxShownObjects applies to each of dropped, changed and created.
const maxShownObjects = 5

// readMigrationsAndDrift stores the error of the drift, which is optional information. Only answers that show the drift call
// it, because it reads the whole catalogue.
func (t Tools) readMigrationsAndDrift(ctx context.Context, target ops.Target) (DatabaseMigrations, error) {
	session := t.Migrator.NewSession(target.Database)
	defer session.Close()
	if !t.Databases[target.Database].HasMigrations() {
		return t.readWatchedMigrations(ctx, session, target)
	}

	d, err := t.readDatabaseMigrationsAfterMerge(ctx, session, wantedSteps{target: target})
	if err == nil {
		d.drift, d.driftErr = session.ReadDrift(ctx)
	}
	return d, err
}

// driftSection is nil if dbbot has found no change outside of migrations.
func (d DatabaseMigrations) driftSection() *answer.Section {
	if d.drift.IsEmpty() {
		return nil
	}

	severity := ops.NoSeverity
	if d.drift.IsProblem() {
		severity = ops.Warning
	}

	since := answer.Textf("request #%d", d.drift.SinceRequest)
	if d.drift.SinceRequest == 0 {
		since = answer.Text{answer.MomentSpan(d.drift.Since)}
	}
	return &answer.Section{
		ID: "changed_outside_migrations", Title: "Changed outside migrations", Severity: severity,
		Summary: answer.Textf("%s since %v", ops.FormatCount(len(d.drift.Objects()), "object"), since),
		Lines:   append(listDriftedObjects(d.drift), describeHowToEndDrift(d.Target)),
	}
}

// describeDrift is driftSection for a proposal. A card only counts the objects.
func (d DatabaseMigrations) describeDrift() []proposal.Note {
	section := d.driftSection()
	if section == nil {
		return nil
	}

	note := proposal.ConvertSection(section)[0]
	note.Advice = section.Lines
	return []proposal.Note{note}
}

func (d DatabaseMigrations) uncheckedDriftNotes() []answer.Text {
	switch {
	case d.driftErr != nil:
		return answer.NonEmptyLines("dbbot could not check for changes outside migrations: " + answer.ErrorText(d.driftErr))
	case d.drift.UncomparedReason == "":
		return nil
	case d.drift.IsEmpty():
		return answer.NonEmptyLines("dbbot could not check for changes outside migrations: " + d.drift.UncomparedReason)
	}
	return answer.NonEmptyLines("dbbot could not check for further changes: " + d.drift.UncomparedReason)
}

func listDriftedObjects(drift planner.Drift) (lines []answer.Text) {
	add := func(verb string, objects []planner.DriftedObject) {
		if len(objects) > 0 {
			lines = append(lines, answer.Textf("%s: %v", verb, answer.TruncatedLiteralNames(planner.DescribeObjects(objects), maxShownObjects)))
		}
	}
	add("Dropped", drift.Dropped)
	// Details are hard to read in a list, so a few changed objects get a line each.
	if len(drift.Changed) > maxShownObjects {
		add("Changed", drift.Changed)
	} else {
		for object := range slices.Chunk(drift.Changed, 1) {
			add("Changed", object)
		}
	}
	add("Created", drift.Created)
	return lines
}

func describeHowToEndDrift(target ops.Target) answer.Text {
	accept := formatCommand(newScopedAcceptCall(target.Database, command.AcceptDrift))
	return answer.Textf("Undo this, or write a migration so that other databases get it too. "+
		"If it is intended, or a migration has it already: %v.", accept)
}

// TrackDrift connects to the database, and records its schema there if that is due.
func (t Tools) TrackDrift(ctx context.Context, target ops.Target, auditCreation func() error) (planner.Drift, error) {
	session := t.Migrator.NewSession(target.Database)
	defer session.Close()
	return session.TrackDrift(ctx, auditCreation)
}

// DescribeDrift also lists the harmless objects of a problem, which may be the new names of dropped ones.
func DescribeDrift(target ops.Target, drift planner.Drift) problem.Problem {
	p := problem.SchemaChanged.AbsentFrom(target.Database)
	if !drift.IsProblem() {
		return p
	}

	p.Summary = ops.Redact(answer.JoinTexts(". ", listDriftedObjects(drift)...).String())
	p.Consequence = "Roles may have other rights now, and statements may fail or act differently."
	p.Fix = describeHowToEndDrift(target).String()
	return p
}

// BuildUncheckedDriftNotice is for a watched database whose drift check has never worked.
func BuildUncheckedDriftNotice(target ops.Target, cause error) answer.View {
	title := "dbbot cannot check " + answer.ShortName(target.Database) + " for changes outside migrations"
	lead := answer.PlainText(ops.Redact(ops.ErrorMessageWithHint(cause, "See dbbot's log.")))

	status := answer.LiteralSpan("/db migrate status " + command.QuoteArg(target.Database))
	note := answer.Textf("dbbot keeps trying, and says this only once. %v shows whether the check works.", status)
	return newNotice(ops.Unknown, title, lead).WithNotes(note)
}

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
	name := answer.ShortName(target.Database)
	tools := history.ListTools()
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
