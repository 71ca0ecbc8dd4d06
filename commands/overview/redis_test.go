package overview_test

import (
	"context"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/redis"
)

// pingedStatus has databases that also answer a ping.
type pingedStatus struct{ FakeStatus }

func (pingedStatus) Ping(context.Context, string) (postgres.PingResult, error) {
	return postgres.PingResult{}, nil
}

func TestCommandsAgreeOnSeverityOfFailingRedis(t *testing.T) {
	down := &ops.Error{Message: "Redis does not answer."}
	critical := func(topic ops.Topic) FakeRedisReport {
		return FakeRedisReport{Findings: []ops.Finding{{Topic: topic, Severity: ops.Critical, Summary: "it is bad"}}}
	}
	all, reports := []string{"status", "status orders", "redis", "ping"}, []string{"status", "redis"}

	for name, tt := range map[string]struct {
		ownRedis databases.Pinger
		report   FakeRedisReport
		lines    []string
		want     ops.Severity
	}{
		"dbbot's own is down":       {FakePinger{Err: down}, FakeRedisReport{Down: down}, all, ops.Warning},
		"the application's is down": {nil, FakeRedisReport{Down: down}, all, ops.Critical},
		"dbbot's own is full":       {FakePinger{}, critical(redis.MemoryTopic), reports, ops.Warning},
		"the application's is full": {nil, critical(redis.MemoryTopic), reports, ops.Critical},
		"dbbot's own is open":       {FakePinger{}, critical(redis.ExposureTopic), reports, ops.Critical},
	} {
		tools := Tools{
			Targets: []ops.Target{Orders}, Reader: pingedStatus{FakeStatus{"orders": HealthyStatus(Orders)}},
			RedisPinger: tt.ownRedis, RedisReader: tt.report,
		}
		for _, line := range tt.lines {
			if view := Ask(t, tools, Ana, line); view.Severity != tt.want || view.FirstAnswer().Verdict() != tt.want {
				t.Errorf("%s: %s = %s\nwant %s", name, line, view.FormatShortAndDetails(), tt.want)
			}
		}
		if got := tools.Wire().Servers.RedisChecklistFindings(t.Context()); len(got) != 1 || got[0].Severity != tt.want {
			t.Errorf("%s: checklist = %+v, want one finding that is %s", name, got, tt.want)
		}
	}
}
