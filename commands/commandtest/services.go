package commandtest

import (
	"context"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/endpoint"
	"github.com/dbbot/dbbot/ops/redis"
)

type FakeEndpoints map[string][]endpoint.CheckResult

// CheckAll gets the name of a database instead of addresses; WithEndpoints configures that.
func (f FakeEndpoints) CheckAll(_ context.Context, addresses []string) []endpoint.CheckResult {
	return f[strings.Join(addresses, "")]
}

// WithEndpoints gives tools the endpoints of each database.
func WithEndpoints(tools Tools, results FakeEndpoints) Tools {
	tools.Endpoints = results
	for database := range results {
		tools.Configure(database, func(d *command.Database) { d.Endpoints = []string{database} })
	}
	return tools
}

type FakeRedisReport redis.Report

func (f FakeRedisReport) ReadReport(context.Context) redis.Report {
	f.WithAdvice = f.Findings
	return redis.Report(f)
}

// healthyRedis is a Redis without any problem.
var healthyRedis = FakeRedisReport{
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

type FakeChat databases.ChatState

func (f FakeChat) State() databases.ChatState { return databases.ChatState(f) }

var ConnectedChat = FakeChat{
	OpenSockets: 2, WantedSockets: 2, Connections: 2, Since: Noon, GrantedScopes: []string{"chat:write", "commands"},
	NeededScopes: []string{"chat:write", "commands"},
}
