package migrations

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/status/problem"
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
