package rehearse

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// A materialized view cannot be read after a restore without rows. Its query may generate any number of rows, even from
// empty tables, so it runs only if the files can lead to that view.

const unfilledViewsSQL = "SELECT relname::text FROM pg_catalog.pg_class WHERE relkind = 'm' AND NOT relispopulated"

// refreshViewsSQL makes several rounds, because a view may depend on another one.
const refreshViewsSQL = `DO $$
	DECLARE
		names name[] := pg_catalog.current_setting('dbbot.views');
		target regclass;
	BEGIN
		FOR round IN 1..5 LOOP
			FOR target IN SELECT oid FROM pg_class WHERE relkind = 'm' AND NOT relispopulated AND relname = ANY (names)
			LOOP
				BEGIN
					EXECUTE 'REFRESH MATERIALIZED VIEW ' || target;
				EXCEPTION WHEN configuration_limit_exceeded THEN
					RAISE;
				WHEN OTHERS THEN -- it may work in the next round
				END;
			END LOOP;
			EXIT WHEN NOT FOUND;
		END LOOP;
	END $$`

// fillNeededViews expects that nothing can act outside the scratch database.
func (s *scratchCopy) fillNeededViews(ctx context.Context) error {
	if s.hasNoViewsToFill {
		return nil
	}

	names, err := readStrings(ctx, s.conn, unfilledViewsSQL)
	if err != nil || len(names) == 0 {
		return err
	}

	if s.smallTables == nil { // otherwise the rehearsal on the schema has found them
		if err := s.job.findUnreadViews(ctx, s.conn, names); err != nil {
			return err
		}
	}
	names = ops.Subtract(names, s.job.unreadViews)
	if len(names) == 0 {
		return nil
	}

	return s.limitSize(ctx, func(ctx context.Context) error {
		var batch pgx.Batch
		batch.Queue("SELECT pg_catalog.set_config('dbbot.views', $1::text[]::text, true)", names)
		batch.Queue(s.limitTempFilesSQL())
		batch.Queue(refreshViewsSQL)

		err := s.conn.SendBatch(ctx, &batch).Close()
		if limitErr := checkTempFileLimit(err, s.chooseMaxTempBytes(), s.server.place); limitErr != nil {
			return limitErr
		}
		return err
	})
}

func (r *rehearsal) findUnreadViews(ctx context.Context, conn *pgx.Conn, names []string) error {
	var database catalog.Database
	var batch pgx.Batch
	batch.Queue(connect.CatalogSettingsSQL)
	batch.Queue(catalog.CopySQL()).QueryRow(connect.ScanInto(&database))
	if err := conn.SendBatch(ctx, &batch).Close(); err != nil {
		return err
	}

	catalogue := probe.NewCatalogue(&database, probe.Options{ProviderSchemas: r.real.providerSchemas})
	catalogue.LimitToAffected(listStatements(r.steps))
	r.unreadViews = ops.Filter(names, catalogue.IsUnread)
	return nil
}
