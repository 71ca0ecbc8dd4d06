package checks

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/status/postgres"
)

func TestFillingClientIsNamedAndOnlyAUsefulShareIsEnded(t *testing.T) {
	t.Parallel()
	web := postgres.ClientSessions{User: "shop", Application: "web", Sessions: 80}
	full := postgres.Connections{Used: 97, Max: 100, TopClients: []postgres.ClientSessions{web}}
	fullDatabase := postgres.Connections{Used: 90, Max: 500, InThisDatabase: 90, DatabaseLimit: 90, TopClientHere: web}
	fullRole := postgres.Connections{Max: 100, RoleLimits: []postgres.RoleLimit{{User: "shop", Limit: 5, Sessions: 5}}}

	for name, test := range map[string]struct {
		connections postgres.Connections
		application string
		idle        int
		helps       bool
		summary     string
	}{
		"a leak":                  {full, "web", 75, true, "in use, 80 by shop via web"},
		"one of several machines": {full, "web", 10, true, ""},
		"few are idle":            {full, "web", 2, false, ""},
		"another client's pool":   {full, "worker", 10, false, ""},
		"the database's limit":    {fullDatabase, "web", 20, true, "90 connections, 80 by shop via web"},
		"a role's limit":          {fullRole, "worker", 2, true, "role shop uses 5"},
		"enough are free":         {postgres.Connections{Used: 50, Max: 100}, "web", 45, false, ""},
	} {
		var report postgres.ConnectionReport
		report.Thresholds = postgres.DefaultThresholds()
		report.Connections.Value = test.connections

		session := postgres.Session{User: "shop", Application: test.application}
		if got := FreesEnoughSlots(report.Status, session, test.idle); got != test.helps {
			t.Errorf("%s: helps = %v, want %v", name, got, test.helps)
		}
		if got := ConnectionFindings(report)[0].Summary; !strings.Contains(got, test.summary) {
			t.Errorf("%s: summary = %q, want %q", name, got, test.summary)
		}
	}
}
