package databases_test

import (
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

func connectionsOf(s postgres.Status) postgres.ConnectionReport {
	c := postgres.ConnectionReport{Status: postgres.Status{ReportHeader: s.ReportHeader, Connections: s.Connections}}
	c.Clients.Value = postgres.Clients{GroupCount: 1, Groups: []postgres.ClientGroup{
		{User: "shop", Application: "web", Client: "10.0.0.7", Database: "orders", Sessions: 18, Active: 2, Idle: 16, LongestIdle: 40 * Seconds},
	}}
	return c
}

func crowdedConnections() postgres.ConnectionReport {
	full := connectionsOf(IncidentStatus(Orders))
	full.Connections.Value.RoleLimits = []postgres.RoleLimit{{User: "shop", Limit: 90, Sessions: 89}, {User: "report", Limit: 5}}
	full.Clients.Value.LongIdleCount = 14
	full.Clients.Value.LongestIdle = []postgres.Session{{PID: 77, User: "shop", Application: "old_worker", State: "idle", StateAge: 3 * Days, SessionStart: &SessionStart, Query: "COMMIT"}}
	full.Clients.Value.GroupCount = 1200
	full.Clients.Value.Groups = append(full.Clients.Value.Groups, postgres.ClientGroup{User: "pgbouncer", Database: "orders", Sessions: 1, Idle: 1})
	return full
}

func connectionTools(t *testing.T, orders postgres.ConnectionReport) Tools {
	tools := Tools{Targets: ThreeTargets}
	tools.ReadConnections = fakeReports{connections: map[string]postgres.ConnectionReport{
		"orders": orders, "reporting": connectionsOf(HealthyStatus(Reporting)), "archive": connectionsOf(DownStatus(Archive)),
	}}.Connections
	return tools
}

func TestConnectionsAnswersMatchGoldenFiles(t *testing.T) {
	tools := connectionTools(t, crowdedConnections())
	ExpectGolden(t, "connections.golden", Ask(t, tools, Lee, "connections").FormatShortAndDetails()+"\n")
	ExpectGolden(t, "connections_orders.golden", Ask(t, tools, Lee, "connections orders").FormatShortAndDetails()+"\n")
	ExpectGolden(t, "connections_well.golden", Ask(t, tools, Lee, "connections reporting").FormatShortAndDetails()+"\n")
}

// The buttons that end idle sessions appear only if connection slots are scarce, and one slot matters.
func TestIdleSessionsGetButtonsOnlyWhenConnectionsAreScarce(t *testing.T) {
	tools := connectionTools(t, crowdedConnections())
	if got := ListButtons(Ask(t, tools, Lee, "connections orders")); got != nil {
		t.Errorf("buttons that free one of 95 connections = %q, want none", got)
	}

	small := crowdedConnections()
	user := small.Clients.Value.LongestIdle[0].User
	small.Connections.Value.RoleLimits = []postgres.RoleLimit{{User: user, Limit: 3, Sessions: 3}}
	tools = connectionTools(t, small)
	if got := ListButtons(Ask(t, tools, Lee, "connections orders")); len(got) != 1 || !strings.HasPrefix(got[0], "Terminate 77: terminate 77 orders started=") {
		t.Errorf("buttons = %q, want one that terminates 77", got)
	}
	roomy := crowdedConnections()
	roomy.Connections.Value.Used, roomy.Connections.Value.RoleLimits = 5, nil
	tools = connectionTools(t, roomy)
	if got := ListButtons(Ask(t, tools, Lee, "connections orders")); got != nil {
		t.Errorf("buttons with free connections = %q, want none", got)
	}
}
