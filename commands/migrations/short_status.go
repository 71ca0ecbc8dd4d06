package migrations

import (
	"fmt"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// maxListedPending is how many pending migrations a short answer lists. Of more, it names the first and the last.
const maxListedPending = 8

// shortStatusView says how far the migrations are and which are pending, with the problems that the details have.
func (d DatabaseMigrations) shortStatusView(details answer.View) *answer.View {
	short := answer.NewShort(details.Severity, d.formatStatusTitle())
	short.Lead = d.describePosition()

	for _, part := range details.Parts {
		switch s := part.Section; {
		case s == nil:
		case s.ID == "pending":
			short.AddParagraph(ops.NoSeverity, answer.Figure("Pending", nameBriefly(planner.Names(d.Status.Pending))))
		case s.Severity != ops.NoSeverity, s.ID == "after_the_release", s.ID == "changed_outside_migrations":
			short.AddSections(requests.AsParagraph(*s))
		}
	}
	short.AddParagraph(ops.Unknown, wording.DescribeCommitDoubts(d.Set.Commit))

	if len(d.Status.Pending) > 0 {
		short.Buttons = []answer.Button{command.MigratePlanInfo.Button(d.Target)}
	}
	tool := answer.PlainText(string(d.Set.Tool))
	source := answer.JoinTexts(" · ", tool, wording.CommitLink(d.Set.Commit))
	short.Notes = answer.NonEmptyTexts(source, d.describeHowToAccept())
	short.Notes = append(short.Notes, answer.NonEmptyLines(d.Status.Notes...)...)
	short.Notes = append(short.Notes, d.uncheckedDriftNotes()...)
	return short
}

func (d DatabaseMigrations) formatStatusTitle() string {
	name, pending := answer.ShortName(d.Target.Database), len(d.Status.Pending)
	reapplied := d.Status.ListReapplied()
	switch {
	case d.Status.Running != nil:
		return "A migration is running on " + name
	case len(d.Status.Failed) > 0:
		return "A migration has failed on " + name
	case len(d.Status.Faults) > 0:
		return "The migrations of " + name + " cannot run"
	case len(reapplied) > 0:
		return formatReappliedTitle(len(reapplied), name)
	case pending > 0:
		return fmt.Sprintf("%s %s pending on %s", ops.FormatCount(pending, "migration"), ops.Plural(pending, "is", "are"), name)
	case len(d.Status.OutOfOrder) > 0:
		return formatNeverRunTitle(d.Status.OutOfOrder, name)
	case d.Set.UnreachableReason() != "":
		return "It is not known whether migrations are pending on " + name
	case d.drift.IsProblem():
		return "No migration is pending on " + name + ", but its schema was changed"
	}
	return "No migration is pending on " + name
}

func formatNeverRunTitle(names []string, database string) string {
	return ops.FormatCount(len(names), "migration") + " will never run on " + database
}

func (d DatabaseMigrations) describePosition() answer.Text {
	target, applied := requests.DescribeTarget(d.Target), len(d.Status.Applied)
	switch {
	case len(d.Status.Failed) > 0:
		return answer.Textf("%v has %s applied.", target, ops.FormatCount(applied, "migration"))
	case d.Status.CurrentVersion == "":
		return answer.Textf("%v has no migration applied yet.", target)
	}
	version := wording.VersionSpan(d.Set, d.Status.CurrentVersion)
	return answer.Textf("%v is at %v, with %s applied.", target, version, ops.FormatCount(applied, "migration"))
}

func nameBriefly(pending []string) answer.Text {
	if len(pending) > maxListedPending {
		return answer.PlainText(wording.FormatNameRange(pending))
	}
	return answer.TruncatedLiteralNames(ops.Map(pending, answer.ShortName), maxListedPending)
}

// describeHowToAccept returns nil if there are no differences that people can accept.
func (d DatabaseMigrations) describeHowToAccept() answer.Text {
	if d.Status.MayBeSquashed() {
		resolve := SuggestMarkAsApplied(d.Target.Database, d.Status.Pending[0].Name).Call
		return answer.Textf("After a squash, mark the new file as applied: %v.", formatCommand(resolve))
	}
	if _, err := d.Status.PlanAcceptDifferences(); err != nil {
		return nil
	}

	accept := formatCommand(newScopedAcceptCall(d.Target.Database, command.AcceptFiles))
	return answer.Textf("If these differences are intended, for example after a squash, accept them: %v.", accept)
}

// maxRecentRequests is how many requests the short history shows.
const maxRecentRequests = 5

// shortHistoryView says where the database is, and what the newest requests did. outside may be nil.
func (d DatabaseMigrations) shortHistoryView(
	found []approval.Request, links map[approval.RequestID]string, outside *answer.Section,
) *answer.View {
	name := answer.ShortName(d.Target.Database)
	short := answer.NewShort(ops.NoSeverity, fmt.Sprintf("%s has %s applied", name, ops.FormatCount(len(d.Status.Applied), "migration")))
	if len(d.Status.Applied) > 0 && len(d.Status.Failed) == 0 {
		short.Lead = answer.Textf("The last one is %v.", wording.VersionSpan(d.Set, d.Status.CurrentVersion))
	}
	if len(d.Status.Failed) > 0 {
		short.AddParagraph(ops.Critical, answer.Textf("%v has failed.", wording.VersionSpan(d.Set, d.Status.Failed[0])))
	}

	for _, r := range found[:min(len(found), maxRecentRequests)] {
		short.AddSections(requests.ListParagraph(r, links[r.ID]))
	}
	if outside != nil {
		short.AddParagraph(ops.NoSeverity, answer.Figure("Applied outside dbbot", outside.Summary))
	}

	facts := []string{name, d.Target.Environment, answer.CountIfAny(len(d.Status.Pending), "pending")}
	if len(found) > maxRecentRequests {
		facts = append(facts, "Details has earlier requests")
	}
	short.Notes = answer.NonEmptyLines(answer.JoinNonEmpty(" · ", facts...))
	return short
}
