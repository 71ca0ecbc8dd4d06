package commandtest

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// FakeHistories is a command.HistoryReader. Its zero value has a database without migrations.
type FakeHistories struct {
	State  toolhistory.State
	Recent []string // the migrations after any time
	Err    error
}

func (f *FakeHistories) ReadHistoryEntries(context.Context, string) (toolhistory.State, error) {
	return f.State, f.Err
}

func (f *FakeHistories) ListMigrationsAfter(context.Context, string, time.Time) ([]string, error) {
	return f.Recent, f.Err
}
