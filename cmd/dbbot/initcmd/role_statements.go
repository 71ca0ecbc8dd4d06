package initcmd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/text/secrets"
)

// roleStatements create roles and give them their rights. Only a refusal of a required statement undoes the others.
type roleStatements struct {
	required []string // they create the roles and set their passwords
	grants   []string // init reports a refusal
	optional []string // init only tries them
}

// execRoleStatements runs the statements in one transaction. It sends hashed passwords, and plain passwords only if the
// server refuses the hashes. Neon does that at the commit.
func (s *setupRun) execRoleStatements(ctx context.Context, d databaseSetup, statements roleStatements) error {
	conn, err := d.openAsOwner(ctx)
	if err != nil {
		return err
	}
	defer connect.Close(conn)

	hashed := statements
	hashed.required = ops.Map(statements.required, hashPasswords)
	refusals, err := hashed.exec(ctx, conn)
	if err != nil && strings.Contains(err.Error(), "password") {
		refusals, err = statements.exec(ctx, conn)
	}
	if err != nil || len(refusals) == 0 {
		return err
	}

	fmt.Fprintf(s.process.Stderr, "The roles exist, but the server refused some of their rights. Ask an administrator to run this in %s:\n%s\n",
		ops.PrintableName(d.owner.Database), strings.Join(refusals, "\n"))
	return nil
}

// exec returns the refused grants, each below a comment with the server's reason.
func (rs roleStatements) exec(ctx context.Context, conn *pgx.Conn) (refusals []string, _ error) {
	err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		run := func(sql string) error {
			_, err := conn.PgConn().Exec(ctx, sql).ReadAll()
			return err
		}
		if err := run(strings.Join(rs.required, "\n")); err != nil {
			return err
		}

		for i, sql := range slices.Concat(rs.grants, rs.optional) {
			err := pgx.BeginFunc(ctx, tx, func(pgx.Tx) error { return run(sql) }) // with a savepoint
			refusal, isRefused := errors.AsType[*pgconn.PgError](err)
			if err != nil && !isRefused {
				return err
			}
			if isRefused && i < len(rs.grants) {
				refusals = append(refusals, "-- "+ops.RedactedExcerpt(refusal.Message)+"\n"+sql)
			}
		}
		return nil
	})
	return refusals, err
}

var plainPasswordPattern = lazyregexp.New(`PASSWORD '(\w+)'`)

// hashPasswords replaces each password with its SCRAM verifier, as PostgreSQL stores it.
func hashPasswords(sql string) string {
	return plainPasswordPattern.ReplaceAllStringFunc(sql, func(match string) string {
		password := plainPasswordPattern.FindStringSubmatch(match)[1]
		return "PASSWORD '" + secrets.SCRAMVerifier(password, []byte(rand.Text()), secrets.SCRAMIterations) + "'"
	})
}
