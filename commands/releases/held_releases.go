package releases

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// DescribeHeldReleases takes a queue with at least one commit.
func DescribeHeldReleases(database string, queue release.Queue) problem.Problem {
	subject := formatWaitingCount(len(queue.Commits), "release")
	since := queue.Since.UTC().Format(time.DateTime + " UTC")
	commits := answer.JoinFewNames(ops.Map(queue.Commits, nameCommit))
	fix, suggestion := describeNextStep(database, queue.Cause)

	return problem.Problem{
		Database: database, Kind: problem.ReleaseHeld, Since: queue.Since,
		Title:       subject + " for " + answer.ShortName(database),
		Summary:     migrations.DescribeHold(queue.Cause.Decision),
		Consequence: "Waiting since " + since + ": " + commits + ".",
		Fix:         fix, Suggestion: suggestion,
	}
}

func formatWaitingCount(count int, noun string) string {
	return ops.FormatCount(count, noun) + ops.Plural(count, " waits", " wait")
}

func nameCommit(commit release.WaitingCommit) string {
	name := cmp.Or(planner.Commit{ID: commit.ID}.ShortID(), commit.Build)
	if commit.Subject == "" {
		return name
	}
	return name + " " + answer.InCurlyQuotes(ops.Printable(commit.Subject, answer.MaxEchoedRunes))
}

// HeldReleasesView is the message about a hold that no card explains.
func HeldReleasesView(target ops.Target, queue release.Queue, mentions answer.Text) answer.View {
	p := DescribeHeldReleases(target.Database, queue)

	view := newNotice(target, ops.Warning, p.Title, answer.PlainText(p.Summary))
	view.AddParagraph(ops.NoSeverity, answer.StoredText(p.Consequence))
	if p.Fix != "" {
		view.AddParagraph(ops.NoSeverity, answer.JoinTexts(" ", mentions, answer.PlainText(p.Fix)))
	}

	button := command.CallButton(p.Suggestion.Call)
	button.Name = cmp.Or(p.Suggestion.Name, button.Name)
	view.Buttons = []answer.Button{button}
	return view
}

// EndedHoldView replaces HeldReleasesView. It does not say that a release is live, because a host decides that.
func EndedHoldView(target ops.Target, lastReason string, isReplaced bool) answer.View {
	title := "Releases no longer wait for " + answer.ShortName(target.Database)
	if isReplaced {
		title = "A newer message about waiting releases replaces this one"
	}
	return newNotice(target, ops.NoSeverity, title, answer.PlainText("The reason was: "+lastReason))
}

// CommitBehindHoldView is a reply to the message that explains the hold.
func CommitBehindHoldView(commit release.WaitingCommit, author answer.Text) answer.View {
	reason := migrations.DescribeHold(commit.Decision)
	news := answer.Textf("%s is merged, but cannot go live yet. %s", nameCommit(commit), reason)
	return answer.View{Lead: answer.JoinTexts(" ", author, news)}
}

// FindExplainingRequest finds the open request whose run would end a hold. A promotion overrides a hold, and does not
// explain it.
func FindExplainingRequest(d release.Decision, open []approval.Request) (_ approval.Request, isFound bool) {
	return ops.Find(open, func(r approval.Request) bool {
		switch d.Next {
		case release.MergeFixOrAccept:
			return migrations.MayEndHold(r)
		case release.MergeFix, release.RestoreAccess, release.Promote:
			return false
		default:
			return command.EffectOf(r).ConcernsMigrations() && r.Command != command.MigrateAcceptInfo.Path
		}
	})
}

// FindAuthorEmail returns "" if dbbot cannot read the commit.
func (t Tools) FindAuthorEmail(ctx context.Context, target ops.Target, commit string) string {
	files := t.Migrations.ReadFilesOfCommit(ctx, target, commit)
	if commit == "" || files.Set.Commit == nil {
		return ""
	}
	return files.Set.Commit.Email
}

// listHeldBuilds returns the last decisions about an application's builds, or none if they cannot be read.
func (t Tools) listHeldBuilds(ctx context.Context, app command.App) []release.WaitingCommit {
	if !app.ReleaseAfterMigrations {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	record, err := release.Records.Read(ctx, t.TaskRecords, app.Target.Database)
	if err != nil {
		return nil
	}
	return record.Value.Gates[app.Name].Waiting
}

// listHeldNewerBuilds omits what has ended since the last check. It is empty if describeHeldPushes has the reason.
func (a AppReleases) listHeldNewerBuilds() []release.WaitingCommit {
	if a.describeHeldPushes() != nil {
		return nil
	}

	waiting := listWaitingBuilds(a.AppDeployments)
	return ops.Filter(a.held, func(c release.WaitingCommit) bool {
		return slices.ContainsFunc(waiting, func(d vercel.Deployment) bool { return d.ID == c.Build })
	})
}

// describeHeldBuilds returns nil if dbbot holds no build.
func (a AppReleases) describeHeldBuilds() answer.Text {
	held := a.listHeldNewerBuilds()
	if len(held) == 0 {
		return nil
	}
	return answer.Textf("%s. %s", formatWaitingCount(len(held), "build"), migrations.DescribeHold(held[0].Decision))
}

// recordTimeout limits the reading of dbbot's own records. It is short, because an answer is useful without them.
const recordTimeout = 3 * time.Second
