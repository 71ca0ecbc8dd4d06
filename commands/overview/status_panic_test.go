package overview_test

import (
	"context"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/overview"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// panickingReader panics on every read.
type panickingReader struct{}

func (panickingReader) Status(context.Context, string) postgres.Status { panic("a plate fell") }

// A panic below a status reaches the bot, which handles it. A panic in another goroutine would end the process.
func TestPanicWhileReadingStatusReachesCaller(t *testing.T) {
	fell := func() (planner.MigrationSet, error) { panic("a plate fell") }
	falling := Tools{Readers: databases.Readers{ReadStatus: panickingReader{}.Status}}.Subjects().Overview
	fallingProcess := Tools{RedisPinger: FakePinger{}, Self: panickingProcess{}}
	fallingProcess.SetStatus(FakeStatus{})

	for name, call := range map[string]func(){
		"in one database": func() {
			falling.DatabaseStatusView(t.Context(), Ana, Orders)
		},
		"in one of several databases": func() {
			falling.StatusOverview(t.Context(), Ana, []ops.Target{Orders, Archive})
		},
		"in dbbot's own state": func() {
			fallingProcess.Subjects().Overview.DatabaseStatusView(t.Context(), Ana, Orders)
		},
		"in a migrations folder": func() {
			_, _ = command.LoadFolder(t.Context(), planner.Folder{Dir: "/falls"}, fell)
		},
	} {
		if text, _ := ops.CapturePanic(call).(string); !strings.HasPrefix(text, "a plate fell\n") || !strings.Contains(text, "status_panic_test.go") {
			t.Errorf("%s: panic = %s, want the original value and stack", name, text)
		}
	}
}

type panickingProcess struct{}

func (panickingProcess) ReadProcessState() overview.ProcessState { panic("a plate fell") }
