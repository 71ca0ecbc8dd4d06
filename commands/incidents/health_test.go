package incidents_test

import (
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/endpoint"
)

func TestHealthCommandShowsHealthyFailingAndMissingEndpoints(t *testing.T) {
	sick := HealthyEndpoint()
	sick.Address, sick.StatusCode = "https://reports.example.com/health", 503
	sick.Health = ops.Finding{Severity: ops.Critical, Summary: "503 in 12 ms, redis is down", Why: "The application reports that it is unhealthy.", Fix: ops.Words("Check the application's log.")}
	sick.Components = []endpoint.Component{{Name: "redis", Severity: ops.Critical, StatusWord: "down", Took: 812 * time.Millisecond}, {Name: "mail", Severity: ops.Unknown}, sick.Components[0]}
	old := HealthyEndpoint()
	old.Encryption = ops.Finding{Topic: ops.Topic{Title: "HTTPS"}, Severity: ops.Warning, Summary: "certificate ends in 19 days, on 2026-03-30", Why: "It should have been renewed by now.", Fix: ops.Words("Renew it.")}
	tools := WithEndpoints(Tools{Targets: ShopTargets}, FakeEndpoints{"orders": {HealthyEndpoint(), old}, "reporting": {sick}})
	ExpectGolden(t, "health.golden", AskAsText(t, AllCommands(tools), "health"))
	tools.Endpoints = FakeEndpoints{"orders": {HealthyEndpoint()}}
	ExpectGolden(t, "health_well.golden", AskAsText(t, AllCommands(tools), "health"))
	tools.Endpoints = FakeEndpoints{}
	if output := AskAsText(t, AllCommands(tools), "health orders"); !strings.Contains(output, "No health endpoint is configured") {
		t.Errorf("got %s\nwant that no endpoint is configured", output)
	}
}
