package commandtest

import (
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

var (
	SessionStart     = time.Date(2026, 11, 22, 8, 0, 0, 123456000, time.UTC)
	TransactionStart = SessionStart.Add(3 * time.Hour)
	QueryStart       = TransactionStart.Add(time.Minute)
)

// Ana is an engineer who may read everything. A lead must approve her changes in production.
var Ana = command.Asker{
	Person: ops.Person{ID: ops.PersonID{Team: "T0DEMO", User: "U0ANA"}, Name: "Ana", AccountKind: ops.FullMember},
	Groups: []string{"engineers"},
	CheckPermission: func(risk ops.Risk, target ops.Target) (bool, string) {
		switch {
		case risk == ops.RiskDestroy:
			return false, "Only leads may do things that can lose data on " + target.Database + ". Ask one of them."
		case risk == ops.RiskChange && target.Environment == "production":
			return true, "if 1 of leads approves"
		}
		return true, ""
	},
}

// Lee may do everything, but a lead must approve what can lose data.
var Lee = command.Asker{CheckPermission: func(risk ops.Risk, _ ops.Target) (bool, string) {
	if risk == ops.RiskDestroy {
		return true, "if 1 of leads approves"
	}
	return true, ""
}}

var (
	Orders      = ops.Target{Database: "orders", Environment: "production"}
	Reporting   = ops.Target{Database: "reporting", Environment: "staging"}
	ShopTargets = []ops.Target{Orders, Reporting}
)

// AdaptExample returns a command's example for the tests' database, which is called orders.
func AdaptExample(info command.CommandInfo) string {
	return strings.ReplaceAll(info.Example, "shop", Orders.Database)
}

const (
	Seconds = ops.Duration(time.Second)
	Minutes = ops.Duration(time.Minute)
	Days    = ops.Duration(24 * time.Hour)
)

var Archive = ops.Target{Database: "archive", Environment: "production"}

// ThreeTargets are the databases of the samples with three databases.
var ThreeTargets = []ops.Target{Reporting, Archive, Orders}

var Noon = time.Date(2026, 11, 22, 12, 30, 5, 0, time.FixedZone("CET", 3600))
