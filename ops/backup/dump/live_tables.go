package dump

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// ReadLiveTables counts the rows of the database with the role of its backups, which sees the same rows as they do.
func ReadLiveTables(ctx context.Context, o Options) (tables []backup.LiveTable, _ error) {
	conn, _, err := openSession(ctx, o, "dbbot", serverLocation{})
	if err != nil {
		return nil, err
	}
	defer connect.Close(conn)

	err = inventory.ReadInSnapshot(ctx, conn, func(tx pgx.Tx) error {
		tables, err = inventory.ReadLiveTables(ctx, tx)
		return err
	})
	return tables, err
}
