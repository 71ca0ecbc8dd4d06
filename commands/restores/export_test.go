package restores

import (
	"context"

	"github.com/dbbot/dbbot/commands/answer"
)

// The tests in package restores_test use these private names.

type WantedPoint = wantedPoint

func (t Tools) StateBeforeLossSection(ctx context.Context, wanted wantedPoint) answer.Section {
	return t.stateBeforeLossSection(ctx, wanted)
}
