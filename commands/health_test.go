package commands

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/endpoint"
	"github.com/dbbot/dbbot/ops/redis"
)

type fakeEndpoints map[string][]endpoint.CheckResult

// CheckAll gets the name of a database instead of addresses; withEndpoints configures that.
func (f fakeEndpoints) CheckAll(_ context.Context, addresses []string) []endpoint.CheckResult {
	return f[strings.Join(addresses, "")]
}

// withEndpoints gives tools the endpoints of each database.
func withEndpoints(tools Tools, results fakeEndpoints) Tools {
	tools.Endpoints = results
	for database := range results {
		tools.configure(database, func(d *command.Database) { d.Endpoints = []string{database} })
	}
	return tools
}

type fakeRedisReport redis.Report

func (f fakeRedisReport) ReadReport(context.Context) redis.Report { return redis.Report(f) }

// healthyRedis is a Redis without any problem.
var healthyRedis = fakeRedisReport{ReadAt: noon, Took: time.Millisecond, NodeCount: 1, Findings: []ops.Finding{{Title: redis.ServerTopic, Severity: ops.OK, Summary: "Redis 7.0.15, primary, up 2 days"}}}

// healthyEndpoint is an endpoint without any problem.
func healthyEndpoint() endpoint.CheckResult {
	return endpoint.CheckResult{
		Address: "https://shop.example.com/api/health", Host: "shop.example.com", CheckedAt: noon, Took: 43 * time.Millisecond, StatusCode: 200,
		Health:     ops.Finding{Severity: ops.OK, Summary: "200 in 43 ms"},
		Encryption: ops.Finding{Title: "HTTPS", Severity: ops.OK, Summary: "certificate ends in 64 days, on 2026-05-14; for shop.example.com; by Let's Encrypt"},
		Components: []endpoint.Component{
			{Name: "database", Severity: ops.OK, StatusWord: "up", Took: 3 * time.Millisecond}, {Name: "queue", Severity: ops.OK, StatusWord: "ok"},
		},
	}
}

func TestHealthShowsHealthyFailingAndMissingEndpoints(t *testing.T) {
	sick := healthyEndpoint()
	sick.Address, sick.StatusCode = "https://reports.example.com/health", 503
	sick.Health = ops.Finding{Severity: ops.Critical, Summary: "503 in 12 ms, redis is down", Why: "The application reports that it is unhealthy.", Fix: "Check the application's log."}
	sick.Components = []endpoint.Component{{Name: "redis", Severity: ops.Critical, StatusWord: "down", Took: 812 * time.Millisecond}, {Name: "mail", Severity: ops.Unknown}, sick.Components[0]}
	old := healthyEndpoint()
	old.Encryption = ops.Finding{Title: "HTTPS", Severity: ops.Warning, Summary: "certificate ends in 19 days, on 2026-03-30", Why: "It should have been renewed by now.", Fix: "Renew it."}
	tools := withEndpoints(Tools{Targets: shopTargets}, fakeEndpoints{"orders": {healthyEndpoint(), old}, "reporting": {sick}})
	expectGolden(t, "health.golden", askAsText(t, All(tools), "health"))
	tools.Endpoints = fakeEndpoints{"orders": {healthyEndpoint()}}
	expectGolden(t, "health_well.golden", askAsText(t, All(tools), "health"))
	tools.Endpoints = fakeEndpoints{}
	if output := askAsText(t, All(tools), "health orders"); !strings.Contains(output, "No health endpoint is configured") {
		t.Errorf("got %s\nwant that no endpoint is configured", output)
	}
}

func TestRedisAnswerShowsFindingsOrOutage(t *testing.T) {
	tools := Tools{Targets: shopTargets}
	if output := askAsText(t, All(tools), "redis"); !strings.Contains(output, "not configured: dbbot uses its own memory") {
		t.Errorf("got %s\nwant that Redis is not configured", output)
	}
	report := redis.Report{ReadAt: noon, Took: 4 * time.Millisecond, NodeCount: 1, Findings: []ops.Finding{
		{Title: redis.ServerTopic, Severity: ops.OK, Summary: "Redis 7.0.15, primary, up 12 days, answers in 0.2 ms"},
		{Title: redis.PasswordTopic, Severity: ops.OK, Summary: "it is required"},
		{Title: redis.MemoryTopic, Severity: ops.OK, Summary: "3 MB of 64 MB used, 5%; fragmentation 1.1"},
	}}
	tools.RedisReader = fakeRedisReport(report)
	expectGolden(t, "redis_well.golden", askAsText(t, All(tools), "redis"))
	report.Findings = append(report.Findings,
		ops.Finding{Title: redis.SlowLogTopic, Severity: ops.Unknown, Summary: "user dbbot cannot read it", Fix: "ACL SETUSER dbbot +slowlog|get"},
		ops.Finding{Title: redis.KeysTopic, Severity: ops.Unknown, Summary: "not offered by this Redis", Fix: "Check the provider's console."},
		ops.Finding{Title: redis.ClientsTopic, Severity: ops.Unknown, Summary: "not offered by this Redis", Fix: "Check the provider's console."},
		ops.Finding{Title: redis.EvictionTopic, Severity: ops.Warning, Summary: "allkeys-lru, 4711 keys evicted since the start", Why: "What was thrown away was not asked about.", Fix: "CONFIG SET maxmemory-policy noeviction"})
	report.SlowCommands = []redis.SlowCommand{{Command: "KEYS", Count: 3, MaxDuration: 120 * time.Millisecond, LastAt: noon}}
	tools.RedisReader = fakeRedisReport(report)
	expectGolden(t, "redis.golden", askAsText(t, All(tools), "redis"))
	report.Down = &ops.Error{Message: "Redis is unreachable: nothing listens at the address in its URL.", Hint: "Start it, or correct host and port."}
	tools.RedisReader = fakeRedisReport(report)
	if output := askAsText(t, All(tools), "redis"); strings.Contains(output, "limits") {
		t.Errorf("got %s\nwant nothing about dbbot's limits for an application's Redis", output)
	}
	tools.RedisPinger = fakeRedis{}
	expectGolden(t, "redis_down.golden", askAsText(t, All(tools), "redis"))
}
