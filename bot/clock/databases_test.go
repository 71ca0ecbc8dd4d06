package clock

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/status/endpoint"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// A database that is down, or whose check panics, still gets a status. The others are not affected.
func TestEveryDatabaseIsSampledEvenIfOthersAreDownOrPanic(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	n.Databases = nil
	const databaseCount = 48
	for i := range databaseCount {
		target := ops.Target{Database: fmt.Sprint("db", i)}
		d := n.newWatchedDatabase(target)
		d.ReadStatus = func(context.Context) postgres.Status {
			s := postgres.Status{ReportHeader: postgres.ReportHeader{Target: target}}
			s.Server.Value.Uptime = ops.Duration(time.Hour)
			s.Connections.Value.Used = i
			s.Locks.Fault = &ops.Error{Message: "locked"}
			switch i {
			case 1:
				s.Down = &ops.Error{Message: "away"}
			case 2:
				panic("reading panics")
			}
			return s
		}
		d.ObserveApp = func(context.Context) (s problem.Problem, ok bool) {
			if i == 3 {
				panic("observing panics")
			}
			return s, false
		}
		n.Databases = append(n.Databases, d)
	}
	if err := n.Tick(t.Context()); err != nil {
		t.Fatal(err)
	}
	if len(n.samples) != databaseCount {
		t.Fatalf("samples = %d, want %d", len(n.samples), databaseCount)
	}
	for i, l := range n.samples {
		up := i != 1 && i != 2
		if l.Database != fmt.Sprint("db", i) || (l.UptimeSeconds != nil) != up || (l.Connections != nil) != up || l.Blocked != nil {
			t.Errorf("sample %d = %+v, want figures = %t, and none about locks", i, l, up)
		} else if up && (*l.Connections != int64(i) || *l.UptimeSeconds != 3600) {
			t.Errorf("sample %d has %d connections and %d s of uptime, want %d and 3600", i, *l.Connections, *l.UptimeSeconds, i)
		}
	}
}

// A database that hangs delays neither the others nor the backups.
func TestBackupCheckDoesNotWaitForHangingStatusRead(t *testing.T) {
	n := newSchedulerFixture(t)
	n.advanceAndTick(t, 0)
	var mu sync.Mutex
	var order []string
	record := func(what string) { mu.Lock(); defer mu.Unlock(); order = append(order, what) }
	storeRead := make(chan struct{})
	n.Databases = n.Databases[:1]
	n.Databases[0].ReadStatus = func(ctx context.Context) postgres.Status {
		select {
		case <-storeRead:
		case <-ctx.Done():
		}
		record("read")
		return postgres.Status{}
	}
	store := n.Backups[0].ReadStore
	n.Backups[0].ReadStore = func(ctx context.Context) (service.StoreContents, error) {
		defer close(storeRead)
		record("backups")
		return store(ctx)
	}
	n.advanceAndTick(t, minute)
	if !slices.Equal(order, []string{"backups", "read"}) {
		t.Errorf("order = %q, want backups, then read", order)
	}
}

// Even if two hundred databases and all their applications hang, the check ends in time, and its results are stored.
func TestTickStoresAlarmsForTwoHundredHangingDatabases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
		n.Databases, n.ChannelOf = nil, func(string) string { return "C0OPS" }
		for i := range 200 {
			target := ops.Target{Database: fmt.Sprint("db", i)}
			d := n.newWatchedDatabase(target)
			d.ReadStatus = func(context.Context) postgres.Status {
				time.Sleep(2 * ask.DefaultAnswerTimeout) // for its turn, and for the login
				return postgres.Status{ReportHeader: postgres.ReportHeader{Target: target, Down: &ops.Error{Message: "silent"}}}
			}
			d.ObserveApp = func(context.Context) (problem.Problem, bool) {
				time.Sleep(endpoint.CheckTimeout)
				return problem.Problem{
					Database: target.Database, Kind: problem.EndpointFailing, Summary: "no answer",
				}, true
			}
			n.Databases = append(n.Databases, d)
		}
		n.advanceAndTick(t, 0)
		n.advanceAndTick(t, minute)
		if len(n.alarms.Open) != 1 || len(n.alarms.Open[0].Alarms) != 200 {
			t.Errorf("open incidents = %d, want 1 with 200 alarms", len(n.alarms.Open))
		}
	})
}

func TestLiveReleaseWithPendingMigrationsRaisesAlarm(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	n.Databases[0].ReadStatus = func(context.Context) postgres.Status {
		return postgres.Status{
			ReportHeader:     postgres.ReportHeader{Target: orders, Thresholds: postgres.DefaultThresholds()},
			MigrationHistory: postgres.Reading[any]{Value: planner.History{Tool: planner.GolangMigrate}},
			LatentRisks:      commandtest.HealthyStatus(orders).LatentRisks,
		}
	}
	findings, fault := []ops.Finding{{Topic: ops.Topic{Title: "Release of web"}, Summary: "1f0c3ab is live, but 0002_step has not run"}}, error(nil)
	n.MergedMigrations = MergedMigrations{Databases: []ops.Target{orders}}
	n.merges = mergeFuncs{
		Read: func(context.Context, ops.Target, migrations.MergeSummary) (m migrations.MergedMigrations, err error) {
			return m, ops.ErrUnavailable
		},
		FindUnmigratedReleases: func(context.Context, ops.Target) ([]ops.Finding, error) { return findings, fault },
	}
	if messages := n.advanceAndTick(t, 0); !strings.Contains(messages, "Release of web: 1f0c3ab is live, but 0002_step has not run.") {
		t.Errorf("messages = %q, want that a release is live without its migrations", messages)
	}
	findings, fault = nil, ops.ErrUnavailable
	if messages := n.advanceAndTick(t, minute); strings.Contains(messages, "is resolved") {
		t.Errorf("messages while the releases are unreadable = %s, want no OK", messages)
	}
	fault = nil
	if messages := n.advanceAndTick(t, minute); !strings.Contains(messages, "is resolved") {
		t.Errorf("messages = %q, want the end of the alarm", messages)
	}
}

// With notices turned off, merges are announced only if a build waits for the migrations.
func TestMergedMigrationWithNoticesOffIsAnnouncedOnlyIfReleaseWaits(t *testing.T) {
	for name, waits := range map[string]bool{"nothing waits": false, "a release waits": true} {
		t.Run(name, func(t *testing.T) {
			n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
			n.Apps = []command.App{{Name: "web", Target: orders, Deployments: &rolledBackApp{}, ReleaseAfterMigrations: waits}}
			n.MergedMigrations = MergedMigrations{Databases: []ops.Target{orders}, WithoutNotices: []ops.Target{orders}}
			n.merges = mergeFuncs{
				Read: func(context.Context, ops.Target, migrations.MergeSummary) (migrations.MergedMigrations, error) {
					return migrations.MergedMigrations{Target: orders, Due: make([]planner.Migration, 1), Fingerprint: "one", WaitReason: "the release"}, nil
				},
				ReleaseApp: func(context.Context, command.App, func(vercel.Deployment) error) (r releases.ReleaseOutcome, err error) {
					return r, nil
				},
				FindUnmigratedReleases: func(context.Context, ops.Target) ([]ops.Finding, error) { return nil, nil },
			}
			if messages := n.advanceAndTick(t, 0); strings.Contains(messages, "waits for the release") != waits {
				t.Errorf("messages = %q, want a notice = %t", messages, waits)
			}
		})
	}
}

// If a token expires, dbbot must not silently stop announcing merges. Whoever replaces the token restarts dbbot.
func TestUnreadableRepositoryIsReportedOnceAndResolvedAfterRestart(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	var unread error = &ops.Error{Message: "acme/shop does not accept dbbot's token."}
	n.MergedMigrations = MergedMigrations{Databases: []ops.Target{orders}}
	n.merges = mergeFuncs{
		Read: func(context.Context, ops.Target, migrations.MergeSummary) (migrations.MergedMigrations, error) {
			return migrations.MergedMigrations{}, unread
		},
		FindUnmigratedReleases: func(context.Context, ops.Target) ([]ops.Finding, error) { return nil, nil },
	}
	tickForRepositoryMessages := func(later time.Duration) (all string) {
		for line := range strings.Lines(n.advanceAndTickDespiteErrors(t, later)) {
			if strings.HasPrefix(line, "C0ORDERS") {
				all += line
			}
		}
		return all
	}
	if messages := tickForRepositoryMessages(0) + tickForRepositoryMessages(9*minute); messages != "" {
		t.Errorf("messages in the first nine minutes = %s, want none", messages)
	}
	if messages := tickForRepositoryMessages(minute) + tickForRepositoryMessages(minute); strings.Count(messages, "not accept dbbot's token") != 1 {
		t.Errorf("messages = %q, want one about the token", messages)
	}
	options := n.Options
	options.Registry, unread = prometheus.NewRegistry(), nil
	n.Scheduler = New(options)
	if messages := tickForRepositoryMessages(minute) + tickForRepositoryMessages(minute); strings.Count(messages, "update: Announcing merges for orders works again") != 1 {
		t.Errorf("messages = %q, want one update that the repository is read again", messages)
	}
}
