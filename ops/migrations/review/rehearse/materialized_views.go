package rehearse

import (
	"context"
	"slices"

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
func (r *rehearsalRun) fillNeededViews(ctx context.Context) error {
	if r.hasNoViewsToFill {
		return nil
	}

	names, err := readStrings(ctx, r.conn, unfilledViewsSQL)
	if err != nil || len(names) == 0 {
		return err
	}

	if r.smallTables == nil { // otherwise the rehearsal on the schema has found them
		if err := r.findUnreadViews(ctx, names); err != nil {
			return err
		}
	}
	names = subtractNames(names, slices.Clone(r.trace.unreadViews))
	if len(names) == 0 {
		return nil
	}

	return r.limitSize(ctx, func(ctx context.Context) error {
		var batch pgx.Batch
		batch.Queue("SELECT pg_catalog.set_config('dbbot.views', $1::text[]::text, true)", names)
		batch.Queue(r.limitTempFilesSQL())
		batch.Queue(refreshViewsSQL)

		err := r.conn.SendBatch(ctx, &batch).Close()
		if limitErr := checkTempFileLimit(err, r.chooseMaxTempBytes(), r.scratchServer.isRealServer); limitErr != nil {
			return limitErr
		}
		return err
	})
}

func (r *rehearsalRun) findUnreadViews(ctx context.Context, names []string) error {
	var database catalog.Database
	var batch pgx.Batch
	batch.Queue(connect.CatalogSettingsSQL)
	batch.Queue(catalog.CopySQL()).QueryRow(connect.ScanInto(&database))
	if err := r.conn.SendBatch(ctx, &batch).Close(); err != nil {
		return err
	}

	catalogue := probe.NewCatalogue(&database, probe.Options{ProviderSchemas: r.real.providerSchemas})
	catalogue.LimitToAffected(listStatements(r.steps))
	r.trace.unreadViews = ops.Filter(names, catalogue.IsUnread)
	return nil
}
