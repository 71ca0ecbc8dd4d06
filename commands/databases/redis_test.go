package databases_test

import (
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/redis"
)

func TestRedisAnswerShowsFindingsOrOutage(t *testing.T) {
	tools := Tools{Targets: ShopTargets}
	if output := AskAsText(t, AllCommands(tools), "redis"); !strings.Contains(output, "Redis is not configured. dbbot uses its own memory") {
		t.Errorf("got %s\nwant that Redis is not configured", output)
	}
	report := redis.Report{ReadAt: Noon, Took: 4 * time.Millisecond, NodeCount: 1, Findings: []ops.Finding{
		{Topic: redis.ServerTopic, Severity: ops.OK, Summary: "Redis 7.0.15, primary, up 12 days, answers in 0.2 ms"},
		{Topic: redis.PasswordTopic, Severity: ops.OK, Summary: "it is required"},
		{Topic: redis.MemoryTopic, Severity: ops.OK, Summary: "3 MB of 64 MB used, 5%; fragmentation 1.1"},
	}}
	tools.RedisReader = FakeRedisReport(report)
	ExpectGolden(t, "redis_well.golden", AskAsText(t, AllCommands(tools), "redis"))
	report.Findings = append(report.Findings,
		ops.Finding{Topic: redis.SlowLogTopic, Severity: ops.Unknown, Summary: "user dbbot cannot read it", Fix: ops.Code("ACL SETUSER dbbot +slowlog|get")},
		ops.Finding{Topic: redis.KeysTopic, Severity: ops.Unknown, Summary: "not offered by this Redis", Fix: ops.Words("Check the provider's console.")},
		ops.Finding{Topic: redis.ClientsTopic, Severity: ops.Unknown, Summary: "not offered by this Redis", Fix: ops.Words("Check the provider's console.")},
		ops.Finding{Topic: redis.EvictionTopic, Severity: ops.Warning, Summary: "allkeys-lru, 4711 keys evicted since the start", Why: "What was thrown away was not asked about.", Fix: ops.Words("CONFIG SET maxmemory-policy noeviction")})
	report.SlowCommands = []redis.SlowCommand{{Command: "KEYS", Count: 3, MaxDuration: 120 * time.Millisecond, LastAt: Noon}}
	tools.RedisReader = FakeRedisReport(report)
	ExpectGolden(t, "redis.golden", AskAsText(t, AllCommands(tools), "redis"))
	report.Down = &ops.Error{Message: "Redis is unreachable: nothing listens at the address in its URL.", Hint: "Start it, or correct host and port."}
	tools.RedisReader = FakeRedisReport(report)
	if output := AskAsText(t, AllCommands(tools), "redis"); strings.Contains(output, "limits") {
		t.Errorf("got %s\nwant nothing about dbbot's limits for an application's Redis", output)
	}
	tools.RedisPinger = FakePinger{}
	ExpectGolden(t, "redis_down.golden", AskAsText(t, AllCommands(tools), "redis"))
}
