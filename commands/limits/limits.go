// Package limits warns before a provider's limit stops a database: in the status, as an alarm and in the weekly message.
// Start with limits.go.
package limits

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/quota"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/status/trend"
)

type Tools struct {
	Databases map[string]command.Database // by name
	Trends    databases.TrendReader       // nil if nothing stores samples
	Backups   BackupStateReader
}

// BackupStateReader reads the backups of a database, and the rules for them.
type BackupStateReader interface {
	ReadBackupState(ctx context.Context, target ops.Target) backups.BackupState
}

// Report has the limits of one database. It is empty if its provider reports none.
type Report struct {
	Limits []Limit // the worst first
	Fault  *ops.Error
}

// ReadReport asks the provider. It does not connect to the database.
func (t Tools) ReadReport(ctx context.Context, target ops.Target) (report Report) {
	provider, hasQuotas := command.FindProviderFeature[quota.Reader](t.Databases[target.Database].Provider)
	if !hasQuotas {
		return report
	}

	quotas, err := provider.ReadQuotas(ctx)
	report.Fault = answer.ToOpsError(err, "dbbot could not read the provider's limits.")
	report.Limits = ops.MapParallel(quotas, func(q quota.Quota) Limit { return t.forecastLimit(ctx, target, q, time.Now()) })
	answer.SortWorstFirst(report.Limits, Limit.Severity)
	return report
}

func (t Tools) forecastLimit(ctx context.Context, target ops.Target, q quota.Quota, now time.Time) Limit {
	switch {
	case q.Resource.IsSize() && t.Trends != nil:
		history, _ := t.Trends.ReadHistory(ctx, target.Database, trend.Week) // without samples, the present size counts
		return Limit{Forecast: q.ForecastAt(now, history.UsualGrowthPerDay())}
	case q.Resource == quota.Transfer:
		state := t.Backups.ReadBackupState(ctx, target)
		transfer := estimateBackupTransfer(state.Rules, state.Backups, now)
		return Limit{Forecast: q.ForecastAt(now, 0), backups: transfer} // see FindBackupPause
	}
	return Limit{Forecast: q.ForecastAt(now, 0)}
}

// ReplaceStorageUse takes the size that the server has just reported, because the provider's can be an hour old. It
// returns false if there is no limit of storage.
func (r Report) ReplaceStorageUse(used ops.Bytes) bool {
	i := slices.IndexFunc(r.Limits, func(l Limit) bool { return l.Resource == quota.Storage })
	if i < 0 || used <= 0 {
		return false
	}

	r.Limits[i].Used = int64(used)
	return true
}

// Findings returns a finding for each limit. If the provider did not answer, the finding says so, but judges nothing.
func (r Report) Findings() []ops.Finding {
	if r.Fault != nil {
		topic := ops.Topic{ID: "provider_limits", Title: "Provider limits"}
		return []ops.Finding{{Topic: topic, Summary: "not checked: " + ops.ErrorMessageWithHint(r.Fault, "")}}
	}
	return ops.Map(r.Limits, Limit.finding)
}

// alarmEndHorizon is longer than quota.AlarmHorizon, so that a date that moves from day to day causes only one alarm.
const alarmEndHorizon = quota.AlarmHorizon * 3 / 2

// CheckLimits says whether a limit is reached or near. It says nothing if the provider did not answer.
func (r Report) CheckLimits(database string) []problem.Problem {
	if r.Fault != nil {
		return nil
	}

	isNear := func(l Limit) bool { return l.Severity() == ops.Critical && !l.IsReached() }
	return []problem.Problem{
		r.observeFirst(database, problem.LimitReached, Limit.IsReached),
		r.observeFirst(database, problem.LimitNear, isNear),
	}
}

// Observations is CheckLimits for the alarms, which stay open until the limit is clearly far away.
func (r Report) Observations(database string) []problem.Problem {
	isStillNear := func(l Limit) bool { return l.Resource != quota.Disk && l.IsReachedWithin(alarmEndHorizon) }
	return slices.DeleteFunc(r.CheckLimits(database), func(p problem.Problem) bool {
		return p.Kind == problem.LimitNear && !p.IsOpen() && slices.ContainsFunc(r.Limits, isStillNear)
	})
}

func (r Report) observeFirst(database string, condition problem.Kind, isProblem func(Limit) bool) problem.Problem {
	observation := problem.Problem{Database: database, Kind: condition}
	if i := slices.IndexFunc(r.Limits, isProblem); i >= 0 {
		l := r.Limits[i]
		observation.Summary = l.Headline()
		observation.Consequence = l.describeUseAndEffect()
		observation.Fix = l.Advice()
		observation.Topic = resourceTexts[l.Resource].topic.ID
	}
	return observation
}
