package saved

import (
	"context"
	_ "embed"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/pg/connect"
)

// A team's own pg_dump fails at the first table or sequence that its role may not read. So an undo table has no
// sequence, and a role may read it if it may read all tables whose rows are in it.

//go:embed undo_readers.sql
var compareReadersSQL string

// readerDifference has quoted names of roles.
type readerDifference struct{ Excess, Missing []string }

func compareReaders(ctx context.Context, tx *pgx.Conn, ownTable string, tables []string) (readerDifference, error) {
	var difference readerDifference
	row := tx.QueryRow(ctx, compareReadersSQL, ownTable, append([]string{}, tables...))
	err := row.Scan(&difference.Excess, &difference.Missing)
	return difference, err
}

// SetReaders lets exactly those roles read one of dbbot's tables that may read the tables of its rows.
// Others may have got privileges by default, or from an earlier statement of a series.
func SetReaders(ctx context.Context, tx *pgx.Conn, ownTable string, tables []string) error {
	difference, err := compareReaders(ctx, tx, ownTable, tables)
	if err != nil {
		return err
	}
	if len(difference.Excess) == 0 {
		return grantReading(ctx, tx, ownTable, difference.Missing)
	}

	if err := revokeReading(ctx, tx, ownTable, difference.Excess); err != nil {
		return err
	}
	return addReaders(ctx, tx, ownTable, tables) // members of the revoked roles may need their own privilege now
}

func addReaders(ctx context.Context, tx *pgx.Conn, ownTable string, tables []string) error {
	difference, err := compareReaders(ctx, tx, ownTable, tables)
	if err != nil {
		return err
	}
	return grantReading(ctx, tx, ownTable, difference.Missing)
}

func grantReading(ctx context.Context, tx *pgx.Conn, ownTable string, quotedRoles []string) error {
	if len(quotedRoles) == 0 {
		return nil
	}
	grantSQL := fmt.Sprintf("GRANT SELECT ON %s TO %s", ownTable, strings.Join(quotedRoles, ", "))
	return connect.ExecScript(ctx, tx, grantSQL)
}

func revokeReading(ctx context.Context, tx *pgx.Conn, ownTable string, quotedRoles []string) error {
	if len(quotedRoles) == 0 {
		return nil
	}
	revokeSQL := fmt.Sprintf("REVOKE ALL ON %s FROM %s CASCADE", ownTable, strings.Join(quotedRoles, ", "))
	return connect.ExecScript(ctx, tx, revokeSQL)
}
