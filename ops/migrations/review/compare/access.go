package compare

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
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
