package checks

import (
	"fmt"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// almostFullPercent is a share of the values that a sequence's column can hold. It is dbbot's own choice, below PgHero's 90
// and the 85 of check_postgres.
const almostFullPercent = 75.0

// sequenceCriticalPercent is the share of its values from which a sequence that is almost full is critical. It is PgHero's.
const sequenceCriticalPercent = 90.0

// maxSequencesRead is the number of sequences that ready_sequences.sql reads at most.
const maxSequencesRead = 500

func checkSequences(s postgres.SequenceUsage, user string) ops.Finding {
	almostFull := ops.Filter(s.Fullest, func(sequence postgres.Sequence) bool { return sequence.UsedPercent >= almostFullPercent })
	if len(almostFull) > 0 {
		return joinAlmostFullFindings(almostFull)
	}
	if s.Hidden > 0 {
		grants := ops.Map(s.Schemas, func(schema string) string { return postgres.GrantSequencesSQL(schema, user) })
		return ops.Finding{
			Severity: ops.Unknown, Summary: ops.FormatCount(s.Hidden, "sequence") + " cannot be read",
			Fix: ops.SQL(grants...),
		}
	}
	if len(s.Fullest) == 0 {
		return okFinding("all have values left")
	}
	if s.LimitedCount > maxSequencesRead {
		return okFinding("of the %d with the fastest growing tables, the fullest has used %.0f%% of its values", maxSequencesRead, s.Fullest[0].UsedPercent)
	}
	return okFinding("the fullest has used %.0f%% of its values", s.Fullest[0].UsedPercent)
}

// joinAlmostFullFindings names every sequence that is almost full. If it named only the fullest one, the next one would come as a
// surprise after the fix.
func joinAlmostFullFindings(sequences []postgres.Sequence) ops.Finding {
	joined := almostFullFinding(sequences[0])
	for _, s := range sequences[1:] {
		f := almostFullFinding(s)
		joined.Summary += "; " + f.Summary
		joined.Fix = ops.JoinLines(joined.Fix, f.Fix)
	}
	return joined
}

func almostFullFinding(s postgres.Sequence) ops.Finding {
	name := ops.PrintableName(s.Name)
	f := ops.Finding{
		Severity: ops.Warning,
		Summary:  fmt.Sprintf("%s has used %.0f%% of its values", name, s.UsedPercent),
		Why:      "At the end every INSERT fails.",
		Fix:      ops.SQL("ALTER SEQUENCE " + s.Name + " AS bigint;"),
	}
	if s.ReferringColumn != "" {
		f.Summary = fmt.Sprintf("%s has used %.0f%% of the values that %s can hold", name, s.UsedPercent, ops.PrintableName(s.ReferringColumn))
	}
	if s.WidenColumnSQL != "" {
		f.Why += " Its column is an integer. Changing the type rewrites and locks the table."
		f.Fix = ops.JoinLines(ops.SQL(s.WidenColumnSQL), f.Fix)
	}
	if s.UsedPercent >= sequenceCriticalPercent {
		f.Severity, f.StopsCustomers = ops.Critical, s.UsedPercent >= 100
	}
	return f
}

func checkNextIDs(sequences postgres.LaggingSequences) ops.Finding {
	if sequences.Count == 0 {
		return okFinding("free in the tables that dbbot can read")
	}

	reason := ", because the next value of " + sequences.String() + " already exists in its table"
	f := ops.Finding{
		Severity: ops.Critical,
		Summary:  "the next insert will fail" + reason,
		Why:      "The sequence is behind its table, so an INSERT that uses it gets a duplicate key.",
		Fix:      joinFixes(sequences.FixableNames),
	}

	if !sequences.IsAnyUsed { // for example a lookup table that a migration has filled with fixed ids
		f.Severity = ops.Warning
		f.Summary = "inserts would fail" + reason
		f.Why = "The sequence is behind its table, but no INSERT has used it yet."
	}
	return f
}
