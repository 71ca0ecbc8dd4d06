package backupcmd

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/state"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/ops"
)

// erasuresTimeout is short, because a restore must work without dbbot's own database.
const erasuresTimeout = 10 * time.Second

// describeErasures names the requests for /db run that have deleted rows or replaced values since a time.
func describeErasures(ctx context.Context, cfg config.Config, database string, since time.Time) []string {
	erasures, err := readErasures(ctx, cfg, database, since)
	if err != nil {
		return []string{"dbbot cannot name the requests whose erased data this brings back. " + answer.ErrorText(err)}
	}
	return ops.Map(erasures.ErasureSections(), func(s *answer.Section) string { return s.Summary.String() })
}

func readErasures(ctx context.Context, cfg config.Config, database string, since time.Time) (restores.Erasures, error) {
	if cfg.Database(database).Name == "" {
		return restores.Erasures{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, erasuresTimeout)
	defer cancel()

	store, err := state.OpenIfExists(ctx, cfg)
	if store == nil {
		return restores.Erasures{}, err
	}
	defer store.Close()
	return restores.ListErasures(ctx, store, database, since)
}
