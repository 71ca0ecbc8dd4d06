package tablerows

import (
	"context"
	_ "embed"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// A team's own pg_dump fails at the first table or sequence that its role may not read. So an undo table has no
// sequence, and a role may read it if it may read all tables whose rows are in it.

//go:embed undo_readers.sql
var compareReadersSQL string

// readerDifference has quoted names of roles.
type readerDifference struct{ Excess, Missing []string }

func (u UndoTable) compareReaders(ctx context.Context, tx *pgx.Conn, tables []string) (readerDifference, error) {
	var difference readerDifference
	row := tx.QueryRow(ctx, compareReadersSQL, u.String(), append([]string{}, tables...))
	err := row.Scan(&difference.Excess, &difference.Missing)
	return difference, err
}

// setReaders lets exactly those roles read the undo table that may read its tables. Others may have got privileges by
// default, or from an earlier statement of a series.
func (u UndoTable) setReaders(ctx context.Context, tx *pgx.Conn, tables []string) error {
	difference, err := u.compareReaders(ctx, tx, tables)
	if err != nil {
		return err
	}
	if len(difference.Excess) == 0 {
		return u.grantReading(ctx, tx, difference.Missing)
	}

	if err := u.revokeReading(ctx, tx, difference.Excess); err != nil {
		return err
	}
	return u.addReaders(ctx, tx, tables) // members of the revoked roles may need their own privilege now
}

func (u UndoTable) addReaders(ctx context.Context, tx *pgx.Conn, tables []string) error {
	difference, err := u.compareReaders(ctx, tx, tables)
	if err != nil {
		return err
	}
	return u.grantReading(ctx, tx, difference.Missing)
}

func (u UndoTable) grantReading(ctx context.Context, tx *pgx.Conn, quotedRoles []string) error {
	if len(quotedRoles) == 0 {
		return nil
	}
	return connect.ExecScript(ctx, tx, fmt.Sprintf("GRANT SELECT ON %s TO %s", u, strings.Join(quotedRoles, ", ")))
}

func (u UndoTable) revokeReading(ctx context.Context, tx *pgx.Conn, quotedRoles []string) error {
	if len(quotedRoles) == 0 {
		return nil
	}
	revokeSQL := fmt.Sprintf("REVOKE ALL ON %s FROM %s CASCADE", u, strings.Join(quotedRoles, ", "))
	return connect.ExecScript(ctx, tx, revokeSQL)
}
