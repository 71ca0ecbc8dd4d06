package liverows

import (
	"context"
	"encoding/json"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// savedTablesName is the table that describes the original tables of saved rows, in one JSON value.
const savedTablesName = "dbbot.saved_tables"

// saveRows copies the live rows into tables with the same names. All their columns have the type text, so they need no type, extension
// or function of the live database.
func (r Replacement) saveRows(ctx context.Context, tables []table) error {
	description, _ := json.Marshal(tables) // plain data cannot fail
	err := connect.ExecScript(ctx, r.Saved, "CREATE SCHEMA dbbot",
		"CREATE TABLE "+savedTablesName+" AS SELECT "+ops.QuoteLiteral(string(description))+"::json AS tables")
	if err != nil {
		return err
	}

	for i, t := range tables {
		r.Progress("saving the rows of "+t.displayName(), int64(i), int64(len(tables)))
		err := connect.ExecScript(ctx, r.Saved, "CREATE SCHEMA IF NOT EXISTS "+connect.QuoteIdent(t.Schema),
			"CREATE TABLE "+t.QuotedName+" ("+joinColumns(t, " text")+")")
		if err != nil {
			return err
		}
		if err := copyRows(ctx, r.Live, r.Saved, t); err != nil {
			return err
		}
	}
	return nil
}

func (r Replacement) readSourceTables(ctx context.Context) (tables []table, err error) {
	if !r.IsUndo {
		return r.readTables(ctx, r.Source)
	}
	err = r.Source.QueryRow(ctx, "SELECT tables FROM "+savedTablesName).Scan(&tables)
	return tables, err
}

// copyRows streams the rows of a table from one database into the table with the same name in another.
func copyRows(ctx context.Context, from, to *pgx.Conn, t table) error {
	target := t.QuotedName
	if len(t.ColumnTypes) > 0 {
		target += " (" + joinColumns(t, "") + ")"
	}

	readSQL := "COPY (SELECT " + joinColumns(t, "") + " FROM " + t.ownRowsSQL() + ") TO STDOUT"
	return connect.PipeCopy(ctx, from, readSQL, to, "COPY "+target+" FROM STDIN")
}
