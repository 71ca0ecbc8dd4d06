package migrations_test

import (
	"context"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/migrations/recovery"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

func TestResultMentionsWaitsAboveASecond(t *testing.T) {
	importer := &apply.Blocker{}
	importer.LockHolder = ops.LockHolder{PID: new(int32(42)), Application: new("import")}
	long := apply.Wait{Duration: 38 * time.Second, Blocker: importer}
	short := apply.Wait{Duration: 900 * time.Millisecond}

	for _, test := range []struct {
		report apply.Report
		want   string
	}{
		{apply.Report{Wait: short, Blocked: new(900 * time.Millisecond)}, ""},
		{apply.Report{Wait: long, Failure: &apply.Failure{IsEndedWait: true}}, ""},
		{apply.Report{Wait: long}, "dbbot waited 38 s for session 42 (import)."},
		{
			apply.Report{Wait: long, Blocked: new(time.Duration(0)), MayHaveBlockedLonger: true},
			"dbbot waited 38 s for session 42 (import).",
		},
		{apply.Report{Wait: short, Blocked: new(5 * time.Second)}, "The run blocked the application for 5 s."},
		{
			apply.Report{Wait: long, Blocked: new(time.Duration(0))},
			"dbbot waited 38 s for session 42 (import). It blocked the application for less than a second.",
		},
		{
			apply.Report{Wait: apply.Wait{Duration: 3 * time.Second}, Blocked: new(2 * time.Second)},
			"dbbot waited 3 s for other sessions. The run blocked the application for 2 s.",
		},
	} {
		view := answer.View{Short: answer.NewShort(ops.OK, "Done")}
		migrations.AddWaits(&view, test.report)

		got := ""
		if len(view.Parts) > 0 && len(view.Short.Parts) > 0 {
			got = view.Parts[0].Section.Summary.String()
		}
		if got != test.want {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
}

type minuteWaiter struct{}

func (minuteWaiter) AwaitTables(context.Context, runner.Run) (apply.Report, error) {
	return apply.Report{Wait: apply.Wait{Duration: time.Minute}}, nil
}

func TestWaitBeforeTheBackupCountsForTheRun(t *testing.T) {
	for plan, want := range map[recovery.Plan]time.Duration{
		{Backup: policy.BeforeMigration}: time.Minute,
		{}:                               0,
	} {
		var run runner.Run
		_, err := migrations.AwaitTablesFirst(t.Context(), plan, minuteWaiter{}, &run)
		if err != nil || run.EarlierWait.Duration != want {
			t.Errorf("%+v: got %s and %v, want %s", plan, run.EarlierWait.Duration, err, want)
		}
	}
}
