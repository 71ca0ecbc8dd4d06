package rehearse

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// newFailure describes a statement that the server refused. The index is -1 for a file as a whole, and the number of
// statements if the COMMIT failed.
func newFailure(stepIndex, statementIndex int, s lint.ParsedStep, err error) Failure {
	f := Failure{Step: stepIndex, Statement: statementIndex}
	pgErr, _ := errors.AsType[*pgconn.PgError](err)
	if pgErr == nil {
		return f
	}
	f.serverError = pgErr
	f.Code, f.columnName, f.insideFunction = pgErr.Code, pgErr.ColumnName, pgErr.Where != ""
	f.Message, f.Hint = apply.RedactServerError(pgErr, string(s.Step.File().SQL))
	if statementIndex >= 0 && statementIndex < len(s.Script.Statements) {
		f.Line, f.Column = s.Script.Statements[statementIndex].LineAndColumn(int(pgErr.Position))
		f.isOfWrite = mayWriteRows(s.Script.Statements[statementIndex])
	}
	f.neededTables = listNeededTables(pgErr, s.Script.Statements[max(statementIndex, 0):])
	return f
}

// failureConditions says how similar the scratch database was to the real one when a statement failed.
type failureConditions struct {
	sameVersion        bool // the servers have the same major version
	hasRows            bool
	sameSchema         bool // the schemas are equal, except for missing extensions
	earlierFileRefused bool // an earlier file was not rehearsed
	missing            missingObjects
	mayFireTrigger     bool // the files name a table with triggers
	isAtOwnMemoryLimit bool // the real server gives the statement enough memory
	hasRealRights      bool // the files ran as the real role, and all objects have their owners and privileges
}

func (t *trial) collectConditions() failureConditions {
	db := t.db
	return failureConditions{
		sameVersion:        db.server.version/10000 == db.job.real.version/10000,
		hasRows:            t.Copy.HasRows(),
		sameSchema:         db.missing.hasSameSchema,
		missing:            db.missing,
		hasRealRights:      t.Copy.HadRealRights && !t.mayLackPower(),
		isAtOwnMemoryLimit: db.isAtOwnMemoryLimit(t.Failure),
		mayFireTrigger:     ops.ContainsAny(lint.MentionedRelations(t.steps), db.missing.tablesWithTriggers),
		earlierFileRefused: slices.ContainsFunc(t.Steps[:t.Failure.Step], Step.WasSkipped),
	}
}

// judgeCertainty sets Certain if the real database would refuse the statement too, and Doubt if it might not. An empty
// database or another server may have reasons of its own to refuse, so only errors that follow from the schema alone
// are certain.
func (f *Failure) judgeCertainty(conditions failureConditions) {
	f.Doubt = f.findDoubt(conditions)
	f.Certain = f.Doubt == nil
}

// findDoubt says why the real database might accept the statement, or returns nil.
func (f *Failure) findDoubt(conditions failureConditions) *gap.Gap {
	missingExtensions := ops.Subtract(conditions.missing.extensions, conditions.missing.unusedExtensions)
	mayLackExtension := len(missingExtensions) > 0 && slices.Contains(extensionErrorCodes, f.Code)
	exceedsLimitWithoutRows := f.Code == pgerrcode.ProgramLimitExceeded && !conditions.hasRows
	switch {
	case !slices.Contains(schemaErrorCodes, f.Code) && !exceedsLimitWithoutRows:
		if conditions.hasRows {
			return gap.New(gap.OtherRows)
		}
		return gap.New(gap.NoRows)
	case f.insideFunction:
		return gap.New(gap.InsideFunction)
	case len(conditions.missing.others) > 0, mayLackExtension:
		return gap.New(gap.FewerObjects)
	case conditions.earlierFileRefused:
		return gap.New(gap.EarlierFileSkipped)
	case !conditions.sameVersion:
		return gap.New(gap.OtherVersion)
	case !conditions.sameSchema:
		return gap.New(gap.OtherSchema)
	}
	return nil
}

// schemaErrorCodes are the SQLSTATEs (PostgreSQL, appendix A) that no row could prevent: errors of syntax, and names
// and types that do not fit the schema.
var schemaErrorCodes = []string{
	pgerrcode.SyntaxError, pgerrcode.InvalidName, pgerrcode.NameTooLong, pgerrcode.ReservedName,
	// An object does not exist:
	pgerrcode.InvalidSchemaName, pgerrcode.UndefinedColumn, pgerrcode.UndefinedTable, pgerrcode.UndefinedFunction,
	pgerrcode.UndefinedParameter, pgerrcode.UndefinedObject,
	// An object exists already:
	pgerrcode.DuplicateColumn, pgerrcode.DuplicateTable, pgerrcode.DuplicateSchema, pgerrcode.DuplicateFunction, pgerrcode.DuplicateObject,
	pgerrcode.DuplicateAlias, pgerrcode.DuplicateCursor, pgerrcode.DuplicateDatabase, pgerrcode.DuplicatePreparedStatement,
	pgerrcode.AmbiguousColumn, pgerrcode.AmbiguousFunction, pgerrcode.AmbiguousParameter, pgerrcode.AmbiguousAlias,
	// Types and definitions do not fit:
	pgerrcode.DatatypeMismatch, pgerrcode.CannotCoerce, pgerrcode.IndeterminateDatatype, pgerrcode.CollationMismatch, pgerrcode.IndeterminateCollation,
	pgerrcode.InvalidColumnDefinition, pgerrcode.InvalidColumnReference, pgerrcode.InvalidFunctionDefinition, pgerrcode.InvalidTableDefinition,
	pgerrcode.InvalidObjectDefinition, pgerrcode.InvalidRecursion, pgerrcode.WindowingError, pgerrcode.InvalidForeignKey, pgerrcode.GroupingError,
	pgerrcode.GeneratedAlways, pgerrcode.WrongObjectType, pgerrcode.InvalidCursorDefinition, pgerrcode.InvalidDatabaseDefinition,
	pgerrcode.InvalidPreparedStatementDefinition, pgerrcode.InvalidSchemaDefinition,
	pgerrcode.DependentObjectsStillExist, // other objects depend on it
	pgerrcode.FeatureNotSupported,        // for example, a view uses the column
	pgerrcode.UnsafeNewEnumValueUsage,    // uses an enum value in the transaction that adds it
	pgerrcode.ActiveSQLTransaction,       // cannot run in a transaction
	pgerrcode.InsufficientPrivilege,
}

// extensionErrorCodes may be caused by a missing extension.
var extensionErrorCodes = []string{
	pgerrcode.UndefinedFunction, pgerrcode.UndefinedTable, pgerrcode.UndefinedObject, pgerrcode.UndefinedColumn,
	pgerrcode.AmbiguousFunction, pgerrcode.CannotCoerce,
}

// A replay knows neither the version nor the extensions of the real database. A temporary server answers in English.

// serverErrorCodes are the errors of schemaErrorCodes that another version or an extension may prevent.
var serverErrorCodes = []string{
	pgerrcode.SyntaxError, pgerrcode.FeatureNotSupported, pgerrcode.UnsafeNewEnumValueUsage,
	pgerrcode.UndefinedFunction, pgerrcode.AmbiguousFunction, pgerrcode.UndefinedObject, pgerrcode.InvalidSchemaName,
}

var (
	// refusedEverywhere matches messages with other codes than those of the schema, or with serverErrorCodes, that are
	// only about the application's objects.
	refusedEverywhere = lazyregexp.New(`^(constraint|index|policy|trigger) ".* does not exist$|` +
		`^cannot alter type of a column used |^invalid input value for enum |^there is no primary key `)
	// changedByVersions matches messages about features that newer versions have extended.
	changedByVersions = lazyregexp.New(`_not_null"|partitioned table "|generated column`)
	// systemRelation matches what may be a table of PostgreSQL, of Supabase or of an extension.
	systemRelation = lazyregexp.New(`(?i)\bpg_\w+|\b` + ownership.SystemSchemaPattern + `"?\."?\w+\b"?($|[^("])`)
	quotedName     = lazyregexp.New(`"(?:[^".]+\.)?([^"]+)"`)
)

// judgeRefusal returns a severe finding only if every database with this history would refuse the statement.
func (r *replayRun) judgeRefusal(f *Failure, step lint.ParsedStep, mayLackObjects bool) *lint.Finding {
	message := strings.TrimSuffix(f.Message, ".")
	finding := &lint.Finding{
		Level:     lint.Severe,
		Statement: min(f.Statement, len(step.Script.Statements)-1),
		Line:      f.Line,
		Message:   fmt.Sprintf("PostgreSQL %d refuses the statement: %s (%s).", r.Major, message, f.Code),
		Why:       f.Hint,
	}
	if doubt := r.findDoubt(f, f.findStatement(step), mayLackObjects); doubt != nil {
		finding.Level = lint.Warning
		finding.Why = strings.TrimSpace(f.Hint + " " + doubt.String())
	}
	return finding
}

// findDoubt says why the real database might accept the statement, or returns nil.
func (r *replayRun) findDoubt(f *Failure, s script.Statement, mayLackObjects bool) *gap.Gap {
	isUndefined := slices.Contains(undefinedErrorCodes, f.Code)
	isOfSchema := slices.Contains(schemaErrorCodes, f.Code) && !slices.Contains(serverErrorCodes, f.Code)
	isOfApplication := isOfSchema || refusedEverywhere.MatchString(f.Message)
	subject := quotedName.FindStringSubmatch(f.Message)

	switch {
	case !isOfApplication, s.NeedsVersion > r.Major, changedByVersions.MatchString(f.Message),
		isUndefined && systemRelation.MatchString(sqltree.RemoveComments(s.Text)),
		f.Code == pgerrcode.UndefinedTable && r.lacksExtension:
		return gap.New(gap.OtherServer)
	case f.insideFunction:
		return gap.New(gap.InsideFunction)
	case subject != nil && probe.HasWord(r.omittedSQL, subject[1]):
		return gap.New(gap.EarlierOmission)
	case mayLackObjects:
		return gap.New(gap.OtherHistory)
	}
	return nil
}

// needsRowsOrRights reports whether the failure may say nothing about the file.
func (f *Failure) needsRowsOrRights(step lint.ParsedStep) bool {
	if pgerrcode.IsDataException(f.Code) { // with a position, PostgreSQL has refused a constant of the statement
		readsRows := f.insideFunction || sqltree.UsesPlanner(f.findStatement(step).Node)
		return readsRows && f.serverError.Position == 0
	}
	return f.Code == pgerrcode.InsufficientPrivilege || pgerrcode.IsPLpgSQLError(f.Code) ||
		pgerrcode.IsIntegrityConstraintViolation(f.Code) || pgerrcode.IsCardinalityViolation(f.Code)
}

// findStatement returns the zero Statement for a failure of the whole file or of its commit.
func (f *Failure) findStatement(step lint.ParsedStep) script.Statement {
	if f.Statement < 0 || f.Statement >= len(step.Script.Statements) {
		return script.Statement{}
	}
	return step.Script.Statements[f.Statement]
}

func (f *Failure) toGap(step lint.ParsedStep) *gap.Gap {
	stop := &gap.Gap{Kind: gap.FailedInCopy, File: step.Step.Migration.Name, Message: f.Message}
	if f.Line > 0 {
		stop.Kind = gap.FailedInReplay
		stop.Line = step.Step.File().SourceLine(f.Line)
	}
	return stop
}
