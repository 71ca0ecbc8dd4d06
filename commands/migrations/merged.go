package migrations

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/migrate"
)

// MergedMigrations describes the merged migrations that a database lacks. dbbot posts a card about them without being asked.
type MergedMigrations struct {
	CurrentVersion string // migrations that are merged while this version stays the same share one card
	PendingCount   int
	OfferableSince time.Time // time of the newest commit, or of the release for which the migrations waited
	MergerEmail    string    // e-mail address of the person who merged; empty if unknown, or if a failed migration needs attention first
	MergerErr      error     // why GitHub did not say who merged
	CommitSubject  string    // subject of the newest commit
	Fingerprint    string    // changes when the card needs an update
	WaitReason     string    // why the migrations wait for a release; empty if people can request them now
	ReleaseIsLive  bool      // the release for which the migrations waited is live

	// EndedOffer is set to get the last state of an earlier card. It is the CurrentVersion of that card.
	EndedOffer *string

	target      ops.Target
	status      migrate.Status
	currentName answer.Span // of CurrentVersion
}

// CheckMergedMigrations compares the repository with the database. Some providers pause a database that nobody uses. dbbot queries
// such a database only after a new commit, so as not to wake it up.
func (t Tools) CheckMergedMigrations(ctx context.Context, target ops.Target, last MergedMigrations) (MergedMigrations, error) {
	if t.Databases[target.Database].SuspendsWhenIdle {
		files := t.ReadMigrationFiles(ctx, t.Databases[target.Database].Migrations)
		if err := cmp.Or(files.Err, checkBranchIsRecent(files.Set)); err != nil {
			return MergedMigrations{}, err
		}
		if last.Fingerprint != "" && strings.HasPrefix(last.Fingerprint, files.Set.Commit.ID) {
			return last, nil
		}
	}
	m := MergedMigrations{target: target}
	s, err := t.ReadDatabaseMigrations(ctx, target)
	if err := cmp.Or(err, checkBranchIsRecent(s.Set)); err != nil {
		return m, err
	}
	m.CurrentVersion, m.PendingCount = s.Status.CurrentVersion, len(s.Status.Pending)
	m.status, m.currentName = s.Status, versionSpan(s.Set, s.Status.CurrentVersion)
	m.OfferableSince, m.CommitSubject = s.Set.Commit.At, s.Set.Commit.Subject
	now, waitError := t.excludeMigrationsAwaitingRelease(ctx, s, wantedSteps{target: target})
	if waitError != nil {
		m.WaitReason = ops.ErrorMessageWithHint(waitError, "")
	} else if now.count == 0 && len(s.Status.DeferredMigrations()) > 0 {
		m.ReleaseIsLive = true
		m.OfferableSince = time.Now() // the wait for the release does not count
	}
	m.Fingerprint = fmt.Sprintln(
		s.Set.Commit.ID, m.CurrentVersion, migrate.Names(s.Status.Pending), s.Status.Failed, s.Status.Running != nil,
		now.count, m.WaitReason, m.ReleaseIsLive)
	if m.Fingerprint != last.Fingerprint && m.PendingCount > 0 && len(s.Status.Failed) == 0 {
		m.MergerEmail, m.MergerErr = t.Databases[target.Database].Migrations.Repository.FindVerifiedAuthorEmail(ctx, *s.Set.Commit)
	}
	return m, nil
}

// maxBranchAge is how old the last successful reading of the repository may be for a card. If the repository is slow, dbbot reads it
// in the background for the next check.
const maxBranchAge = 2 * time.Minute

func checkBranchIsRecent(set migrate.MigrationSet) error {
	if set.UnreachableReason() != "" && time.Since(set.Commit.ConfirmedAt) > maxBranchAge {
		return &ops.Error{Message: set.UnreachableReason()}
	}
	return nil
}

// endedOfferView says what the migration history has recorded since an offer. That nothing is pending proves nothing,
// because a migration may have failed, or its file may be deleted.
func (m MergedMigrations) endedOfferView() answer.View {
	name, target := answer.ShortName(m.target.Database), requests.DescribeTarget(m.target)
	position := answer.Textf("%v is now at %v.", target, m.currentName)

	offeredAt := slices.IndexFunc(m.status.Applied, func(applied migrate.Migration) bool {
		return m.status.RecordedVersion(applied) == *m.EndedOffer
	})
	appliedCount := 0
	if offeredAt >= 0 || m.status.BeganAt(*m.EndedOffer) {
		appliedCount = len(m.status.Applied[offeredAt+1:])
	}

	switch {
	case m.status.Running != nil:
		return newNotice(ops.NoSeverity, "A migration is running on "+name, nil)
	case len(m.status.Failed) > 0:
		next := command.MigrateStatusInfo.DatabaseCall(m.target.Database)
		return newNotice(ops.Critical, "Migration "+formatNameRange(m.status.Failed)+" failed on "+name,
			answer.Textf("No other migration runs on %v until this is fixed. See %v.", target, ops.Code("/db "+command.FormatCall(next))))
	case m.ReleaseIsLive && m.PendingCount > 0:
		return newNotice(ops.OK, "The release is live", answer.Textf("A newer card offers the migrations of %v that waited for it.", target))
	case appliedCount > 0:
		count := ops.FormatCount(appliedCount, "merged migration")
		return newNotice(ops.OK, count+ops.Plural(appliedCount, " is", " are")+" applied on "+name, position)
	}
	return newNotice(ops.NoSeverity, "These migrations are no longer offered for "+name, position)
}

// RehearsedMergedMigrationsView is the card about merged migrations, with the plan and a button to request it. request is the request that
// somebody has made, or zero. isStale means that nobody has made one for a day.
func (t Tools) RehearsedMergedMigrationsView(ctx context.Context, m MergedMigrations, request approval.RequestID, isStale bool) answer.View {
	name, target := answer.ShortName(m.target.Database), requests.DescribeTarget(m.target)
	switch {
	case m.EndedOffer != nil:
		return m.endedOfferView()
	case m.WaitReason != "":
		return newNotice(ops.NoSeverity, "A merged migration waits for the release", answer.Textf("%v: %s", target, m.WaitReason))
	}

	preview, err := t.previewAndRehearseMigration(ctx, wantedSteps{target: m.target}, ops.RiskChange, t.withReadableSQL(ops.RiskChange, planUpSteps))
	if err == nil {
		err = preview.checkCanSucceed()
	}
	if err != nil {
		lead := answer.Textf("%v: %s", target, ops.ErrorMessageWithHint(err, "See dbbot's log."))
		return newNotice(ops.Critical, "The merged migrations cannot run on "+name, lead)
	}

	view := command.WithoutButtons(*preview.shortPlanView(preview.planView(), command.UnrestrictedAsker))
	view.Title = "Merged: " + view.Title
	view.Lead = answer.Textf("This has not run on %v yet.", target)
	if c := preview.Set.Commit; c != nil { // the first note ends with the commit's id
		view.Notes[0] = answer.Textf("%v %s by %s", view.Notes[0], answer.InCurlyQuotes(c.Subject), c.Author)
	}

	plan := command.CallButton(command.MigratePlanInfo.DatabaseCall(m.target.Database))
	view.Buttons = []answer.Button{plan}
	switch {
	case request != 0:
		view.Parts, view.Lead = nil, answer.Textf("Already requested for %v: see %s.", target, request)
	case isStale:
		up := answer.LiteralSpan("/db migrate up " + command.QuoteArg(m.target.Database))
		view.Parts, view.Lead = nil, answer.Textf("Nobody has requested this for %v for a day. To request it: %v.", target, up)
	default:
		view.Buttons = []answer.Button{{Name: answer.AskAgain, Call: command.MigrateUpInfo.DatabaseCall(m.target.Database), Style: answer.Primary}}
		if preview.liveCode != nil {
			view.Buttons = append(view.Buttons, preview.liveCode.Buttons...)
		}
		view.Buttons = append(view.Buttons, plan)
	}
	for _, app := range command.FindAppsOfDatabase(t.Apps, m.target) {
		if app.ReleaseAfterMigrations && !m.ReleaseIsLive {
			view.Lead = answer.Textf("%v Releases of %s that need it wait until it has run.", view.Lead, answer.ShortName(app.Name))
		}
	}
	return view
}
