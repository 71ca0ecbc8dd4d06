package rehearse

import (
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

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
	systemRelation = lazyregexp.New(`(?i)\bpg_\w+|` +
		`\b(information_schema|auth|storage|realtime|vault|net|cron|extensions|supabase_\w+)"?\."?\w+\b"?($|[^("])`)
	quotedName = lazyregexp.New(`"(?:[^".]+\.)?([^"]+)"`)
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
