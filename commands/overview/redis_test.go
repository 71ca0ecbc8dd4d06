package overview_test

import (
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/databases"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/redis"
)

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
		tools := Tools{Targets: []ops.Target{Orders}, RedisPinger: tt.ownRedis, RedisReader: tt.report}
		tools.Readers = newReaders(HealthyStatus(Orders))

		for _, line := range tt.lines {
			if view := Ask(t, tools, Ana, line); view.Severity != tt.want || view.FirstAnswer().Verdict() != tt.want {
				t.Errorf("%s: %s = %s\nwant %s", name, line, view.FormatShortAndDetails(), tt.want)
			}
		}
		got := tools.Subjects().Servers.RedisChecklistFindings(t.Context())
		if len(got) != 1 || got[0].Severity != tt.want {
			t.Errorf("%s: checklist = %+v, want one finding that is %s", name, got, tt.want)
		}
	}
}
