package compare

import (
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/definition"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
)

// withdrawIncompleteResults marks the statements and calls as untried whose result depends on what the copy lacks. It
// is for the snapshot after the migration, and describes the missing objects that matter for it.
func (s *Snapshot) withdrawIncompleteResults(before *Snapshot, changedTables []string) (missing []string) {
	copied := s.application.Copy
	if copied == nil {
		return nil
	}

	gaps := before.catalogue.RemoveNamesakes(copied.ListGaps())
	coverage := s.catalogue.FindCoverage(gaps, s.application.Migration, changedTables)
	failsInCopyOnly := func(sql string, o outcome) bool {
		if o.err == nil {
			return false
		}

		// A statement that has worked in the copy means another object with that name.
		name := copied.FindMissingName(o.err.Code, o.err.Message)
		return name != "" && !probe.HasWord(sql, name)
	}

	for i, o := range s.statements {
		text := s.application.Workload.Statements[i].Text
		s.statements[i].isIncomplete = coverage.MayReachGap(text)
		if failsInCopyOnly(text, o) {
			s.statements[i] = outcome{}
		}
	}
	for i, c := range s.calls {
		if failsInCopyOnly(c.sql, c.outcome) {
			s.calls[i].outcome = before.calls[i].outcome
		}
	}

	if affected := coverage.ListAffectedGaps(); len(affected) > 0 {
		return ops.Map(affected, probe.Gap.Describe)
	}
	return ops.Map(s.probes.ListMissedNames(coverage, copied.FindMissingName), ops.PrintableName)
}

// RemoveObject removes the privileges and calls of an object that is not the application's. Its name has its schema,
// and for a function its argument types.
func (r *Report) RemoveObject(name string) {
	function, _, isFunction := strings.Cut(name, "(")
	for _, facts := range []schema.Facts{r.Before, r.After} {
		delete(facts.Tables, name)
		maps.DeleteFunc(facts.Objects, func(key string, _ schema.Access) bool {
			return strings.HasSuffix(key, " "+name) || isFunction && strings.Contains(key, " "+function+"(")
		})
	}

	r.Findings = slices.DeleteFunc(r.Findings, func(f lint.Finding) bool {
		return f.Rule == "function-dropped" && isFunction && strings.HasSuffix(function, "."+f.Name)
	})
	r.Definitions = slices.DeleteFunc(r.Definitions, func(c definition.Change) bool { return c.Key == function })
}
