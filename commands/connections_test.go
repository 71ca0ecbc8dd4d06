package commands

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/postgres"
)

func connectionsOf(s postgres.Status) postgres.ConnectionReport {
	c := postgres.ConnectionReport{Status: postgres.Status{ReportHeader: headerOf(s), Connections: s.Connections}}
	c.Clients.Value = postgres.Clients{GroupCount: 1, Groups: []postgres.ClientGroup{
		{User: "shop", Application: "web", Client: "10.0.0.7", Database: "orders", Sessions: 18, Active: 2, Idle: 16, LongestIdle: 40 * seconds},
	}}
	return c
}

func connectionTools(t *testing.T) Tools {
	full := connectionsOf(incidentStatus(orders))
	full.Connections.Value.RoleLimits = []postgres.RoleLimit{{User: "shop", Limit: 90, Sessions: 89}, {User: "report", Limit: 5}}
	full.Clients.Value.LongIdleCount = 14
	full.Clients.Value.LongestIdle = []postgres.Session{{PID: 77, User: "shop", Application: "old_worker", State: "idle", StateAge: 3 * days, SessionStart: &sessionStart, Query: "COMMIT"}}
	full.Clients.Value.GroupCount = 1200
	full.Clients.Value.Groups = append(full.Clients.Value.Groups, postgres.ClientGroup{User: "pgbouncer", Database: "orders", Sessions: 1, Idle: 1})
	tools := statusTools(t)
	tools.Reader = fakeReader(fakeReports{connections: map[string]postgres.ConnectionReport{
		"orders": full, "reporting": connectionsOf(healthyStatus(reporting)), "archive": connectionsOf(downStatus(archive)),
	}})
	return tools
}

func TestConnectionsAnswersMatchGoldenFiles(t *testing.T) {
	tools := connectionTools(t)
	expectGolden(t, "connections.golden", ask(t, tools, lee, "connections").FormatText()+"\n")
	expectGolden(t, "connections_orders.golden", ask(t, tools, lee, "connections orders").FormatText()+"\n")
	expectGolden(t, "connections_well.golden", ask(t, tools, lee, "connections reporting").FormatText()+"\n")
}

// The buttons that end idle sessions appear only if connection slots are scarce.
func TestIdleSessionsGetButtonsOnlyWhenConnectionsAreScarce(t *testing.T) {
	tools := connectionTools(t)
	if got := listButtons(ask(t, tools, lee, "connections orders")); len(got) != 1 || !strings.HasPrefix(got[0], "Terminate 77: terminate 77 orders started=") {
		t.Errorf("buttons = %q, want one that terminates 77", got)
	}
	reports := tools.Reader.(partReader).ConnectionReader.(fakeReports)
	roomy := reports.connections["orders"]
	roomy.Connections.Value.Used, roomy.Connections.Value.RoleLimits = 5, nil
	reports.connections["orders"] = roomy
	if got := listButtons(ask(t, tools, lee, "connections orders")); got != nil {
		t.Errorf("buttons with free connections = %q, want none", got)
	}
}
