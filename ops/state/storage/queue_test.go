package storage

import (
	"errors"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"

	"github.com/jackc/pgx/v5"
)

func queueInPublicTable(last *pgx.Batch, work []approval.Work) {
	for _, w := range work {
		last.Queue("INSERT INTO public.dbbot_work (kind, id) VALUES ($1, $2)", w.Kind, w.ID)
	}
}

// takeQueuedWork returns the queued work without the work for messages, which the store adds by itself.
func takeQueuedWork(tb testing.TB, s *Store) (all []approval.Work) {
	tb.Helper()
	rows, err := s.pool.Query(tb.Context(), "WITH w AS (DELETE FROM public.dbbot_work RETURNING *) SELECT kind, id FROM w WHERE kind <> 'deliver' ORDER BY n")
	if err != nil {
		tb.Fatal(err)
	}
	all, err = pgx.CollectRows(rows, pgx.RowToStructByPos[approval.Work])
	if err != nil {
		tb.Fatal(err)
	}
	return all
}

func causeOf(err error) error {
	if userErr, ok := errors.AsType[*ops.Error](err); ok {
		return userErr.Cause
	}
	return err
}
