package commandtest

import (
	"context"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/endpoint"
	"github.com/dbbot/dbbot/ops/status/redis"
)

type FakeEndpoints map[string][]endpoint.CheckResult

// CheckAll gets the name of a database instead of addresses.
func (f FakeEndpoints) CheckAll(_ context.Context, addresses []string) []endpoint.CheckResult {
	return f[strings.Join(addresses, "")]
}

type FakeRedisReport redis.Report

func (f FakeRedisReport) ReadReport(context.Context) redis.Report {
	f.WithAdvice = f.Findings
	return redis.Report(f)
}

// HealthyRedis is a Redis without any problem.
var HealthyRedis = FakeRedisReport{
	ReadAt: Noon, Took: time.Millisecond, NodeCount: 1,
	Findings: []ops.Finding{{Topic: redis.ServerTopic, Severity: ops.OK, Summary: "Redis 7.0.15, primary, up 2 days"}},
}

// HealthyEndpoint is an endpoint without any problem.
func HealthyEndpoint() endpoint.CheckResult {
	return endpoint.CheckResult{
		Address: "https://shop.example.com/api/health", Host: "shop.example.com", CheckedAt: Noon,
		Took: 43 * time.Millisecond, StatusCode: 200,
		Health: ops.Finding{Severity: ops.OK, Summary: "200 in 43 ms"},
		Encryption: ops.Finding{
			Topic: ops.Topic{ID: "https", Title: "HTTPS"}, Severity: ops.OK,
			Summary: "certificate ends in 64 days, on 2026-05-14; for shop.example.com; by Let's Encrypt",
		},
		Components: []endpoint.Component{
			{Name: "database", Severity: ops.OK, StatusWord: "up", Took: 3 * time.Millisecond},
			{Name: "queue", Severity: ops.OK, StatusWord: "ok"},
		},
	}
}

type FakePinger struct{ Err error }

func (f FakePinger) Ping(context.Context) error { return f.Err }
