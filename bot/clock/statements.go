package clock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/status/trend"
)

const (
	// statementReadingInterval is as long as the period after a change, so that both have similar numbers of calls.
	statementReadingInterval = incidents.FollowUpDuration
	// readingIntervalAfterChange is short, because the next change may follow soon. It is also how long after a change its first reading may be
	// taken. A later one would miss what the change made slower.
	readingIntervalAfterChange = 5 * time.Minute
)

// comparisons has a record for each change whose effect on the statements dbbot has read.
var comparisons = task.Kind[comparison]{Name: "comparison", Version: 1, TTL: 24 * time.Hour}

type comparison struct{ At time.Time }

// compareOnce does not keep a database awake that suspends when idle. It repeats a comparison only if the end of the
// program has interrupted it.
func compareOnce(
	ctx context.Context, state StateDB, change incidents.DatabaseChange, compare func([]trend.StatementReading),
) error {
	key := change.Target.Database + " " + change.EndedAt.UTC().Format(time.RFC3339Nano)
	record, err := comparisons.Read(ctx, state, key)
	if err != nil || record.IsStored {
		return err
	}
	history, err := state.ListStatementReadings(ctx, change.Target.Database)
	if err != nil {
		return err
	}

	compare(history)
	if isStopping(ctx) {
		return ctx.Err()
	}
	return comparisons.Write(context.WithoutCancel(ctx), state, key, comparison{At: record.ReadAt})
}

// storeStatementReadings stores what the statements of each database have cost: every half hour, after each change, and more often until the
// change is compared. A database that suspends when idle is read only after a change.
func (s *Scheduler) storeStatementReadings(ctx context.Context, state StateDB, changes []incidents.DatabaseChange, now time.Time) error {
	last, err := state.FindLastStatementReadings(ctx)
	if err != nil {
		return err
	}
	due := slices.DeleteFunc(slices.Clone(s.Databases), func(d Database) bool {
		interval := statementReadingInterval
		for _, change := range changes {
			age := now.Sub(change.EndedAt)
			switch {
			case change.Target.Database != d.Name || age >= incidents.FollowUpDuration:
			case age < readingIntervalAfterChange && change.EndedAt.After(last[d.Name]):
				return false
			default:
				interval = readingIntervalAfterChange
			}
		}
		return d.OnlyOnRequest || now.Sub(last[d.Name]) < interval
	})
	return tryEachConcurrently(s.Log, due, func(d Database) error {
		reading, err := s.Incidents.ReadStatementCosts(ctx, d.Name)
		if err != nil { // without the extension, or while the database does not answer, there is nothing to compare
			s.Log.Debug("the costs of statements could not be read", "database", d.Name, "error", err)
			return nil
		}
		return state.AddStatementReading(ctx, d.Name, reading)
	})
}

// findSlowerStatements compares only once. changes has all recent changes: the period ends when the next one begins.
func (s *Scheduler) findSlowerStatements(
	ctx context.Context, state StateDB, change incidents.DatabaseChange, changes []incidents.DatabaseChange, now time.Time,
) (view answer.View, found bool, err error) {
	for _, next := range changes {
		isFirst := change.NextChangeAt.IsZero() || next.StartedAt.Before(change.NextChangeAt)
		if next.Target == change.Target && next.StartedAt.After(change.EndedAt) && isFirst {
			change.NextChangeAt = next.StartedAt
		}
	}

	err = compareOnce(ctx, state, change, func(history []trend.StatementReading) {
		if len(history) > 0 {
			view, found = s.Incidents.FindSlowerStatements(ctx, change, history, now)
		}
	})
	if err != nil {
		return answer.View{}, false, err
	}
	return view, found, nil
}

// addSlowerStatements adds what has become slower since a change to the result of its last check, or why that is unknown.
func (s *Scheduler) addSlowerStatements(
	ctx context.Context, state StateDB, change incidents.DatabaseChange, changes []incidents.DatabaseChange, now time.Time, result *incidents.FollowUp,
) (hasAdded bool, err error) {
	view, found, err := s.findSlowerStatements(ctx, state, change, changes, now)
	if !found && len(view.Lead) == 0 {
		return false, err
	}

	card := &result.CardSection
	if card.Title == "" {
		card.Title = incidents.FollowUpTitle
	}
	if !found {
		lines := answer.NonEmptyTexts(slices.Concat([]answer.Text{card.Summary}, card.Lines, []answer.Text{view.Lead})...)
		card.Summary, card.Lines = lines[0], lines[1:]
		return true, nil
	}

	if card.Severity <= ops.OK {
		card.Severity, card.Summary = ops.Warning, view.Lead
	} else {
		card.Lines = append(card.Lines, view.Lead)
	}
	if result.ThreadView == nil {
		result.ThreadView = answer.NewShort(ops.Warning, answer.ShortName(change.Target.Database)+" is slower since this change")
	}
	result.ThreadView.AddParagraph(ops.NoSeverity, view.Lead)
	result.ThreadView.Parts = append(result.ThreadView.Parts, view.Parts...)
	result.ThreadView.Buttons = append(result.ThreadView.Buttons, view.Buttons...)
	return true, nil
}

// reportSlowerStatementsSinceReleases posts a notice half an hour after each release. If a request has changed the database for the release, or has
// released it, the request's card has the same report.
func (s *Scheduler) reportSlowerStatementsSinceReleases(ctx context.Context, state StateDB, changes []incidents.DatabaseChange, now time.Time) error {
	due := ops.Filter(changes, func(release incidents.DatabaseChange) bool {
		hasCard := slices.ContainsFunc(changes, func(other incidents.DatabaseChange) bool { return other.App == "" && other.Overlaps(release) })
		return release.App != "" && !hasCard && now.Sub(release.EndedAt) >= incidents.FollowUpDuration
	})
	return tryEachConcurrently(s.Log, due, func(release incidents.DatabaseChange) error {
		view, found, err := s.findSlowerStatements(ctx, state, release, changes, now)
		if !found {
			return err
		}
		view.Title = answer.ShortName(release.Target.Database) + " is slower since a release of " + answer.ShortName(release.App)
		view.Severity, view.TitleIsSentence = ops.Warning, true
		key := "slower " + release.App + " " + release.EndedAt.UTC().Format(time.RFC3339)
		return s.postOrUpdateNotice(ctx, state, release.Target, key, view, audit.SlowerStatements)
	})
}

// checkBuiltIndexAndUpdateCard says once, an hour after an index was built, whether it helps.
func (s *Scheduler) checkBuiltIndexAndUpdateCard(ctx context.Context, state StateDB, r approval.Request, now time.Time) error {
	if now.Sub(r.EndedAt) < incidents.IndexCheckDelay {
		return nil
	}
	card, err := state.FindCard(ctx, r.ID)
	if errors.Is(err, approval.ErrNotFound) || bot.ParseCardSupplement(card.Body).CheckCount > 0 {
		return nil
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, followUpTimeout)
	defer cancel()

	var effect answer.Text
	err = compareOnce(ctx, state, incidents.RequestedChange(r), func(history []trend.StatementReading) {
		effect = s.Incidents.DescribeIndexEffect(ctx, r, history, now)
	})
	if err != nil || effect == nil {
		return err
	}

	section := answer.Section{ID: "follow_up", Title: incidents.FollowUpTitle, Summary: effect}
	supplement := bot.CardSupplement{Section: section, CheckCount: 1}
	return state.SupplementCard(ctx, card, supplement.Encode(), replyAfterChange(r, answer.View{Lead: effect}))
}

// replyAfterChange returns the message in the thread of a request's card. Later checks of the same request replace its text.
func replyAfterChange(r approval.Request, view answer.View) storage.Message {
	bot.AddCallTokens(view.Buttons)
	return storage.Message{
		Key: "since " + r.ID.String(), RequestID: r.ID, Kind: storage.ReplyMessage, Recipient: r.Conversation.Channel,
		Body: bot.MessageBody{View: view}.Encode(),
	}
}
