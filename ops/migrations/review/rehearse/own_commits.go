package rehearse

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// dbbot looks for changes to roles before each commit. It cannot do so if a DO block or a procedure commits by itself.
// Such code may therefore commit only if nothing that it can reach looks like such a change.

// statementStart keeps a pattern from matching a message such as 'cannot create user'.
const statementStart = `(?i)(?:^|[;'$]|\b(?:begin|then|else|loop)\b)\s*`

var (
	roleChange     = lazyregexp.New(statementStart + `(?:create|alter|drop|reassign)\s+(?:role|user|group|owned)\b`)
	grantStatement = lazyregexp.New(statementStart + `(?:grant|revoke)\s[^;]*`)
	// dynamicStatement also matches the first words of the statement if these show that it stays in its database.
	dynamicStatement = lazyregexp.New(`(?i)\bexecute\b(\s+(?:function|procedure|on)\b|` +
		`[\s(]*(?:format\s*\(\s*)?(?:e?'|\$\w*\$)\s*(?:select|insert|update|delete|merge|with|truncate|analyze|` +
		`refresh|lock|(?:create|alter|drop)\s+(?:table|index|unique|view|sequence|trigger|policy))\b)?`)
	transactionEnd = lazyregexp.New(`(?i)\b(?:commit|rollback|abort|end)\b`)
)

// storedFunction is a row of storedFunctionsSQL.
type storedFunction struct {
	Name           string
	Body           string
	IsUsedByObject bool // for example by a trigger, so it can run although no code names it
}

const storedFunctionsSQL = `SELECT proname::text, prosrc,
		EXISTS (SELECT FROM pg_depend WHERE refclassid = 'pg_proc'::regclass AND refobjid = p.oid)
	FROM pg_proc p WHERE oid >= 16384
		AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_proc'::regclass AND objid = p.oid AND deptype = 'e')`

const canCreateRolesSQL = `SELECT EXISTS (
	SELECT FROM pg_roles WHERE rolcreaterole AND pg_has_role(session_user, oid, 'MEMBER'))`

// runCommittingCode runs a DO block or a CALL outside a transaction if that is safe. Otherwise it uses a transaction,
// in which PostgreSQL refuses the code's own COMMIT.
func (f *fileRunner) runCommittingCode(ctx context.Context, s script.Statement) error {
	mayChangeShared, err := f.mayChangeShared(ctx, removeCommentsFromBody(s))
	if err != nil {
		return err
	}
	if !mayChangeShared {
		return f.runUntraced(ctx, s)
	}

	if err := f.exec(ctx, "BEGIN"); err != nil {
		return err
	}
	err = f.runUntraced(ctx, s)
	if connect.SQLState(err) == pgerrcode.InvalidTransactionTermination {
		return gap.New(gap.CommitsUnchecked)
	}
	return err
}

// checkUnparsedFile refuses a file that may end the transaction in which it runs, and may change something shared.
func (f *fileRunner) checkUnparsedFile(ctx context.Context, sql string) error {
	code := sqltree.RemoveComments(sql)
	if !transactionEnd.MatchString(code) {
		return nil
	}

	mayChangeShared, err := f.mayChangeShared(ctx, code)
	if err == nil && mayChangeShared {
		return gap.New(gap.CommitsUnchecked)
	}
	return err
}

// mayChangeShared counts dynamic SQL of an unknown kind only where it could create a role on the live server.
func (f *fileRunner) mayChangeShared(ctx context.Context, code string) (bool, error) {
	var functions []storedFunction
	var canCreateRoles bool
	var batch pgx.Batch
	batch.Queue(connect.CatalogSettingsSQL)
	queueStructs(&batch, &functions, storedFunctionsSQL)
	batch.Queue(canCreateRolesSQL).QueryRow(connect.ScanInto(&canCreateRoles))
	if err := f.conn.SendBatch(ctx, &batch).Close(); err != nil {
		return false, errors.Join(errLocksUnread, err)
	}

	bodies := listReachableCode(code, functions)
	if slices.ContainsFunc(bodies, hasSharedChange) {
		return true, nil
	}
	return f.place == LiveServer && canCreateRoles && slices.ContainsFunc(bodies, hasUnknownDynamicSQL), nil
}

// listReachableCode returns the code itself and the bodies of the functions that it may run, without comments.
func listReachableCode(code string, functions []storedFunction) []string {
	bodies := []string{code}
	for i := 0; i < len(bodies); i++ {
		caller := strings.ToLower(bodies[i])

		var unreached []storedFunction
		for _, f := range functions {
			isNamed := strings.Contains(caller, strings.ToLower(f.Name)) && probe.HasWord(caller, f.Name)
			if isNamed || f.IsUsedByObject {
				bodies = append(bodies, sqltree.RemoveComments(f.Body))
			} else {
				unreached = append(unreached, f)
			}
		}
		functions = unreached
	}
	return bodies
}

func hasSharedChange(code string) bool {
	isShared := func(grant string) bool { return !probe.HasWord(grant, "on") || externalStatement.MatchString(grant) }
	return roleChange.MatchString(code) || slices.ContainsFunc(grantStatement.FindAllString(code, -1), isShared)
}

func hasUnknownDynamicSQL(code string) bool {
	isUnknown := func(found []string) bool { return found[1] == "" }
	return slices.ContainsFunc(dynamicStatement.FindAllStringSubmatch(code, -1), isUnknown)
}
