package compare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// AccessFailure is an error that roles get after the migration although they have the privilege.
type AccessFailure struct {
	Table     TableKey
	Roles     []string // EveryRole stands for PUBLIC
	Commands  []string // SELECT, INSERT, UPDATE, DELETE
	Error     ServerError
	NeedsRows bool // PostgreSQL plans the statement, and fails when it reads a row
}

// IsOutage is false for a missing privilege, which may be intended.
func (a AccessFailure) IsOutage() bool { return a.Error.Code != pgerrcode.InsufficientPrivilege }

// FormatRoles names roles in a sentence.
func FormatRoles(roles []string) string {
	if len(roles) == 0 || slices.Contains(roles, EveryRole) {
		return "every role"
	}
	return ops.JoinNames(roles, len(roles))
}

// addFailures reports each error once. Those of policies and views become access failures, and the others findings.
func (s *Snapshot) addFailures(report *Report, brokenCalls []call, failures []probe.Failure) {
	failures = slices.DeleteFunc(failures, func(f probe.Failure) bool { return !s.affectsApplication(f) })
	for i, f := range failures {
		if f.Command != probe.CommandPlan { // otherwise only the function's own constants can appear
			failures[i].Message, _ = apply.RedactServerError(&pgconn.PgError{Code: f.Code, Message: f.Message}, "")
		}
	}

	report.addBrokenCalls(brokenCalls, failures)

	for _, group := range groupByCause(failures) {
		isOfPolicy := func(f probe.Failure) bool { return f.IsCertain && (f.Command == "SELECT" || f.Function == "") }
		if !slices.ContainsFunc(group, isOfPolicy) {
			report.addBrokenCode(group, brokenCalls)
			continue
		}

		for _, f := range slices.DeleteFunc(group, func(f probe.Failure) bool { return !usesTable(f) }) {
			cause := ServerError{Code: f.Code, Message: cmp.Or(describeCause(f), f.Message)}
			failure := AccessFailure{TableKey(f.Table), []string{f.Role}, []string{f.Command}, cause, f.NeedsRows}
			report.AccessFailures = append(report.AccessFailures, failure)
		}
	}

	slices.SortStableFunc(report.AccessFailures, func(a, b AccessFailure) int { return cmp.Compare(a.Table, b.Table) })
	report.AccessFailures = mergeFailures(report.AccessFailures, func(f AccessFailure) []string { return f.Roles })
	report.AccessFailures = mergeFailures(report.AccessFailures, func(f AccessFailure) []string { return f.Commands })
}

func usesTable(f probe.Failure) bool {
	return f.Command != probe.CommandCall && f.Command != probe.CommandPlan
}

func (s *Snapshot) affectsApplication(f probe.Failure) bool {
	workload := s.application.Workload
	switch {
	case s.application.Copy != nil && s.application.Copy.FindMissingName(f.Code, f.Message) != "":
		return false
	case f.NeedsLiveUse && f.Command == probe.CommandCall:
		return slices.ContainsFunc(workload.Statements, func(r RecordedStatement) bool {
			return r.Role == f.Role && strings.Contains(r.Text, f.Function)
		})
	case f.NeedsLiveUse:
		return slices.ContainsFunc(findTableUses(workload, TableKey(f.Table)), func(use tableUse) bool {
			return use.needs(f.Command) && (f.Command != probe.CommandReturning || use.Role == f.Role)
		})
	}

	hadNoRows := f.Role == "anon" && access.NeedsLogin(s.access, f.Table, f.Command)
	return f.Code != pgerrcode.InsufficientPrivilege || !hadNoRows
}

// groupByCause keeps the order of the failures. An endless recursion can end in any of its functions.
func groupByCause(failures []probe.Failure) (groups [][]probe.Failure) {
	for _, f := range failures {
		i := slices.IndexFunc(groups, func(group []probe.Failure) bool {
			return group[0].Message == f.Message && (group[0].Function == f.Function || f.Code == pgerrcode.StatementTooComplex)
		})
		if i < 0 {
			groups = append(groups, []probe.Failure{f})
			continue
		}

		f.Function = groups[i][0].Function
		groups[i] = append(groups[i], f)
	}
	return groups
}

// mergeFailures merges those with the same table and error that also have the same roles, or the same commands.
func mergeFailures(failures []AccessFailure, common func(AccessFailure) []string) (merged []AccessFailure) {
	identify := func(f AccessFailure) string { return fmt.Sprintf("%q %q %q", string(f.Table), f.Error, common(f)) }
	for _, group := range ops.GroupBy(failures, identify) {
		for _, f := range group[1:] {
			group[0].Roles = ops.AppendNew(group[0].Roles, f.Roles...)
			group[0].Commands = ops.AppendNew(group[0].Commands, f.Commands...)
		}
		merged = append(merged, group[0])
	}
	return merged
}

const (
	// batchSize limits the statements that are prepared at the same time, and so the server's memory.
	batchSize = 500
	// maxTypeGuesses limits the parameters of a statement that get the type text because PostgreSQL finds none.
	maxTypeGuesses = 6
)

// attempt is a statement that PostgreSQL plans as a role.
type attempt struct {
	role       string
	sql        string
	executes   bool     // the statement also runs
	readsScans bool     // the outcome gets the scans of the plan
	outcome    *outcome // gets the result

	name         string   // of the prepared statement
	guessedTypes []uint32 // by parameter; 0 lets PostgreSQL decide
}

type outcome struct {
	wasTried       bool
	isIncomplete   bool         // the copy lacks code that the statement may run
	err            *ServerError // nil if the statement works
	missingName    string       // of the column, table or function that PostgreSQL has not found
	parameterTypes []uint32
	resultTypes    []resultType
	hasPlan        bool // dbbot has read it, so scans is complete
	scans          []scan
}

// resultType has the modifier, because PostgreSQL also refuses a prepared statement whose result has another length.
type resultType struct {
	oid      uint32
	modifier int32
}

// ServerError is PostgreSQL's reason for refusing a statement.
type ServerError struct {
	Code    string // SQLSTATE
	Message string // without values
	Cause   Object // the column, key or view, if the catalogue shows which one it is
}

// tryAll needs the savepoint dbbot. It prepares each statement, and then plans it: some errors, such as a missing key
// for ON CONFLICT, only appear in the second step. PostgreSQL refuses to prepare a text with several statements.
func tryAll(ctx context.Context, conn *pgconn.PgConn, attempts []*attempt) error {
	for batch := range slices.Chunk(attempts, batchSize) {
		for i, a := range batch {
			*a.outcome = outcome{wasTried: true}
			a.name = "dbbot_" + strconv.Itoa(i)
		}

		if err := prepareAll(ctx, conn, batch); err != nil {
			return err
		}

		prepared := ops.Filter(batch, func(a *attempt) bool { return a.outcome.err == nil })
		if err := sendAll(ctx, conn, prepared, (*attempt).sendPlan); err != nil {
			return err
		}
		if err := conn.Exec(ctx, "DEALLOCATE ALL").Close(); err != nil {
			return err
		}
	}
	return nil
}

func prepareAll(ctx context.Context, conn *pgconn.PgConn, attempts []*attempt) error {
	for guesses := 0; len(attempts) > 0 && guesses <= maxTypeGuesses; guesses++ {
		if err := sendAll(ctx, conn, attempts, (*attempt).sendPrepare); err != nil {
			return err
		}
		attempts = ops.Filter(attempts, (*attempt).guessMissingType)
	}
	return nil
}

var parameterPattern = lazyregexp.New(`\$(\d{1,4})\b`)

// guessMissingType gives the type text to a parameter for which PostgreSQL found none, as in concat(name, $1). It
// returns false if that was not the error.
func (a *attempt) guessMissingType() bool {
	if a.outcome.err == nil || a.outcome.err.Code != pgerrcode.IndeterminateDatatype {
		return false
	}

	number, _ := strconv.Atoi(strings.TrimPrefix(parameterPattern.FindString(a.outcome.err.Message), "$"))
	if number == 0 {
		return false
	}

	a.guessedTypes = append(a.guessedTypes, make([]uint32, max(0, number-len(a.guessedTypes)))...)
	a.guessedTypes[number-1] = pgtype.TextOID
	return true
}

func (a *attempt) sendPrepare(pipeline *pgconn.Pipeline) {
	pipeline.SendPrepare(a.name, a.sql, a.guessedTypes)
}

func (a *attempt) sendPlan(pipeline *pgconn.Pipeline) {
	sql := "EXECUTE " + a.name
	if count := len(a.outcome.parameterTypes); count > 0 {
		sql += " (NULL" + strings.Repeat(", NULL", count-1) + ")"
	}
	switch {
	case a.executes:
	case a.readsScans:
		pipeline.SendQueryParams(preferIndexesSQL, nil, nil, nil, nil)
		sql = "EXPLAIN (COSTS OFF, VERBOSE, FORMAT JSON) " + sql
	default:
		sql = "EXPLAIN (COSTS OFF) " + sql
	}
	pipeline.SendQueryParams(sql, nil, nil, nil, nil)
}

// sendAll sends the attempts in one round trip. A rollback after each attempt ends its error and releases its locks.
func sendAll(ctx context.Context, conn *pgconn.PgConn, all []*attempt, send func(*attempt, *pgconn.Pipeline)) error {
	var parts []func(*pgconn.Pipeline)
	for _, a := range all {
		parts = append(parts, func(p *pgconn.Pipeline) { send(a, p) }, connect.Queries("ROLLBACK TO dbbot"))
	}

	outcomes, err := connect.SendEach(ctx, conn, parts)
	for i, a := range all {
		result := outcomes[2*i]
		rollback := outcomes[2*i+1]
		err = cmp.Or(err, a.storeResult(result.Description, result.Err), rollback.Err)
		if err == nil && a.readsScans && result.Err == nil && result.Value != nil {
			a.outcome.scans, err = parseScans(result.Value)
			a.outcome.hasPlan = true
		}
	}
	return err
}

// storeResult returns the error if it says nothing about the statement.
func (a *attempt) storeResult(description *pgconn.StatementDescription, err error) error {
	a.outcome.err = nil
	if description != nil {
		a.outcome.parameterTypes = description.ParamOIDs
		a.outcome.resultTypes = ops.Map(description.Fields, func(f pgconn.FieldDescription) resultType {
			return resultType{oid: f.DataTypeOID, modifier: f.TypeModifier}
		})
	}

	refusal, isRefusal := errors.AsType[*pgconn.PgError](err)
	if !isRefusal || pgerrcode.IsOperatorIntervention(refusal.Code) || refusal.Code == pgerrcode.LockNotAvailable {
		return err
	}

	message, _ := apply.RedactServerError(refusal, "")
	a.outcome.err = &ServerError{Code: refusal.Code, Message: message}
	if slices.Contains(missingNameCodes, refusal.Code) {
		a.outcome.missingName = sqltree.FindNameAt(a.sql, int(refusal.Position))
	}
	return nil
}

// EveryRole stands for PUBLIC. PostgreSQL reserves this name.
const EveryRole = "public"

// tryAsRoles makes each attempt as its role. It returns the roles as which the session could not act.
func (s *Snapshot) tryAsRoles(ctx context.Context, conn *pgx.Conn, attempts []*attempt) (untried []string, err error) {
	byRole := map[string][]*attempt{}
	for _, a := range attempts {
		byRole[a.role] = append(byRole[a.role], a)
	}

	for i, role := range slices.Sorted(maps.Keys(byRole)) {
		wasTried := false
		if i < probe.MaxRoles {
			wasTried, err = s.tryAsRole(ctx, conn, role, byRole[role])
		}
		if err != nil {
			return nil, fmt.Errorf("as %s: %w", role, err)
		}
		if !wasTried {
			untried = append(untried, role)
		}
	}
	return untried, nil
}

// switchRoleSQL returns no row if the session cannot act as the role.
const switchRoleSQL = `SELECT pg_catalog.set_config('role', role, true)
	FROM pg_catalog.current_setting('dbbot.acting_role') role WHERE role <> ''`

// tryAsRole makes the attempts in a transaction that it rolls back, and reports whether it could. PostgreSQL plans them
// for any values. Somebody has signed in, because an error for a missing setting would hide other errors.
func (s *Snapshot) tryAsRole(ctx context.Context, conn *pgx.Conn, role string, all []*attempt) (_ bool, err error) {
	defer func() { err = cmp.Or(err, connect.ExecScript(ctx, conn, "ROLLBACK")) }()

	path := s.catalogue.FindSearchPath(s.application.Options, role)
	settings := map[string]string{"plan_cache_mode": "force_generic_plan", "search_path": path}
	signIn := []string{"BEGIN", s.catalogue.SignInSQL(probe.Caller{Role: role})}
	outcomes, err := connect.SendEach(ctx, conn.PgConn(), []func(*pgconn.Pipeline){
		connect.Queries(append(signIn, s.application.ActAsSQL(role)...)...),
		connect.Queries(connect.TransactionSettingsSQL(settings), switchRoleSQL, "SAVEPOINT dbbot"),
	})
	if err := cmp.Or(err, outcomes[0].Err, outcomes[1].Err); err != nil || len(outcomes[0].Value) == 0 {
		return false, err
	}
	return true, tryAll(ctx, conn.PgConn(), all)
}
