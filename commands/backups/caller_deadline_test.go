package backups

import (
	"context"
	"errors"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/service"
)

// deadlineRecorder is a store that records whether its context has a deadline.
type deadlineRecorder struct {
	BackupReader
	wasRead, hasDeadline bool
}

func (d *deadlineRecorder) ReadBackupStore(ctx context.Context, _ string) (service.StoreContents, error) {
	d.wasRead = true
	_, d.hasDeadline = ctx.Deadline()
	return service.StoreContents{}, errors.New("the store is closed")
}

func TestBackupQuestionsAddNoDeadlineForTheStore(t *testing.T) {
	for _, line := range []string{"backup list", "backup list orders", "backup schedule orders", "backup show latest orders"} {
		var store deadlineRecorder
		tools := Tools{Finder: Finder{
			Targets:      []ops.Target{{Database: "orders"}},
			Databases:    map[string]command.Database{"orders": {Backups: &command.BackupRules{}}},
			BackupReader: &store,
		}}
		commands := []command.Command{ListCommand(tools), ScheduleCommand(tools), ShowCommand(tools)}
		call, err := parse.NewCommandSet(tools.Targets, nil, commands).ParseLine(line)
		if err != nil {
			t.Fatal(err)
		}

		_, _ = call.Answer(t.Context(), command.Asker{}, call.Targets)

		if !store.wasRead || store.hasDeadline {
			t.Errorf("%q: read = %t, deadline = %t, want a read without a deadline", line, store.wasRead, store.hasDeadline)
		}
	}
}
