package rehearse

import (
	"context"
	"errors"

	"github.com/dbbot/dbbot/ops/migrations/reverse"
)

// prepareSchemaReverses goes on from the obstacle without values, if only these have stopped the reverses. cause is
// the error of the obstacle's file.
func (t *trial) prepareSchemaReverses(ctx context.Context, o *fileObserver, obstacle int, cause error) {
	if !errors.Is(cause, reverse.ErrUnsavedValues) {
		return
	}

	first := o.first
	if unread := o.obstacle.Obstacle; unread != nil {
		first = unread.Step + 1
	}
	reset := listResetStatements(t.db.listSettingStatements())
	for step := obstacle; step >= first; step-- {
		file := &o.files[step]
		file.Script = t.steps[step].Script

		prepared, err := reverse.PrepareSchema(ctx, t.db.conn, reset, t.db.job.real.history, *file)
		if err == nil {
			err = t.db.job.real.checkMayDropTriggers(prepared)
		}
		if err != nil {
			t.db.job.explainMissingReverse(err)
			return
		}
		t.SchemaReverses[step] = prepared.OmitValues(o.files[step:])
	}
}
