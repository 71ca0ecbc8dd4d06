package rehearse

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// SelectAffectedTables returns those of some tables that the steps name, or that the rehearsal has read or changed. New
// rows from a trigger do not count, because they need no earlier ones. The names have their schemas. The observation
// may be zero.
func (o Observation) SelectAffectedTables(steps []lint.ParsedStep, tables []string) []string {
	if len(tables) == 0 {
		return nil
	}

	isChanged := map[string]bool{}
	for _, step := range o.Steps {
		for _, statement := range step.Statements {
			for _, lock := range statement.Trace.Locks {
				if lock.Mode != "" && lock.Mode != locking.RowExclusive {
					isChanged[lock.Relation] = true
				}
			}
		}
	}

	isNamed := selectUsedTables(steps).IsUsed
	return ops.Filter(tables, func(key string) bool {
		return isChanged[key] || slices.Contains(o.scannedTables, key) || isNamed(schema.SplitKey(key))
	})
}

// findOmittedRows returns nil unless the result may depend on rows that the backup leaves out.
func (t *trial) findOmittedRows() *gap.Gap {
	failure := t.Failure
	failsWithAnyRows := failure != nil && !canBeCausedByRows(failure.Code)
	omitted := t.db.gaps.ListObjects(gap.OmittedRows)
	if len(omitted) == 0 || failsWithAnyRows {
		return nil
	}

	steps := t.steps
	if failure != nil {
		steps = steps[:failure.Step+1]
	}

	affected := t.SelectAffectedTables(steps, t.db.missing.omittedParts)
	if len(affected) == 0 && (failure == nil || !failure.insideFunction) {
		return nil
	}
	return gap.New(gap.UsesOmittedRows, omitted...)
}
