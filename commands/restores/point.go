package restores

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// This file has what restore copy and restore live share: which moment the person means, and who can restore it.

func parseUnambiguousPoint(v command.Values) (wantedPoint, ops.Target, error) {
	wanted := wantedPoint{Target: v.Databases()[0], TypedPoint: v.Word(command.RewindPointArg.Name)}
	if at, ok := parse.ParseRecentClockTime(wanted.TypedPoint, time.Now()); ok {
		look := command.RewindLookInfo.Call(at.Format(command.PointTimeFormat), wanted.Target.Database)
		return wanted, wanted.Target, &ops.Error{
			Message: "Which day do you mean by “" + answer.ShortName(wanted.TypedPoint) + "”? " +
				"The last one was " + at.Format(command.PointTimeFormat) + " (UTC).",
			Hint: "For example /db " + command.FormatCall(look), Suggestions: command.CallSuggestions(look),
		}
	}
	return wanted, wanted.Target, nil
}

var errFutureTime = &ops.Error{
	Message: "That time is in the future.",
	Hint: "Type when the data still existed: 2h, yesterday, monday 14:00 or 2026-12-20. " +
		"A time without a zone is in your own time zone in Slack, and in UTC elsewhere.",
}

// rewindPlan is what people approve: the database and the moment.
type rewindPlan struct {
	Alias       string             `json:"alias"` // the database's name in the configuration
	Service     string             `json:"service,omitempty"`
	Place       string             `json:"place,omitempty"`
	Point       restorepoint.Point `json:"point,omitzero"`
	Databases   []string           `json:"databases,omitempty"` // all databases that return to the moment
	CanPutBack  bool               `json:"returns,omitempty"`   // for a copy: the provider could also return the live data to this moment
	RestorePlan *RestorePlan       `json:"backup,omitempty"`    // restores a backup of dbbot; nil if the provider has the moment

	IsOnOtherServer bool   `json:"elsewhere,omitempty"` // for a copy of a backup: it is not on the backup's server
	ReplacedCopy    string `json:"replaces,omitempty"`  // for a copy of a backup: the copy that is deleted first

	Migration laterMigration `json:"migration,omitzero"` // for a copy
}

func describeRewindDifference(was, is rewindPlan) string {
	switch {
	case !was.Point.At.Equal(is.Point.At):
		return "The request now means another time than when it was approved."
	case len(was.Databases) != len(is.Databases):
		return "The databases that return have changed since the approval: " + answer.JoinNames(is.Databases) + "."
	}
	return ""
}

// meansDbbotBackup reports whether the person means a backup of dbbot instead of a restore point of the provider.
func (t Tools) meansDbbotBackup(wanted wantedPoint) bool {
	database := t.Databases[wanted.Target.Database]
	word := strings.ToLower(wanted.TypedPoint)
	namesBackup := word == command.Latest || strings.HasPrefix(word, strings.ToLower(wanted.Target.Database)+"-")
	return database.FindBackups() != nil && (namesBackup || database.Provider == nil)
}

// findProviderPoint finds a moment or a named restore point at the database's provider.
func (t Tools) findProviderPoint(ctx context.Context, wanted wantedPoint) (past restorepoint.History, point restorepoint.Point, err error) {
	provider := t.Databases[wanted.Target.Database].Provider
	if provider == nil {
		return past, point, &ops.Error{
			Message: "No provider that can restore earlier data is configured for " + answer.ShortName(wanted.Target.Database) + ".",
			Hint:    "Use a backup instead: /db backup list " + command.QuoteArg(wanted.Target.Database),
		}
	}
	past, err = provider.ReadHistory(ctx)
	if err != nil {
		return past, point, err
	}
	at, isTime, err := t.ParseTimeOrLastRelease(ctx, wanted.Target, wanted.TypedPoint)
	if err != nil {
		return past, point, err
	}
	if point, isNamed := past.FindPoint(wanted.TypedPoint); isNamed {
		return past, point, nil
	}
	hint := "/db backup list " + command.QuoteArg(wanted.Target.Database) + " shows what there is."
	switch {
	case !isTime:
		err = &ops.Error{Hint: hint, Message: fmt.Sprintf("%s has no restore point “%s” of %s.",
			past.Service, ops.Printable(wanted.TypedPoint, answer.MaxEchoedRunes), answer.ShortName(wanted.Target.Database))}
	case at.After(time.Now()):
		err = errFutureTime
	case !past.CanRestoreMoment(at):
		err = ops.NewError(ops.Textf("%s has no data from %v.", past.Service, ops.Time(at)), ops.Words(hint), nil)
	}
	return past, restorepoint.Point{At: at}, err
}

// providerIdentity identifies the provider's project, so that an approval is valid only there.
func providerIdentity(past restorepoint.History) approval.DatabaseIdentity {
	return approval.DatabaseIdentity{System: strings.ToLower(past.Service), Database: past.Scope}
}

const (
	copyAppearTimeout  = 10 * time.Second // until a copy appears that an ended process has requested
	copyAppearInterval = time.Second
)

// waitUntilCopyExists waits until a provider has the copy that an ended process may have requested. The copy's name identifies the request.
func (t Tools) waitUntilCopyExists(ctx context.Context, alias, copyName string) (past restorepoint.History, exists bool, err error) {
	provider := t.Databases[alias].Provider
	if provider == nil {
		return past, false, &ops.Error{Message: answer.ShortName(alias) + " no longer has a provider."}
	}
	for start := time.Now(); ; {
		past, err = provider.ReadHistory(ctx)
		if past.HasCopy(copyName) || time.Since(start) > copyAppearTimeout || !ops.Sleep(ctx, copyAppearInterval) {
			break
		}
	}
	return past, past.HasCopy(copyName), err
}

// describeLossPeriod says for how long the changes are missing in an earlier state.
func describeLossPeriod(since, now time.Time) answer.Text {
	return answer.Text{{Text: "all changes since "}, answer.MomentSpan(since), {Text: ", " + answer.FormatElapsed(now, since) + " ago"}}
}

// wantedPoint is a moment in the past of a database, as a person typed it.
type wantedPoint struct {
	Target     ops.Target
	TypedPoint string
}
