package clock

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/statedb"
)

// mergeOfferTTL is how long dbbot offers to run merged migrations.
const mergeOfferTTL = 24 * time.Hour

// MergedMigrations configures the announcements of merged migrations that have not run.
type MergedMigrations struct {
	Databases []ops.Target // all whose migrations come from a git repository
	// WithoutNotices is a part of Databases. dbbot reads their repositories so that it can answer questions at once, but posts only if a
	// release waits for the migrations.
	WithoutNotices []ops.Target
}

// requestAndAnnounceAllMergedMigrations posts in the channel of each database which merged migrations have not run there. As long as the database stays at the
// same version, dbbot updates one message instead of posting more.
func (s *Scheduler) requestAndAnnounceAllMergedMigrations(ctx context.Context, state StateDB) {
	if len(s.MergedMigrations.Databases) == 0 {
		return
	}
	requests, listErr := state.ListRequests(ctx, approval.Filter{States: approval.OpenStates(), Limit: 200})
	forEachConcurrently(s.MergedMigrations.Databases, func(target ops.Target) {
		open, _ := ops.Find(requests, func(r approval.Request) bool { return r.Target == target && r.Command == command.MigrateUpInfo.Path })
		hasOwnCard := open.State == approval.Approved || open.State == approval.Running
		if s.ChannelOf(target.Database) == "" || hasOwnCard {
			return
		}

		task := alarm.Task{
			Name: "merges", Database: target.Database,
			Activity: "Announcing merges for " + target.Database, Consequence: "Merged migrations get no card for " + target.Database,
		}
		s.longTasks.run(ctx, task.Name+" "+task.Database, func(ctx context.Context) {
			s.runTask(task, func() error {
				if listErr != nil {
					return listErr
				}
				return s.requestAndAnnounceMergedMigrations(ctx, state, target, open)
			})
		})
	})
}

// requestAndAnnounceMergedMigrations updates the announcement of one database if something has changed. openRequest is
// the pending request for "migrate up"; zero if there is none.
func (s *Scheduler) requestAndAnnounceMergedMigrations(ctx context.Context, state StateDB, target ops.Target, openRequest approval.Request) error {
	value, _ := s.mergeNotices.Load(target.Database)
	last, _ := value.(mergeNotice)
	if last.requestID != openRequest.ID {
		last.merged = migrations.MergedMigrations{} // the request may have changed the database
	}
	m, err := s.Migrations.CheckMergedMigrations(ctx, target, last.merged)
	isWaitingApp := func(a command.App) bool { return a.Target == target && a.ReleaseAfterMigrations }
	if slices.Contains(s.MergedMigrations.WithoutNotices, target) && !slices.ContainsFunc(s.Apps, isWaitingApp) {
		if err == nil { // without the last result, each check would query a database that suspends when idle
			s.mergeNotices.Store(target.Database, mergeNotice{merged: m, requestID: openRequest.ID})
		}
		return nil
	}
	if err != nil {
		return err
	}
	isExpired := m.PendingCount > 0 && s.Now().Sub(m.OfferableSince) > mergeOfferTTL
	notice := mergeNotice{merged: m, requestID: openRequest.ID, isExpired: isExpired}
	if m.Fingerprint == last.merged.Fingerprint && isExpired == last.isExpired {
		return nil
	}
	if m.MergerErr != nil {
		s.Log.Warn("could not find out who merged", "database", target.Database, "error", m.MergerErr)
	}
	if m.PendingCount > 0 && m.WaitReason == "" && !isExpired {
		notice.requestID, err = s.createOrReplaceMigrateUpRequest(ctx, state, target, m, openRequest)
		if _, isLate := errors.AsType[*approval.Refusal](err); isLate {
			return nil // somebody has decided about the earlier request in the meantime; the next check announces the result
		}
		if err != nil {
			return err
		}
	}
	if err := s.postOrUpdateMergeNotice(ctx, state, target, notice); err != nil {
		return err
	}
	s.mergeNotices.Store(target.Database, notice)
	return nil
}

const releasedKeySuffix = " released"

// postOrUpdateMergeNotice updates the message about a database, or posts a new one if the database has moved to another version since then.
func (s *Scheduler) postOrUpdateMergeNotice(ctx context.Context, state StateDB, target ops.Target, notice mergeNotice) error {
	m := notice.merged
	keyPrefix := "merged " + target.Database + " "
	key := keyPrefix + m.CurrentVersion
	if m.ReleaseIsLive { // this needs a new message, because Slack notifies nobody when an old one changes
		key += releasedKeySuffix
	}
	lastKey, err := state.FindLastNoticeKey(ctx, keyPrefix)
	if err != nil {
		return err
	}
	if lastKey != "" && (lastKey != key || m.PendingCount == 0) { // the offer of the last message has ended
		finished := m
		finished.EndedOffer = new(strings.TrimSuffix(strings.TrimPrefix(lastKey, keyPrefix), releasedKeySuffix))
		view := s.Migrations.RehearsedMergedMigrationsView(ctx, finished, 0, false)
		slot := statedb.ScheduleSlot{Key: keyPrefix + "over", Due: s.Now()}
		if err := s.postOrUpdateNotice(ctx, state, target, lastKey, slot, view, audit.MigrationsMerged); err != nil {
			return err
		}
	}
	isNewOffer := !notice.isExpired && notice.requestID == 0 // a request has a card of its own
	if m.PendingCount == 0 || lastKey != key && !isNewOffer {
		return nil
	}
	view := s.Migrations.RehearsedMergedMigrationsView(ctx, m, notice.requestID, notice.isExpired)
	slot := statedb.ScheduleSlot{Key: keyPrefix + "new", Due: s.Now()}
	return s.postOrUpdateNotice(ctx, state, target, key, slot, view, audit.MigrationsMerged)
}

// mergeRequestKeyPrefix begins the idempotency key of a request that dbbot made on behalf of the person who merged.
const mergeRequestKeyPrefix = "merged/"

// createOrReplaceMigrateUpRequest requests "migrate up" on behalf of the person who merged, and withdraws the request for an earlier merge. It
// returns the id of the open request, or 0 if there is none: if dbbot does not know who merged, if that person may not make the request, or
// if the same request was decided or has expired already. The announcement then has a button with which people can request it.
func (s *Scheduler) createOrReplaceMigrateUpRequest(
	ctx context.Context, state StateDB, target ops.Target, m migrations.MergedMigrations, openRequest approval.Request,
) (openRequestID approval.RequestID, _ error) {
	if openRequest.ID != 0 && !strings.HasPrefix(openRequest.IdempotencyKey, mergeRequestKeyPrefix) {
		return openRequest.ID, nil
	}
	up := ops.CommandCall{Path: command.MigrateUpInfo.Path, Args: ops.Args{"database": target.Database}}
	draft, err := s.Bot.PlanRequestOnBehalfOf(ctx, m.MergerEmail, up, approval.Conversation{Channel: s.ChannelOf(target.Database)})
	if _, mustWait := errors.AsType[*bot.RetryLaterError](err); mustWait || errors.Is(err, bot.ErrOutcomeUnknown) {
		return openRequest.ID, err // Slack has not said who merged; the next check asks again
	}
	if err != nil || draft.Digest == openRequest.Digest {
		s.Log.Debug("no request was made for the person who merged", "database", target.Database, "error", err)
		return openRequest.ID, nil
	}
	request, mustWithdrawOpen := approval.Request{}, openRequest.ID != 0
	if draft.Requester.User != "" {
		draft.IdempotencyKey, draft.Reason = mergeRequestKeyPrefix+target.Database+"/"+draft.Digest, "merged: "+m.CommitSubject
		var created bool
		request, created, err = state.CreateRequest(ctx, func(now time.Time) (approval.Transition, error) {
			transition, err := approval.NewRequest(draft, now)
			transition.ReplacedRequest = openRequest.ID
			return transition, err
		})
		mustWithdrawOpen = mustWithdrawOpen && created
	}
	if err == nil && mustWithdrawOpen {
		_, err = state.UpdateRequest(ctx, openRequest.ID, withdrawReplacedRequest("Replaced by a request for a later merge."))
	}
	if !request.State.IsOpen() {
		request.ID = 0
	}
	return request.ID, err
}

// withdrawReplacedRequest withdraws a request in dbbot's own name, because a newer one replaces it.
func withdrawReplacedRequest(reason string) approval.TransitionFunc {
	return func(r approval.Request, now time.Time) (approval.Transition, error) {
		transition, err := r.Withdraw(approval.Voter{ID: r.Requester}, now)
		transition.Actor, transition.After.DecidedBy = ops.PersonID{}, ops.PersonID{}
		transition.After.StateReason = reason
		return transition, err
	}
}

// mergeNotice is the data of the last message about a database.
type mergeNotice struct {
	merged    migrations.MergedMigrations
	requestID approval.RequestID
	isExpired bool
}
