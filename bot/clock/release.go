package clock

import (
	"context"
	"errors"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/statedb"
)

// newReleaseTask returns one task for all work on an application, because all steps need the same services.
func (t *tick) newReleaseTask(app command.App) Task {
	words := alarm.Task{
		Name: "releases", Database: app.Target.Database, App: app.Name,
		Activity: "Watching the releases of " + app.Name, Consequence: "dbbot cannot watch the releases of " + app.Name,
	}
	if app.ReleaseAfterMigrations {
		words.Activity = "Releasing " + app.Name
		words.Consequence = "No release of " + app.Name + " can go live"
	}

	run := func(ctx context.Context) error { return t.releaseAndWatchApp(ctx, app) }
	return Task{Task: words, Timeout: tickTimeout, Run: run}
}

// releaseAndWatchApp lets builds go live whose migrations have run. It posts in the channel only about builds that had
// to wait, and about builds that need a person.
func (t *tick) releaseAndWatchApp(ctx context.Context, app command.App) error {
	err := t.announceDeploymentHeldByRollback(ctx, t.state, app)
	if app.ReleaseAfterMigrations { // people read the first error, which is that of the release
		err = errors.Join(t.keepBuildsStaged(ctx, t.state, app), err)
		err = errors.Join(t.releaseMigratedAppAndAnnounce(ctx, t.state, app), err)
	}
	return err
}

// keepBuildsStaged posts once if new builds would go live at once and dbbot cannot change that. This cannot wait for the
// alarm about the task. It updates the message when they wait again.
func (s *Scheduler) keepBuildsStaged(ctx context.Context, state StateDB, app command.App) error {
	key := "unstaged " + app.Name
	messageKey, isAnnounced := s.noticeStates.Load(key)
	err := app.Deployments.KeepBuildsStaged(ctx, func() error {
		if isAnnounced { // the audit log has the first attempt
			return nil
		}
		return state.RecordAuditEntry(ctx, audit.Entry{
			Event: audit.BuildsStaged, Database: app.Target.Database, Environment: app.Target.Environment, Detail: app.Name,
		})
	})

	switch {
	case errors.Is(err, vercel.ErrNotStaged) && !isAnnounced:
		messageKey = key + " " + s.Now().UTC().Format(time.RFC3339)
		s.noticeStates.Store(key, messageKey)
	case errors.Is(err, vercel.ErrNotStaged):
		return nil
	case err != nil || !isAnnounced:
		return err
	default:
		s.noticeStates.Delete(key)
	}

	slot := statedb.ScheduleSlot{Key: key, Due: s.Now()}
	return s.postOrUpdateNotice(ctx, state, app.Target, messageKey.(string), slot, releases.StagingView(app, err), audit.BuildsStaged)
}

func (s *Scheduler) releaseMigratedAppAndAnnounce(ctx context.Context, state StateDB, app command.App) error {
	outcome, err := s.Releases.ReleaseNewestMigratedBuild(ctx, app, func(d vercel.Deployment) error {
		defer ops.MarkCrashPoint(ctx, "releasing")
		return recordAuditEntryOnce(ctx, state, audit.Entry{
			Event: audit.DeploymentReleased, Database: app.Target.Database, Environment: app.Target.Environment,
			Detail: app.Name + ", " + d.ID + ", " + d.ShortName(),
		})
	})
	if outcome.Released.ID != "" {
		ops.MarkCrashPoint(ctx, "released")
	}
	for _, id := range outcome.WaitingIDs {
		s.noticeStates.Store(id, waitsForMigrations)
	}
	if err != nil { // the builds still wait, and the next check tries again
		return err
	}
	if _, hasWaited := s.noticeStates.Load(outcome.Released.ID); hasWaited {
		s.noticeStates.Store(outcome.Released.ID, waitsForVercel)
		if outcome.HasDeferredMigrations {
			s.noticeStates.Store(outcome.Released.ID, precedesMigrations)
		}
	}
	var deployment vercel.Deployment
	var view answer.View
	waitedFor, _ := s.noticeStates.LoadAndDelete(outcome.Live.ID)
	_, wasBlocked := s.noticeStates.LoadAndDelete("stuck " + outcome.Live.ID)
	switch {
	case waitedFor == waitsForVercel:
		deployment, view = outcome.Live, releases.MigratedReleaseView(app, outcome.Live)
	case waitedFor == precedesMigrations:
		deployment, view = outcome.Live, releases.ReleaseBeforeMigrationsView(app, outcome.Live)
	case wasBlocked:
		deployment, view = outcome.Live, releases.UnblockedReleaseView(app, outcome.Live)
	case outcome.Blocked.ID != "":
		if _, wasAnnounced := s.noticeStates.LoadOrStore("stuck "+outcome.Blocked.ID, true); !wasAnnounced {
			deployment, view = outcome.Blocked, releases.BlockedReleaseView(app, outcome)
		}
	}
	if deployment.ID == "" {
		return outcome.StatusErr
	}
	key := "release " + app.Name
	slot := statedb.ScheduleSlot{Key: key, Due: s.Now()}
	return s.postOrUpdateNotice(ctx, state, app.Target, key+" "+deployment.ID, slot, view, audit.DeploymentReleased)
}

// These are the states of a build in noticeStates. People are told when a build goes live that had to wait for its migrations. A build that
// somebody forced to go live before its migrations is no such release.
const (
	waitsForMigrations = "waits for migrations"
	waitsForVercel     = "waits for Vercel"
	precedesMigrations = "waits for Vercel, and migrations wait for it"
)

// announceDeploymentHeldByRollback posts when a new deployment is ready but no visitor gets it, because the application was rolled back. Whoever
// pushed it may believe that it is live. There is one message for each rollback; it shows the newest deployment, and finally that none
// waits any more.
func (s *Scheduler) announceDeploymentHeldByRollback(ctx context.Context, state StateDB, app command.App) error {
	if s.ChannelOf(app.Target.Database) == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, followUpTimeout)
	defer cancel()

	key := "waiting " + app.Name
	wasActive, isKnown := s.noticeStates.Load(key)
	hold, err := releases.FetchRollbackHold(ctx, app)
	if err != nil {
		return err
	}
	release := incidents.ReleasedChange(hold.Deployments)
	s.liveReleases.Store(app.Name+release.EndedAt.String(), release)
	messageKey, due := key+" "+hold.Since.UTC().Format(time.RFC3339), hold.NewestReadyAt
	if !hold.Active && (wasActive == true || !isKnown) { // the last message may still say that a deployment waits
		messageKey, err = state.FindLastNoticeKey(ctx, key+" ")
		if err != nil {
			return err
		}
		due = hold.Since
		if due.IsZero() && wasActive == true { // the hold ended without a promotion
			due = s.Now()
		}
	}
	if messageKey != "" && !due.IsZero() {
		err = s.postOrUpdateNotice(ctx, state, app.Target, messageKey, statedb.ScheduleSlot{Key: key, Due: due}, hold.View, audit.DeploymentWaiting)
	}
	if err == nil {
		s.noticeStates.Store(key, hold.Active)
	}
	return err
}

// postOrUpdateNotice posts a message in the channel of a database, or updates the message with the same key.
func (s *Scheduler) postOrUpdateNotice(
	ctx context.Context, state StateDB, target ops.Target, key string, slot statedb.ScheduleSlot, view answer.View, event string,
) error {
	notice := statedb.Message{Key: key, Kind: statedb.NoticeMessage}
	return s.postOrUpdateMessage(ctx, state, target, notice, slot, bot.MessageBody{View: view}, event)
}

// postOrUpdateMessage adds the recipient and the body to m.
func (s *Scheduler) postOrUpdateMessage(
	ctx context.Context, state StateDB, target ops.Target, m statedb.Message, slot statedb.ScheduleSlot,
	body bot.MessageBody, event string,
) error {
	if _, _, err := state.RegisterSchedule(ctx, slot.Key, event); err != nil {
		return err
	}

	bot.AddCallTokens(body.View.Buttons)
	m.Recipient, m.Body = s.ChannelOf(target.Database), body.Encode()
	return state.AddMessageUnlessSlotHandled(ctx, slot, m, audit.Entry{Event: event, Database: target.Database, IdempotencyKey: m.Key})
}
