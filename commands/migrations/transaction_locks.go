package migrations

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// joinTransactionLocks replaces several warnings about the table locks of one transaction by one. A transaction holds
// all locks until its commit, so the time of a single statement does not say how long others wait.
func (m migrationPreview) joinTransactionLocks(harms harm.List) (joined harm.List) {
	warnings := map[transactionRange]harm.List{}
	positions := map[transactionRange]int{}
	for _, h := range harms {
		if !m.warnsOfTableLock(h) {
			joined = append(joined, h)
			continue
		}

		transaction := m.findTransaction(h.Finding)
		if warnings[transaction] == nil {
			positions[transaction] = len(joined)
			joined = append(joined, h)
		}
		warnings[transaction] = append(warnings[transaction], h)
	}

	for transaction, position := range positions {
		if len(warnings[transaction]) > 1 {
			joined[position] = m.summarizeLockWarnings(transaction, warnings[transaction])
		}
	}
	return joined
}

// warnsOfTableLock is false for locks on rows, and for a session that the run would wait for.
func (m migrationPreview) warnsOfTableLock(h harm.Harm) bool {
	f := h.Finding
	if h.Kind != harm.Blocks || !hasDuration(f) || !warnsOfLock(f) || f.Holder != nil {
		return false
	}

	blocksTable := func(l locking.Lock) bool { return l.BlockedAccess() != "" && !l.New }
	return f.Rule == lint.LockHeldRule || slices.ContainsFunc(m.WorkByStep[f.Step][f.Statement].Locks, blocksTable)
}

// transactionRange has the statements of one transaction of a step, from the index first to before end.
type transactionRange struct{ step, first, end int }

func (m migrationPreview) findTransaction(f lint.Finding) transactionRange {
	step := m.steps[f.Step]
	found := transactionRange{step: f.Step, end: step.Step.AppliedStatements}
	for found.end <= f.Statement {
		found.first = found.end
		found.end = step.Script.AtomicGroupEnd(found.first)
	}
	return found
}

// summarizeLockWarnings names the tables of a transaction, followed by the warning about its slowest statement.
func (m migrationPreview) summarizeLockWarnings(transaction transactionRange, warnings harm.List) harm.Harm {
	slowest := slices.MaxFunc(warnings, func(a, b harm.Harm) int {
		workOf := func(f lint.Finding) lint.StatementWork { return m.WorkByStep[f.Step][f.Statement] }
		return cmp.Compare(workOf(a.Finding).Duration, workOf(b.Finding).Duration)
	})

	f := &slowest.Finding
	tables := m.listBlockedTables(transaction.step, transaction.first, transaction.end)
	position := m.describePosition(f.Step, m.steps[f.Step].Script.Statements[f.Statement])
	f.Message = fmt.Sprintf("One transaction blocks %s until its commit. For example, %s: %s",
		formatBlockedAccess(m.omitUnnoticedLocks(tables)), position, f.Message)
	slowest.Level = warnings.WorstLevel()
	return slowest
}

// omitUnnoticedLocks leaves out the empty tables, unless there are no others.
func (m migrationPreview) omitUnnoticedLocks(tables []blockedTable) []blockedTable {
	noticed := ops.Filter(tables, func(t blockedTable) bool { return !m.isLockUnnoticed(t.lock.Relation) })
	if len(noticed) == 0 {
		return tables
	}
	return noticed
}

// formatBlockedAccess returns words like "reads and writes of tags, and writes of orders, users".
func formatBlockedAccess(tables []blockedTable) string {
	var clauses []string
	for _, group := range ops.GroupBy(tables, func(t blockedTable) string { return t.lock.BlockedAccess() }) {
		names := ops.Map(group, func(t blockedTable) string { return schema.DisplayName(t.lock.Relation) })
		clauses = append(clauses, group[0].lock.BlockedAccess()+" of "+answer.JoinNames(names))
	}
	return strings.Join(clauses, ", and ")
}
