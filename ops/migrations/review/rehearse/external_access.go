package rehearse

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/migrations/review/standin"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Changes outside of a database are permanent, wherever the file runs: changes to roles and other databases of the
// server, to files, programs and other servers. dbbot does not rehearse files that make such changes.

// externalExtensions open connections, start programs, write files, or work for other databases.
var externalExtensions = []string{
	"dblink", "postgres_fdw", "file_fdw", "adminpack", "pg_cron", "pg_net", "http", "pgsql_http", "aws_s3", "aws_lambda", "aws_commons",
	"oracle_fdw", "mysql_fdw", "tds_fdw", "mongo_fdw", "redis_fdw", "multicorn", "wrappers", "pg_background",
	"plpython3u", "plpythonu", "plperlu", "pltclu", "plsh", "citus", "pg_partman_bgw",
}

// externalCallNames matches the beginnings of calls that act outside the database, in SQL and in function bodies.
// PostgreSQL and Go read the pattern in the same way. It may match too much. Calls of webhooks and of pg_cron are
// allowed, because the scratch database has only stand-ins for them.
const externalCallNames = `(dblink|postgres_fdw|file_fdw|lo_[a-z_]+[[:space:]]*[(]|` +
	`pg_read_[a-z_]*file|pg_file_|pg_ls_dir|pg_stat_file|pg_reload_conf|pg_rotate_logfile|pg_stat_[a-z_]*reset|` +
	`pg_switch_wal|pg_create_[a-z_]*replication_slot|pg_drop_replication_slot|pg_replication_origin|pg_logical_|` +
	`pg_promote|pg_terminate_backend|pg_cancel_backend|pg_create_restore_point|pg_backup_start|pg_start_backup|` +
	`aws_s3|aws_lambda|plpython|plperlu|pltclu)`

var externalCall = lazyregexp.New(`(?i)\b` + externalCallNames)

// externalStatement matches statements that act outside the database, in strings and function bodies that run as SQL.
var externalStatement = lazyregexp.New(`(?is)\b(?:(?:to|from)\s+program\b|alter\s+system\b|` +
	`(?:create|alter|drop)\s+(?:role|user|group|database|tablespace|subscription|server)\b|` +
	`(?:reassign|drop)\s+owned\b|on\s+(?:database|tablespace|parameter|foreign)\b|import\s+foreign\b|` +
	`copy\s.*?(?:to|from)\s+'|prepare\s+transaction\b)`)

// checkpointStatement does not match the name of a column or a key of JSON.
var checkpointStatement = lazyregexp.New(`(?i)(?:^|[;$]|\b(?:begin|then|else|loop|execute)\b)[\s']*checkpoint\s*[;'$]`)

// findExternalStatement returns the first words of such a statement, or "".
func findExternalStatement(code string) string {
	if checkpointStatement.MatchString(code) {
		return "checkpoint"
	}
	return externalStatement.FindString(code)
}

// externalBodyPattern matches function bodies that the scratch database must not have, in PostgreSQL's notation.
const externalBodyPattern = `\m` + externalCallNames +
	`|program[[:space:]]+'|alter[[:space:]]+(system|role|user|database)|create[[:space:]]+extension[[:space:]]`

// externalPrintedPattern is for definitions that PostgreSQL prints. There, a parenthesis directly follows the name of a
// function, which tells it from a table or a column with a similar name.
const externalPrintedPattern = `\m(?=` + externalCallNames + `)[[:alnum:]_.]+"?[(]`

// findExternalAccess says why a file is not rehearsed, or returns nil if it can be.
func findExternalAccess(p lint.ParsedStep) *gap.Gap {
	if len(p.Script.Statements) == 0 {
		text := string(p.Step.File().SQL)
		found := cmp.Or(externalCall.FindString(text), findExternalStatement(text),
			findRealExtension(sqltree.RemoveComments(text)))
		if found == "" {
			return nil
		}
		return gap.New(gap.MayActOutside, summarizeMatch(found))
	}
	for _, s := range p.Script.Statements {
		found := externalCall.FindString(sqltree.RemoveComments(s.Text))
		if found == "" && runsUnparsedSQL(s.Node) {
			found = findExternalCode(s)
		}

		statement := s.Tag
		switch {
		case reachesBeyondDatabase(s.Node):
		case s.Node.GetCommentStmt() != nil || found == "":
			continue
		default:
			statement += " with " + summarizeMatch(found)
		}
		return &gap.Gap{Kind: gap.ActsOutside, Line: s.Line, Objects: []string{statement}}
	}
	return nil
}

// findExternalCode returns the words with which the strings or the body of a statement act outside the database, or "".
func findExternalCode(s script.Statement) string {
	code := removeCommentsFromBody(s)
	if code != s.Text {
		code = removeMessages(code)
	}
	if found := findExternalStatement(code); found != "" {
		return found
	}

	if s.Node.GetDoStmt() != nil && standin.Rewrite(s) != s.Text {
		code = standin.RewriteBlock(code)
	}
	return findRealExtension(code)
}

// findRealExtension returns the words with which code may get past the stand-ins, or "". dbbot looks for real
// extensions after each statement, which is too late for one that also sends a request.
func findRealExtension(code string) string {
	sendsAtOnce := standin.WaitsForResponse(code)
	switch {
	case standin.MayCreateRealExtension(code), sendsAtOnce && extensionCreation.MatchString(code):
		return "create extension"
	case sendsAtOnce && hasUnknownDynamicSQL(code):
		return "execute and http"
	}
	return ""
}

var (
	extensionCreation = lazyregexp.New(`(?i)\bcreate\s+extension\b`)
	// sentenceAboutUsers matches words that are no SQL, as in 'Failed to create user' or "Admins can create group".
	sentenceAboutUsers = lazyregexp.New(`(?i)\b(?:to|not|cannot|can) (?:create|alter|drop) (?:role|user|group)\b`)
)

// removeMessages removes texts for people from a body: sentences about users, and the strings of RAISE unless they
// are arguments of a function.
func removeMessages(body string) string {
	isInRaise, previous := false, ""
	body = sqltree.ReplaceTokens(body, func(kind ops.SQLTokenKind, token string) string {
		switch {
		case kind == ops.SQLBlank:
			return token
		case kind == ops.SQLString && isInRaise:
			token = "''"
		case token == ";", token == "(":
			isInRaise = false
		case strings.EqualFold(token, "raise"):
			isInRaise = slices.Contains([]string{";", "begin", "then", "else", "loop"}, previous)
		}

		previous = strings.ToLower(token)
		return token
	})
	return sentenceAboutUsers.ReplaceAllString(body, "")
}

// removeCommentsFromBody returns the code of a function or a DO block in SQL or PL/pgSQL, without comments such as "create user
// profile". It returns the whole text of other statements.
func removeCommentsFromBody(s script.Statement) string {
	options := slices.Concat(s.Node.GetCreateFunctionStmt().GetOptions(), s.Node.GetDoStmt().GetArgs())
	language := cmp.Or(script.FindOption(options, "language").GetArg().GetString_().GetSval(), "plpgsql")
	body := strings.Join(sqltree.NameParts(script.FindOption(options, "as").GetArg()), " ")
	if body == "" || language != "sql" && language != "plpgsql" {
		return s.Text
	}
	return sqltree.RemoveComments(body) + ";"
}

func summarizeMatch(match string) string {
	return ops.Printable(strings.ToLower(strings.TrimRight(strings.Join(strings.Fields(match), " "), "'( .;$")), maxCommandRunes)
}

// runsUnparsedSQL reports whether a statement runs, or defines, SQL that the parser does not see.
func runsUnparsedSQL(n *pg.Node) bool {
	return n.GetDoStmt() != nil || n.GetCreateFunctionStmt() != nil || n.GetCallStmt() != nil ||
		n.GetSelectStmt() != nil || n.GetPrepareStmt() != nil
}

// reachesBeyondDatabase reports whether a statement is about what all databases of a server share, about the server's
// files, or about other servers.
func reachesBeyondDatabase(n *pg.Node) bool {
	switch s := n.GetNode().(type) {
	case *pg.Node_CopyStmt:
		return s.CopyStmt.GetIsProgram() || s.CopyStmt.GetFilename() != ""
	case *pg.Node_GrantStmt:
		return sharedObjectTypes[s.GrantStmt.GetObjtype()]
	case *pg.Node_CommentStmt:
		return sharedObjectTypes[s.CommentStmt.GetObjtype()]
	case *pg.Node_SecLabelStmt:
		return sharedObjectTypes[s.SecLabelStmt.GetObjtype()]
	case *pg.Node_RenameStmt:
		return sharedObjectTypes[s.RenameStmt.GetRenameType()]
	case *pg.Node_AlterOwnerStmt:
		return sharedObjectTypes[s.AlterOwnerStmt.GetObjectType()]
	case *pg.Node_DropStmt:
		return sharedObjectTypes[s.DropStmt.GetRemoveType()]
	case *pg.Node_TransactionStmt:
		return s.TransactionStmt.GetKind() == pg.TransactionStmtKind_TRANS_STMT_PREPARE
	case *pg.Node_CreateRoleStmt, *pg.Node_AlterRoleStmt, *pg.Node_AlterRoleSetStmt, *pg.Node_DropRoleStmt, *pg.Node_GrantRoleStmt,
		*pg.Node_ReassignOwnedStmt, *pg.Node_DropOwnedStmt,
		*pg.Node_CreatedbStmt, *pg.Node_AlterDatabaseStmt, *pg.Node_AlterDatabaseSetStmt, *pg.Node_AlterDatabaseRefreshCollStmt, *pg.Node_DropdbStmt,
		*pg.Node_CreateTableSpaceStmt, *pg.Node_AlterTableSpaceOptionsStmt, *pg.Node_DropTableSpaceStmt, *pg.Node_AlterTableMoveAllStmt,
		*pg.Node_CreateSubscriptionStmt, *pg.Node_AlterSubscriptionStmt, *pg.Node_DropSubscriptionStmt,
		*pg.Node_CreateForeignServerStmt, *pg.Node_AlterForeignServerStmt, *pg.Node_CreateFdwStmt, *pg.Node_AlterFdwStmt, *pg.Node_ImportForeignSchemaStmt,
		*pg.Node_CreateUserMappingStmt, *pg.Node_AlterUserMappingStmt, *pg.Node_DropUserMappingStmt,
		*pg.Node_CreateEventTrigStmt, *pg.Node_AlterEventTrigStmt, *pg.Node_AlterSystemStmt, *pg.Node_LoadStmt, *pg.Node_CheckPointStmt:
		return true
	}
	return false
}

// sharedObjectTypes are the types of objects that do not belong to one database.
var sharedObjectTypes = map[pg.ObjectType]bool{
	pg.ObjectType_OBJECT_DATABASE: true, pg.ObjectType_OBJECT_ROLE: true, pg.ObjectType_OBJECT_TABLESPACE: true,
	pg.ObjectType_OBJECT_PARAMETER_ACL: true, pg.ObjectType_OBJECT_SUBSCRIPTION: true,
	pg.ObjectType_OBJECT_FOREIGN_SERVER: true, pg.ObjectType_OBJECT_FDW: true,
	pg.ObjectType_OBJECT_EVENT_TRIGGER: true, pg.ObjectType_OBJECT_LARGEOBJECT: true,
}

//go:embed external_objects.sql
var externalObjectsTemplate string

var externalObjectsSQL = strings.ReplaceAll(externalObjectsTemplate, "{real functions}", standin.RealFunctionsSQL)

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
