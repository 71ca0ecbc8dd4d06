package postgres

import (
	"github.com/dbbot/dbbot/ops"
)

// The numbers of tables whose next id is checked, as query arguments. A status must stay fast.
const (
	nextIDsInStatus    = "20"
	nextIDsInChecklist = "500"
)

// MissingPartition is a partitioned table without a partition for its next row.
type MissingPartition struct {
	Name       string       `json:"name"`
	IsCritical bool         `json:"critical"` // new rows need it now
	SinceEnd   ops.Duration `json:"ended"`    // since the end of the newest partition; negative if it is still to come; 0 if unknown
	Fix        string       `json:"fix"`      // without semicolon; empty if dbbot cannot tell the bounds
}

func checkNextIDs(sequences FixableNames) ops.Finding {
	if sequences.Count == 0 {
		return okFinding("free in the tables that dbbot can read")
	}
	return ops.Finding{
		Severity: ops.Critical, StopsCustomers: true,
		Summary: "inserts fail, because the next value of " + sequences.String() + " already exists in its table",
		Why:     "The sequence is behind its table, so INSERT fails with a duplicate key.",
		Fix:     sequences.fixSQL(),
	}
}

func checkNextPartitions(tables []MissingPartition) ops.Finding {
	if len(tables) == 0 {
		return okFinding("no table lacks one")
	}
	f := ops.Finding{Severity: ops.OK, StopsCustomers: true, Why: "Without a partition for its row, an INSERT fails."}
	var fixes []string
	for _, t := range tables {
		name := ops.PrintableName(t.Name)
		ended := formatAgo(t.SinceEnd, ": the newest ended ")
		switch {
		case t.SinceEnd < 0:
			addProblem(&f, ops.Warning, nil, "the newest partition of %s ends in %s", name, -t.SinceEnd)
		case t.IsCritical:
			addProblem(&f, ops.Critical, nil, "%s has no partition for new rows%s", name, ended)
		default:
			addProblem(&f, ops.Warning, nil, "%s has no partition for new rows%s", name, ended)
		}

		if t.Fix != "" {
			fixes = append(fixes, t.Fix)
		}
	}
	f.Fix = ops.SQL(fixes...)
	return f
}
