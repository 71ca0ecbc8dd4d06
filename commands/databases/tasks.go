package databases

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/alarm"
)

// TaskReader reads the state of the alarms, which has the results of dbbot's background tasks.
type TaskReader interface {
	ReadAlarmState(ctx context.Context) (alarm.State, error)
}

// buildTaskProbes returns the probe for the background tasks of some databases and of dbbot itself, if
// dbbot records them.
func (t Tools) buildTaskProbes(targets []ops.Target) []probe {
	if t.Tasks == nil {
		return nil
	}

	isShown := func(r alarm.TaskRecord) bool {
		if r.Name == "redis" { // Redis has a probe and a report of its own
			return false
		}
		return r.Database == "" || slices.ContainsFunc(targets, func(target ops.Target) bool { return target.Database == r.Database })
	}
	return []probe{func(ctx context.Context) answer.Section {
		section := answer.Section{ID: "background_tasks", Title: "Background tasks", Summary: answer.PlainText("not known")}
		state, err := t.Tasks.ReadAlarmState(ctx)
		if err != nil || state.CheckFreshness() != nil { // the state database has a probe and an alarm of its own
			return section
		}

		describeTasks(&section, ops.Filter(state.Tasks, isShown))
		return section
	}}
}

func describeTasks(section *answer.Section, tasks []alarm.TaskRecord) {
	var lasting, retried []answer.Text
	for _, r := range tasks {
		switch {
		case r.NeedsPerson:
			reason := answer.StoredText(answer.JoinNonEmpty(" ", r.LastError, r.Fix))
			since := answer.MomentSpan(r.FailingSince)
			lasting = append(lasting, answer.PlainText(r.Consequence), answer.Textf("%v Failing since %v.", reason, since))
		case r.FailureCount > 0:
			retried = append(retried, answer.Textf("%s failed: %v", r.Activity, answer.StoredText(r.LastError)))
		}
	}

	switch {
	case len(lasting) > 0:
		section.Severity, section.Summary, section.Lines = ops.Warning, lasting[0], lasting[1:]
	case len(retried) > 0:
		section.Summary, section.Lines = answer.Textf("dbbot retries %d of %d", len(retried), len(tasks)), retried
	case len(tasks) > 0:
		section.Severity, section.Summary = ops.OK, answer.Textf("%d of %d work", len(tasks), len(tasks))
	default:
		section.Summary = answer.PlainText("none has run yet")
	}
}
