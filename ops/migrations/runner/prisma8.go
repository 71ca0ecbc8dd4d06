package runner

import (
	"context"
	"errors"
	"slices"

	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
)

// checkCanRecordStep returns an *ops.Error if the role may not write what a step of Prisma 8 needs.
func checkCanRecordStep(ctx context.Context, c *apply.Conn, step planner.Step) error {
	if !step.Migration.IsOfPrisma8() {
		return nil
	}

	layout := step.Migration.Prisma8Layout()
	if err := c.CheckCanRecordPrisma8(ctx, layout); err != nil || !step.Down {
		return err
	}
	return c.CheckCanUndoPrisma8(ctx, layout)
}

// omitRefusedReverses keeps a card from promising an undo that the rights or the policies of Prisma 8 would refuse.
func (s *session) omitRefusedReverses(ctx context.Context, set reverse.Set, first planner.Migration) reverse.Set {
	if !first.IsOfPrisma8() || len(set.Reverses) == 0 {
		return set
	}

	var history planner.History
	err := s.use(ctx, func(c *apply.Conn) (err error) {
		if history, err = c.ReadHistory(ctx); err != nil {
			return err
		}
		return c.CheckCanUndoPrisma8(ctx, first.Prisma8Layout())
	})
	last := len(set.Reverses) - 1
	if errors.Is(err, apply.ErrDenied) {
		return set.WithObstacle(last, "dbbot's role lacks the right DELETE on the tables of Prisma's history.")
	}
	if err != nil {
		return set.WithObstacle(last, reverse.Explain(err))
	}

	for step, r := range slices.Backward(set.Reverses) {
		if r == nil {
			break
		}
		if reason := history.Prisma8.ExplainForbiddenReverse(r.ToPrisma8Operation()); reason != "" {
			return set.WithObstacle(step, reason)
		}
	}
	return set
}
