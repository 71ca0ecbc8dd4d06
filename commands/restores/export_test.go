package restores

import (
	"context"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/parse"
)

// The tests in package restores_test use these private names.

type WantedPoint = wantedPoint

func (t Tools) StateBeforeLossSection(ctx context.Context, wanted wantedPoint) answer.Section {
	return t.stateBeforeLossSection(ctx, wantedState{wantedPoint: wanted})
}

func (t Tools) CommandSet() parse.CommandSet {
	return parse.NewCommandSet(t.Targets, t.Apps, Commands(t))
}
