package compare

import (
	"context"
	_ "embed"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
)

//go:embed probes.sql
var probesSQL string

// Access is what some roles do with a table or view.
type Access struct {
	Table    TableKey
	Roles    []string // EveryRole stands for PUBLIC
	Commands []string // SELECT, INSERT, UPDATE, DELETE
}

// AccessFailure is an error that roles get after the migration although they have the privilege.
type AccessFailure struct {
	Access
	Error     ServerError
	NeedsRows bool // PostgreSQL plans the statement, and fails when it reads a row
}

// IsOutage is false for a missing privilege, which may be intended.
func (a AccessFailure) IsOutage() bool { return a.Error.Code != pgerrcode.InsufficientPrivilege }

// LostPrivilege is what roles may no longer do with a table or view that still exists.
type LostPrivilege struct{ Access }

// privilege is one command that one role may use on one table.
type privilege struct {
	role    string
	table   TableKey
	command string
}

// probe is a privilege with the statements that try it.
type probe struct {
	privilege
	planSQL, readSQL string // empty if there is nothing to try
	plan, read       outcome
}

func listProbes(ctx context.Context, conn *pgx.Conn, application Application, knownRoles []string) ([]probe, error) {
	// CollectRows has the error. The copies turn nil into an empty array.
	rows, _ := conn.Query(ctx, probesSQL, append([]string{}, application.ExemptRoles...), append([]string{}, knownRoles...))
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (p probe, err error) {
		err = row.Scan(&p.role, &p.table, &p.command, &p.planSQL, &p.readSQL)
		if p.role == conn.Config().User {
			p.role = application.OwnerRole
		}
		return p, err
	})
}

func listRoles(probes []probe) []string {
	return slices.Compact(slices.Sorted(slices.Values(ops.Map(probes, func(p probe) string { return p.role }))))
}

func (s *Snapshot) probeAttempts() (attempts []attempt) {
	for i, p := range s.probes {
		if p.planSQL == "" {
			continue
		}

		attempts = append(attempts, attempt{role: p.role, sql: p.planSQL, outcome: &s.probes[i].plan})
		if s.application.ReadsRows && p.readSQL != "" {
			attempts = append(attempts, attempt{role: p.role, sql: p.readSQL, executes: true, outcome: &s.probes[i].read})
		}
	}
	return attempts
}

func (s *Snapshot) probesByPrivilege() map[privilege]probe {
	probes := make(map[privilege]probe, len(s.probes))
	for _, p := range s.probes {
		probes[p.privilege] = p
	}
	return probes
}

// findFault returns the error of the probe if the schema causes it, and otherwise nil.
func (p probe) findFault() (fault *ServerError, needsRows bool) {
	switch {
	case isSchemaFault(p.plan.err):
		return p.plan.err, false
	case isSchemaFault(p.read.err):
		return p.read.err, true
	}
	return nil, false
}

// isSchemaFault is false for errors that a healthy policy raises because nobody has signed in: a missing setting, a
// value that cannot be converted, or an exception of a function.
func isSchemaFault(err *ServerError) bool {
	if err == nil || err.Code == pgerrcode.UndefinedObject {
		return false
	}
	return strings.HasPrefix(err.Code, "42") || err.Code == pgerrcode.InvalidSchemaName || err.Code == pgerrcode.StatementTooComplex
}

func findAccessFailures(before, after *Snapshot) []AccessFailure {
	oldProbes := before.probesByPrivilege()

	var failures []AccessFailure
	for _, p := range after.probes {
		fault, needsRows := p.findFault()
		old, existed := oldProbes[p.privilege]
		oldFault, _ := old.findFault()
		if fault == nil || oldFault != nil {
			continue
		}

		// Default privileges give a new table to roles that are not meant to use it, such as anon.
		isMeantForOthers := !existed && fault.Code == pgerrcode.InsufficientPrivilege && after.worksForOtherRole(p)
		if !isMeantForOthers {
			failures = append(failures, AccessFailure{Access: p.toAccess(), Error: *fault, NeedsRows: needsRows})
		}
	}
	return mergeAccesses(failures, func(f *AccessFailure) (*Access, ServerError) { return &f.Access, f.Error })
}

func (s *Snapshot) worksForOtherRole(failed probe) bool {
	return slices.ContainsFunc(s.probes, func(p probe) bool {
		fault, _ := p.findFault()
		isSameUse := p.table == failed.table && p.command == failed.command
		return isSameUse && p.role != s.application.OwnerRole && p.plan.wasTried && fault == nil
	})
}

func findLostPrivileges(before, after *Snapshot) []LostPrivilege {
	remaining := after.probesByPrivilege()

	var lost []LostPrivilege
	for _, p := range before.probes {
		_, remains := remaining[p.privilege]
		if !remains && slices.ContainsFunc(after.tables, func(t table) bool { return t.Key == p.table }) {
			lost = append(lost, LostPrivilege{p.toAccess()})
		}
	}
	return mergeAccesses(lost, func(l *LostPrivilege) (*Access, ServerError) { return &l.Access, ServerError{} })
}

func (p privilege) toAccess() Access {
	return Access{Table: p.table, Roles: []string{p.role}, Commands: []string{p.command}}
}

// mergeAccesses merges items with the same table and error: first the commands of each role, then the roles with the
// same commands.
func mergeAccesses[T any](items []T, split func(*T) (*Access, ServerError)) []T {
	merge := func(items []T, tryMerge func(into, other *Access) bool) (merged []T) {
		for _, item := range items {
			access, err := split(&item)
			isMerged := false
			for i := 0; i < len(merged) && !isMerged; i++ {
				into, intoErr := split(&merged[i])
				isMerged = into.Table == access.Table && intoErr == err && tryMerge(into, access)
			}
			if !isMerged {
				merged = append(merged, item)
			}
		}
		return merged
	}
	return merge(merge(items, (*Access).tryAddCommands), (*Access).tryAddRoles)
}

func (a *Access) tryAddCommands(other *Access) bool {
	hasSameRoles := slices.Equal(a.Roles, other.Roles)
	if hasSameRoles {
		a.Commands = append(a.Commands, other.Commands...)
	}
	return hasSameRoles
}

func (a *Access) tryAddRoles(other *Access) bool {
	hasSameCommands := slices.Equal(a.Commands, other.Commands)
	if hasSameCommands {
		a.Roles = append(a.Roles, other.Roles...)
	}
	return hasSameCommands
}
