package overview_test

import (
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
)

func TestSlowSiteLeadsToStatementAndIndex(t *testing.T) {
	for _, targets := range [][]ops.Target{{Orders}, {Reporting, Orders}} {
		statuses := FakeStatus{"orders": OverloadedStatus(Orders), "reporting": HealthyStatus(Reporting)}
		tools := NewStatusTools(statuses, targets...)
		view := Ask(t, tools, Ana, "the site is slow").FirstAnswer()

		text := view.FormatText()
		for _, want := range []string{"load is high", "12 sessions are busy", "FROM orders WHERE customer_id = $1", "CREATE INDEX CONCURRENTLY"} {
			if view.Severity != ops.Critical || !strings.Contains(text, want) {
				t.Errorf("%d databases: got %s\nwant %q, as critical", len(targets), text, want)
			}
		}
	}
}
