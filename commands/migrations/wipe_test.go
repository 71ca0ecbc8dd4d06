package migrations_test

import (
	"bytes"
	"context"
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
)

func TestCardWarnsOfWipedDatabaseAndKeepsItsPlan(t *testing.T) {
	for name, test := range map[string]struct {
		line, wipedDatabase string
		stateErr            error
		wantsWarning        bool
	}{
		"all migrations":    {"migrate up orders", "orders", nil, true},
		"up to a version":   {"migrate up to 4 orders", "orders", nil, true},
		"goto":              {"migrate goto 4 orders", "orders", nil, true},
		"another database":  {"migrate up orders", "reporting", nil, false},
		"no state database": {"migrate up orders", "orders", context.DeadlineExceeded, false},
	} {
		m := newTriedCardFixture(t, addGiftNote)
		usual := m.Plan(t, test.line)

		wipe := problem.Problem{Database: test.wipedDatabase, Kind: problem.DataWiped, Summary: "Gone", Since: Noon}
		open := []alarm.Incident{{Alarms: []alarm.Alarm{{Problem: wipe}}}}
		m.Tools.Alarms = FakeRecords{Alarms: alarm.State{Open: open}, Err: test.stateErr}
		planned := m.Plan(t, test.line)

		card := planned.View.FirstAnswer()
		text := card.FormatText()
		warns := card.Severity == ops.Warning && strings.Contains(text, "orders has lost data") &&
			strings.Contains(planned.View.FormatText(), "/db restore orders")
		reassures := strings.Contains(text, "no data loss")
		if warns != test.wantsWarning || reassures == test.wantsWarning {
			t.Errorf("%s: got\n%s\nwant a warning: %t", name, text, test.wantsWarning)
		}
		if !bytes.Equal(planned.Plan, usual.Plan) || planned.Severe != usual.Severe {
			t.Errorf("%s: the warning has changed what people approve", name)
		}
	}
}
