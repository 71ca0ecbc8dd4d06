package reverse

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// A migration of Prisma 8 skips the operations that have nothing to do, and overwrites the database's signature.

// SetScript replaces the skipped statements by one that does nothing, so that all keep their indexes. A statement that
// may write rows stays, because the real rows may need it.
func (f *File) SetScript(file script.Script) {
	f.Script = file
	if len(f.SkippedStatements) == 0 {
		return
	}

	nothing := script.Parse([]byte("SHOW lock_timeout")).Statements[0]
	f.Script.Statements = slices.Clone(file.Statements)
	for _, i := range f.SkippedStatements {
		if !mayWrite(file.Statements[i]) {
			f.Script.Statements[i] = nothing
		}
	}
}

// ToPrisma8Operation describes the reverse for Prisma's policies. It loses data if it drops a table or a column.
func (r *Reverse) ToPrisma8Operation() planner.Operation {
	return planner.NewReverseOperation(r.FormatSchemaSQL(), len(r.Additions) > 0)
}

// readPrisma8Signature does nothing for other tools. The run holds Prisma's lock, so the signature stays until the file
// overwrites it.
func (r *Recorder) readPrisma8Signature(ctx context.Context, conn *pgx.Conn) error {
	if r.Prisma8 == nil {
		return nil
	}

	layout := r.Prisma8.Layout()
	var hasTable bool
	hasTableSQL := connect.MarkOwnQuery("SELECT pg_catalog.to_regclass($1) IS NOT NULL")
	err := conn.QueryRow(ctx, hasTableSQL, layout.SignatureTable()).Scan(&hasTable)
	if err == nil && hasTable {
		err = conn.QueryRow(ctx, connect.MarkOwnQuery(layout.SelectSignatureSQL())).Scan(&r.Prisma8.Signature)
	}
	if err != nil {
		return &ops.Error{Message: "dbbot could not read Prisma's signature" + describeCode(err), Cause: err}
	}
	return nil
}

// listPrisma8Keys returns the objects that the first migration of a release candidate creates beside Prisma's tables.
func (r *Recorder) listPrisma8Keys() []string {
	if r.Prisma8 == nil {
		return nil
	}
	schema := r.Prisma8.Layout().Schema
	return []string{"SCHEMA " + schema, "SEQUENCE " + schema + ".ledger_id_seq"}
}
