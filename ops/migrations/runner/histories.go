package runner

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// ReadHistoryEntries reads which migrations of any tool the live database has.
func (s Service) ReadHistoryEntries(ctx context.Context, database string) (toolhistory.State, error) {
	live, _, err := s.readLiveHistories(ctx, database)
	return live, err
}

// ReadLiveAndCopiedHistories reads which migrations of any tool the database has, and which it had at the time of a
// copy.
func (s Service) ReadLiveAndCopiedHistories(
	ctx context.Context, database string, copied fromcopy.Connection,
) (live, earlier toolhistory.State, _ error) {
	live, providerSchemas, err := s.readLiveHistories(ctx, database)
	if err != nil {
		return live, earlier, err
	}

	source := history.AllTools{
		Tool:            s.databases[database].Tool,
		Table:           copied.History,
		ProviderSchemas: providerSchemas,
		ReadsNames:      true,
	}
	earlier, err = source.Read(ctx, copied.Conn)
	return live, earlier, err
}

func (s Service) readLiveHistories(
	ctx context.Context, database string,
) (found toolhistory.State, providerSchemas []string, _ error) {
	options := s.ConnectionOptions(database, approval.Request{})
	conn, err := apply.Open(ctx, options)
	if err != nil {
		return found, nil, err
	}
	defer conn.Close()

	source := history.AllTools{Tool: s.databases[database].Tool, Table: options.HistoryTable(), ReadsNames: true}
	found, err = source.Read(ctx, conn.Reader())
	if err != nil {
		return found, nil, conn.ExplainReadError(err)
	}

	if err := conn.Reader().QueryRow(ctx, ownership.ProviderSchemaNamesSQL).Scan(&providerSchemas); err != nil {
		return found, nil, conn.ExplainReadError(err)
	}
	return found, providerSchemas, nil
}

// ListMigrationsAfter returns the migrations of the configured tool that are known to have run after a time.
func (s Service) ListMigrationsAfter(ctx context.Context, database string, earlier time.Time) ([]string, error) {
	_, found, err := s.ReadHistory(ctx, database)
	return found.ListAppliedAfter(earlier), err
}
