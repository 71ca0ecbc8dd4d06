package clock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// GatedDatabase is a database for which releases wait.
type GatedDatabase struct {
	Target ops.Target
	Gates  []string // their names in release.Record
}

// CommitStatusesTaskName is the name of the tasks that write the statuses of release.StatusGate.
const CommitStatusesTaskName = "commit_statuses"

// maxCardDelay is how long other tasks may take to post the card that explains a hold.
const maxCardDelay = 3 * time.Minute

func (t *tick) newHoldTask(d GatedDatabase) Task {
	name := d.Target.Database
	return Task{
		Task: problem.Task{
			Name: "held_releases", Database: name, IsSecondary: true,
			Activity:    "Announcing the releases that wait for " + name,
			Consequence: "Releases may wait unnoticed for " + name,
		},
		After:   []string{"merges", "models", "releases", CommitStatusesTaskName},
		Timeout: tickTimeout,
		Run:     func(ctx context.Context) error { return t.explainHeldReleases(ctx, d) },
	}
}

// holdCheck makes sure that one message in Slack says why the releases of a database wait.
type holdCheck struct {
	*tick
	target ops.Target
	queue  release.Queue
	told   *toldHold
	now    time.Time
}

// explainHeldReleases reads only the decisions that the gates have stored, so it wakes no database.
func (t *tick) explainHeldReleases(ctx context.Context, d GatedDatabase) error {
	if ctx.Err() != nil { // a task before it has used up the tick, and reports that
		return errSkipped
	}

	name := d.Target.Database
	told, err := toldHolds.Read(ctx, t.state, name)
	if err != nil {
		return err
	}
	record, err := release.Records.Read(ctx, t.state, name)
	if err != nil {
		return err
	}

	queue := record.Value.BuildQueue(d.Gates)
	check := holdCheck{tick: t, target: d.Target, queue: queue, told: &told.Value, now: told.ReadAt}
	explanation, isProblem, err := check.updateMessages(ctx)
	if err := errors.Join(err, toldHolds.WriteIfChanged(ctx, t.state, told)); err != nil {
		return err
	}

	link := explanation.Link
	if explanation.Key != "" && link == "" { // it is not posted yet
		link = record.Value.Link
	}
	if record.Value.IsProblem == isProblem && record.Value.Link == link {
		return nil
	}
	return release.Records.Update(ctx, t.state, name, func(r *release.Record, _ time.Time) {
		r.IsProblem = isProblem
		r.Link = link
	})
}

// updateMessages returns the message that explains the hold, which is zero if there is none.
func (h holdCheck) updateMessages(ctx context.Context) (explanation storage.Message, isProblem bool, _ error) {
	if len(h.queue.Commits) == 0 {
		return explanation, false, h.endHold(ctx)
	}
	if isWiped, err := h.isWiped(ctx, h.target.Database, false); err != nil || isWiped {
		return explanation, false, err // it needs a restore and no migrations, as its alarm says
	}

	explanation, isOpenCard, err := h.findOtherExplanation(ctx)
	if err != nil {
		return explanation, false, err
	}

	// A hold of a single build has a message from the task of its application.
	isExplained := explanation.Key != "" || !h.queue.Cause.Hold.ConcernsDatabase()
	if isExplained {
		h.told.UnexplainedSince = time.Time{}
	} else if h.told.UnexplainedSince.IsZero() {
		h.told.UnexplainedSince = h.now
	}

	needsNotice := !isExplained && !h.isCardExpected()
	isProblem = needsNotice || isExplained && !isOpenCard
	if h.ChannelOf(h.target.Database) == "" {
		return explanation, isProblem, nil
	}

	err = h.updateNotice(ctx, needsNotice)
	if err == nil && needsNotice {
		explanation, err = h.findMessage(ctx, h.told.Notice.Key)
	}
	if err == nil && explanation.Key != "" {
		err = h.tellNewAuthors(ctx, explanation, isOpenCard)
	}
	return explanation, isProblem, err
}

// isCardExpected reports whether the hold will probably end soon, or another task will explain it.
func (h holdCheck) isCardExpected() bool {
	cause := h.queue.Cause
	if cause.Hold == release.UnreadDatabase { // one failed reading is no news
		return h.now.Equal(h.told.UnexplainedSince)
	}

	holdsWithoutCards := []release.Hold{
		release.OvertakenFile, release.IgnoredFile, release.EditedFile, release.RevertedMigration,
		release.ReusedVersion, release.MissingFile, release.FaultyFolder, release.MissingFolder, release.ToolMigration,
	}
	needsPerson := cause.Request.HasEnded() || cause.Next == release.ReplaceUndone
	if needsPerson || slices.Contains(holdsWithoutCards, cause.Hold) {
		return false
	}
	return h.now.Sub(h.told.UnexplainedSince) < maxCardDelay
}

// findOtherExplanation finds the card of an open request, an offer, or another task's notice about the same cause.
func (h holdCheck) findOtherExplanation(ctx context.Context) (m storage.Message, isOpenCard bool, _ error) {
	cause := h.queue.Cause
	offer, err := bot.FindOpenOffer(ctx, h.state, h.target.Database) // first, because it may just become a request
	if err != nil {
		return m, false, err
	}
	filter := approval.Filter{Databases: []string{h.target.Database}, States: approval.OpenStates()}
	open, err := h.state.ListRequests(ctx, filter)
	if err != nil {
		return m, false, err
	}

	if request, isFound := releases.FindExplainingRequest(cause.Decision, open); isFound {
		m, err = h.state.FindCard(ctx, request.ID)
		return m, true, err
	}

	holdsWithOffers := []release.Hold{
		release.PendingMigration, release.FailedMigration, release.FaultyFolder, release.RepeatedMigration,
	}
	switch {
	case cause.Next == release.ReplaceUndone: // no offer has these files alone
	case offer.Task != "" && slices.Contains(holdsWithOffers, cause.Hold):
		return offer.Message, cause.Hold == release.PendingMigration, nil
	case cause.Hold == release.MissingMigration:
		m, err = h.findOpenModelNotice(ctx)
	}
	return m, false, err
}

func (h holdCheck) findOpenModelNotice(ctx context.Context) (storage.Message, error) {
	filter := audit.Filter{Databases: []string{h.target.Database}, Events: []string{audit.ModelsCompared}, Limit: 1}
	comparisons, err := h.state.ListAuditEntries(ctx, filter)
	if err != nil || len(comparisons) == 0 || comparisons[0].Digest == "" {
		return storage.Message{}, err
	}

	key, err := h.state.FindLastNoticeKey(ctx, formatModelKeyPrefix(h.target))
	if err != nil {
		return storage.Message{}, err
	}
	return h.findMessage(ctx, key)
}

// findMessage returns the zero value if there is none.
func (h holdCheck) findMessage(ctx context.Context, key string) (storage.Message, error) {
	message, err := h.state.FindMessage(ctx, key)
	if errors.Is(err, approval.ErrNotFound) {
		return storage.Message{}, nil
	}
	return message, err
}
