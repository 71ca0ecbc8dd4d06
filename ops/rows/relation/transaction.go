package relation

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// TxFunc runs in a transaction that its caller begins and ends.
type TxFunc func(ctx context.Context, tx *pgx.Conn) error

func StoreResult[T any](result *T, read func(context.Context, *pgx.Conn) (T, error)) TxFunc {
	return func(ctx context.Context, tx *pgx.Conn) (err error) {
		*result, err = read(ctx, tx)
		return err
	}
}
