package commands_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/limits"
	"github.com/dbbot/dbbot/commands/weekly"
	"github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/platform/quota"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/status/trend"
)

var monday = time.Date(2026, 12, 21, 9, 0, 0, 0, time.UTC)

func daysAgo(days int) time.Time { return monday.AddDate(0, 0, -days).Add(-time.Hour) }

// weekFixture is a good week of a database that grows by 10 MB a day. It is also its provider and its samples.
type weekFixture struct {
	restorepoint.Service
	weekly.Week
	storageLimit int64
	cron         postgres.CronReport
	slower       answer.Text
	waiting      []approval.Request
	version      string // of the database; its folder ends with version 4
}

func (wf *weekFixture) ReadQuotas(context.Context) ([]quota.Quota, error) {
	return []quota.Quota{{Provider: "Neon", Resource: quota.Storage, Used: 300 << 20, Limit: wf.storageLimit}}, nil
}

type growingSizes struct{}

func (growingSizes) ReadHistory(context.Context, string, time.Duration) (history trend.History, _ error) {
	for day := range 8 {
		history.Points = append(history.Points, trend.Point{At: daysAgo(7 - day), Gauges: trend.Gauges{Size: new(int64(230+10*day) << 20)}})
	}
	return history, nil
}

func newWeekFixture() *weekFixture {
	wf := &weekFixture{storageLimit: 3000 << 20, version: "4", Week: weekly.Week{
		EndsAt:    monday,
		Succeeded: []approval.Request{{Command: "migrate up", EndedAt: daysAgo(3), Plan: []byte(`{"steps":[{},{},{}]}`)}},
	}}
	wf.Target = ops.Target{Database: "orders", Environment: "production"}
	wf.ReadAt = monday
	wf.Alarms.History.Ended = []alarm.PastAlarm{{Database: "orders", BeganAt: daysAgo(2), EndedAt: daysAgo(2).Add(4 * time.Minute)}}
	for day := range 7 {
		b := backup.Backup{LastVerification: &backup.Verification{Method: backup.VerifyByRestoring}}
		b.Started, b.Finished, b.Archive.Size = daysAgo(day), daysAgo(day), 40<<20
		b.Contents.Tables = []backup.Table{{Schema: "public", Name: "events", Bytes: int64(200-10*day) << 20}}
		wf.Backups = append(wf.Backups, b)
	}
	for day := range 14 {
		costs := map[int64]trend.StatementCost{1: {Calls: int64(100 * day)}}
		wf.StatementReadings = append(wf.StatementReadings, trend.StatementReading{At: daysAgo(13 - day), Statements: costs})
	}
	return wf
}

func (wf *weekFixture) buildView(t *testing.T) answer.View {
	files := map[string]string{"3_a.up.sql": "SELECT 3;", "4_b.up.sql": "SELECT 4;"}
	m := wiredtest.NewMigrationFixture(t, planner.GolangMigrate, files)
	for i := range wf.Failed {
		wf.Failed[i].Plan = m.Plan(t, "migrate up orders").Plan
	}
	m.History.Rows[0].Version = wf.version
	database := m.Tools.Databases["orders"]
	database.Backups = commandtest.OrdersBackupRules()
	m.Tools.Databases["orders"] = database
	m.Tools.SetRecords(commandtest.FakeRecords{Alarms: wf.Alarms, Failures: wf.Failed})

	wired := m.Tools.Subjects()
	tools := weekly.Tools{
		Databases: m.Tools.Databases,
		Problems:  wired.Problems, Migrations: wired.Migrations,
		Requests:     &commandtest.FakeRequestStore{Requests: wf.waiting},
		Trends:       growingSizes{},
		ReadCronJobs: func(context.Context, string) (postgres.CronReport, *ops.Error) { return wf.cron, nil },
		FindSlowerStatements: func(context.Context, incidents.DatabaseChange, []trend.StatementReading, time.Time) (answer.View, bool) {
			return answer.View{Lead: wf.slower}, wf.slower != nil
		},
	}
	tools.Limits = limits.Tools{
		Databases: map[string]command.Database{"orders": {Provider: wf}}, Trends: growingSizes{},
		Backups: wired.Backups,
	}
	return tools.BuildView(t.Context(), wf.Week)
}

func (wf *weekFixture) fail(command string, days int) {
	wf.Failed = append(wf.Failed, approval.Request{
		ID: 9, Command: command, Target: wf.Target,
		State: approval.Failed, StateReason: "The disk is full.", EndedAt: daysAgo(days).Add(time.Minute),
	})
}

func (wf *weekFixture) installCron(report postgres.CronReport) {
	wf.Backups[0].Contents.Extensions, wf.cron = []backup.Extension{{Name: "pg_cron"}}, report
}

var weekCases = map[string]struct {
	change func(*weekFixture)
	want   []string // in this order
}{
	"good week": {func(*weekFixture) {}, []string{
		"nothing to do", "Backups 7 of 7 verified", "Migrations 3 applied, none failed", "Alarms 1, for 4 min",
		"Size 300 MB, up 70 MB", "Limits storage 10%", "Slower than before none", "December 14 to December 21",
	}},
	"storage runs out": {func(wf *weekFixture) { wf.storageLimit = 512 << 20 }, []string{
		"1 thing to do", "Neon's storage limit is reached on", "events", "grew by 60 MB", "Backups",
	}},
	"rows are left out since yesterday": {
		change: func(wf *weekFixture) {
			wf.storageLimit = 512 << 20
			wf.Backups[0].WithoutRows = backup.OmittedTables{{Name: "public.events"}}
		},
		want: []string{"1 thing to do", "events", "grew by 60 MB", "7 of 7 verified, without the rows of events"},
	},
	"repaired failures": {func(wf *weekFixture) { wf.fail("backup now", 2); wf.fail("migrate up", 4) }, []string{
		"nothing to do", "7 of 7 verified, 1 failed", "3 applied, 1 failed",
	}},
	"remaining failures": {func(wf *weekFixture) { wf.fail("backup now", 0); wf.fail("migrate up", 1); wf.version = "3" }, []string{
		"2 things to do", "The last backup", "The disk is full.", "The last migration",
	}},
	"worst task first": {func(wf *weekFixture) {
		wf.fail("migrate up", 1)
		wf.version = "3"
		blocked := problem.Problem{Database: "orders", Kind: problem.SessionsBlocked, Summary: "3 sessions wait"}
		wf.Alarms.Open = []alarm.Incident{{Alarms: []alarm.Alarm{{Problem: blocked, FirstSeenAt: daysAgo(0)}}}}
	}, []string{"2 things to do", "3 sessions wait", "The last migration", "Alarms 2"}},
	"waiting request": {func(wf *weekFixture) { wf.waiting = []approval.Request{commandtest.PendingRequest()} }, []string{
		"1 thing to do", "1 request waits for approval: #42.",
	}},
	"migration without a request": {func(wf *weekFixture) { wf.version = "3" }, []string{"1 thing to do", "1 migration pending"}},
	"changed schema": {func(wf *weekFixture) {
		changed := problem.Problem{Database: "orders", Kind: problem.SchemaChanged, Summary: "Dropped: table notes"}
		wf.Alarms.Open = []alarm.Incident{{Alarms: []alarm.Alarm{{Problem: changed, FirstSeenAt: daysAgo(0)}}}}
	}, []string{"1 thing to do", "was changed outside migrations.", "Dropped: table notes", "Backups"}},
	"new installation": {func(wf *weekFixture) {
		wf.Backups, wf.StatementReadings, wf.Alarms.History = nil, wf.StatementReadings[11:], alarm.History{Since: daysAgo(2)}
	}, []string{"no verified backup", "Backups none", "Alarms none (since December 19)", "Slower than before not compared"}},
	"no backup and no limit": {func(wf *weekFixture) { wf.EndsAt = monday.AddDate(0, 0, 7) }, []string{
		"1 thing to do", "No backup was taken last week", "Backups none",
	}},
	"monthly backups": {func(wf *weekFixture) {
		wf.EndsAt = monday.AddDate(0, 0, 7)
		wf.ReadAt = wf.EndsAt
		wf.Rules.MaxAge = 35 * 24 * time.Hour
	}, []string{"nothing to do", "Backups none"}},
	"full store and offline key": {func(wf *weekFixture) {
		wf.Backups[0].LastVerification.Method = backup.VerifyByChecksum
		wf.SpaceWarning = "The disk has 2 MB left."
	}, []string{"1 thing to do", "The disk has 2 MB left.", "Backups 6 of 7 verified"}},
	"restarted server": {func(wf *weekFixture) { wf.StatementReadings[13].ServerStartedAt = daysAgo(1) }, []string{"not compared"}},
	"slower statement": {func(wf *weekFixture) { wf.slower = answer.PlainText("1 statement is slower") }, []string{
		"1 thing to do", "1 statement is slower", "Backups",
	}},
	"failing job": {func(wf *weekFixture) {
		wf.installCron(postgres.CronReport{VisibleJobs: 3, Failed: []postgres.FailedCronJob{
			{Name: "tidy", RunCount: 7, FailureCount: 2, StillFails: true}, {Name: "sum", RunCount: 7, FailureCount: 1},
		}})
	}, []string{"1 thing to do", "tidy", "failed in 2 of 7 runs", "Failed pg_cron jobs 2 of 3"}},
	"hidden jobs": {
		func(wf *weekFixture) { wf.installCron(postgres.CronReport{}) }, []string{"Failed pg_cron jobs not checked"},
	},
}

func TestWeeklyMessageBeginsWithTasksAndEndsWithFigures(t *testing.T) {
	for name, test := range weekCases {
		wf := newWeekFixture()
		test.change(wf)
		text := wf.buildView(t).FormatText()

		rest := text
		for _, want := range test.want {
			var found bool
			if _, rest, found = strings.Cut(rest, want); !found {
				t.Errorf("%s: got\n%s\nwant %q after the earlier parts", name, text, want)
				break
			}
		}
	}
}
