// Package savedrows words what an Undo does with rows, on its card and in its result.
// Migrations and row fixes share it. Read savedrows.go first, and then reasons.go.
package savedrows

import (
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// maxLines limits the sentences about named rows. The last line counts the rows of the others.
const maxLines = 8

// Tense says whether an Undo has run.
type Tense int

// An Undo's card has the forecast, and its result the outcome.
const (
	Forecast Tense = iota
	Result
)

// returnFormats have a sentence for each Tense.
var returnFormats = map[saved.Kind][2]string{
	saved.Updated:  {"It returns the old values to %s.", "It has returned the old values to %s."},
	saved.Deleted:  {"It brings back %s.", "It has brought back %s."},
	saved.Inserted: {"It removes %s that the change added.", "It has removed %s that the change added."},
}

// DescribeReturned returns a sentence for each kind of the rows that return.
func DescribeReturned(outcome saved.Outcome, tense Tense) (sentences []string) {
	for _, kind := range []saved.Kind{saved.Updated, saved.Deleted, saved.Inserted} {
		counts := ops.Filter(outcome.Returned, func(c saved.Count) bool { return c.Kind == kind })
		if len(counts) > 0 {
			rows := answer.JoinNames(ops.Map(counts, formatRows))
			sentences = append(sentences, fmt.Sprintf(returnFormats[kind][tense], rows))
		}
	}
	return sentences
}

// FormatRowCount returns "3 rows", or says that the number is not exact.
func FormatRowCount(count saved.Count) string {
	rows := answer.FormatGroupedCount(count.Rows, "row")
	switch {
	case count.IsUnknown:
		return "an unknown number of rows"
	case count.IsUpperLimit:
		return "at most " + rows
	}
	return rows
}

func formatRows(count saved.Count) string {
	return FormatRowCount(count) + " of " + count.Table.Describe()
}

// DescribeColumn returns "orders.note", or only the table.
func DescribeColumn(count saved.Count) string {
	return strings.TrimSuffix(count.Table.Describe()+"."+count.Column, ".")
}

// FillNamedRows lets a section name the rows that people must check. It returns nil if there are none.
func FillNamedRows(section answer.Section, counts []saved.Count, tense Tense) *answer.Section {
	lines := answer.NonEmptyLines(DescribeNamed(counts, tense)...)
	if len(lines) == 0 {
		return nil
	}

	section.Severity = ops.Warning
	section.Summary = lines[0]
	section.Lines = lines[1:]
	return &section
}

// DescribeNamed returns a sentence for each count, with the keys that a channel may see.
func DescribeNamed(counts []saved.Count, tense Tense) []string {
	counts = mergeKinds(counts)
	if len(counts) <= maxLines {
		return ops.Map(counts, func(c saved.Count) string { return describeCount(c, tense) })
	}

	others := ops.Map(counts[maxLines-1:], formatRows)
	return append(DescribeNamed(counts[:maxLines-1], tense), "Also check "+answer.JoinNames(others)+".")
}

// mergeKinds adds up the rows of a table that are named for the same reason.
func mergeKinds(counts []saved.Count) []saved.Count {
	groups := ops.GroupBy(counts, func(c saved.Count) [4]string {
		return [4]string{string(c.Table), c.Column, string(c.Reason), c.Rule}
	})
	return ops.Map(groups, func(group []saved.Count) saved.Count {
		merged := group[0]
		for _, other := range group[1:] {
			merged.Rows += other.Rows
			merged.Keys = ops.AppendNew(merged.Keys, other.Keys...)
			merged.IsUnknown = merged.IsUnknown || other.IsUnknown
			merged.IsUpperLimit = merged.IsUpperLimit || other.IsUpperLimit
		}
		return merged
	})
}

func describeCount(count saved.Count, tense Tense) string {
	sentence := explain(count, tense)
	if len(count.Keys) == 0 {
		return sentence + "."
	}

	keys := strings.Join(count.Keys, ", ")
	if more := count.Rows - int64(len(count.Keys)); more > 0 {
		keys += " and " + answer.GroupThousands(more) + " more"
	}
	return sentence + ": " + keys + "."
}
