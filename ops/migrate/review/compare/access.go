package compare

import (
	_ "embed"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/migrate/review/access"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

//go:embed probes.sql
var probesSQL string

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

func (s *Snapshot) queueProbes(batch *pgx.Batch, sessionRole string) {
	exemptRoles := append([]string{}, s.application.ExemptRoles...)
	batch.Queue(probesSQL, exemptRoles).Query(connect.CollectInto(&s.probes, func(row pgx.CollectableRow) (p probe, err error) {
		err = row.Scan(&p.role, &p.table, &p.command, &p.planSQL, &p.readSQL)
		if p.role == sessionRole {
			p.role = s.application.OwnerRole
		}
		return p, err
	}))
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
	oldProbes := map[privilege]probe{}
	for _, p := range before.probes {
		oldProbes[p.privilege] = p
	}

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
		hadNoRows := fault.Code == pgerrcode.InsufficientPrivilege && p.role == "anon" &&
			access.NeedsLogin(before.access, string(p.table), p.command)
		if !isMeantForOthers && !hadNoRows {
			failures = append(failures, AccessFailure{p.table, []string{p.role}, []string{p.command}, *fault, needsRows})
		}
	}

	failures = mergeFailures(failures, func(f AccessFailure) []string { return f.Roles })
	return mergeFailures(failures, func(f AccessFailure) []string { return f.Commands })
}

func (s *Snapshot) worksForOtherRole(failed probe) bool {
	return slices.ContainsFunc(s.probes, func(p probe) bool {
		fault, _ := p.findFault()
		isSameUse := p.table == failed.table && p.command == failed.command
		return isSameUse && p.role != s.application.OwnerRole && p.plan.wasTried && fault == nil
	})
}

// mergeFailures merges those with the same table and error that also have the same roles, or the same commands.
func mergeFailures(failures []AccessFailure, common func(AccessFailure) []string) (merged []AccessFailure) {
	for _, f := range failures {
		i := slices.IndexFunc(merged, func(m AccessFailure) bool {
			return m.Table == f.Table && m.Error == f.Error && slices.Equal(common(m), common(f))
		})
		switch {
		case i < 0:
			merged = append(merged, f)
		case slices.Equal(merged[i].Roles, f.Roles):
			merged[i].Commands = append(merged[i].Commands, f.Commands...)
		default:
			merged[i].Roles = append(merged[i].Roles, f.Roles...)
		}
	}
	return merged
}
