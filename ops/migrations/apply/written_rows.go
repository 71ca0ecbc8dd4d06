package apply

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// WrittenRows has the numbers that PostgreSQL has reported for the statements of the finished files. They do not
// include the rows that triggers and foreign keys have changed.
type WrittenRows struct {
	writes       []write
	isIncomplete bool // other statements may have written too, for example a DO block
}

type write struct {
	table, tag string
	rows       int64
}

// writeFormats has the words for each command tag that counts written rows.
var writeFormats = map[string]string{
	"INSERT": "inserted %s into %s",
	"UPDATE": "updated %s of %s",
	"DELETE": "deleted %s of %s",
	"MERGE":  "changed %s of %s",
}

// addFile takes the numbers in the command tags by the index of the statement.
func (w *WrittenRows) addFile(file script.Script, affectedRows map[int]int64) {
	rollsBack := slices.ContainsFunc(file.Statements, func(s script.Statement) bool { return s.Tag == "ROLLBACK" })
	if rollsBack || file.ParseError != "" {
		w.isIncomplete = true
		return
	}

	for n, s := range file.Statements {
		all := effects.NewReader(nil).ReadFile("", script.Script{Statements: file.Statements[n : n+1]})
		written := ops.Filter(all, effects.Effect.WritesRows)
		runsCode := slices.Contains([]string{"SELECT", "CALL", "DO", "EXECUTE"}, s.Tag) &&
			slices.ContainsFunc(all, func(e effects.Effect) bool { return e.Is(effects.Unknown, effects.Call) })
		// A write in a WITH clause has its own node for its table, and its rows are not in the command tag.
		isOtherWrite := func(e effects.Effect) bool { return e.Table != written[0].Table }

		rows, hasRun := affectedRows[n]
		switch {
		case len(written) == 0 && !runsCode:
		case !hasRun || writeFormats[s.Tag] == "" || slices.ContainsFunc(written, isOtherWrite):
			w.isIncomplete = true
		case s.Tag == "INSERT" && len(written) > 1: // ON CONFLICT DO UPDATE
			w.writes = append(w.writes, write{table: written[0].TableKey(), tag: "MERGE", rows: rows})
		default:
			w.writes = append(w.writes, write{table: written[0].TableKey(), tag: s.Tag, rows: rows})
		}
	}
}

// String returns "It updated 120 rows of polls, and deleted 3 rows of tags." It is empty if nothing was counted.
func (w WrittenRows) String() string {
	const maxShownCounts = 5
	groups := ops.GroupBy(w.writes, func(w write) [2]string { return [2]string{w.table, w.tag} })
	if len(groups) == 0 {
		return ""
	}

	counts := ops.Map(groups[:min(len(groups), maxShownCounts)], describeWrites)
	if last := len(counts) - 1; last > 0 {
		counts[last] = "and " + counts[last]
	}
	sentence := "It " + strings.Join(counts, ", ") + "."
	if w.isIncomplete || len(groups) > maxShownCounts {
		sentence += " Other statements may have changed more rows."
	}
	return sentence
}

// describeWrites adds up the statements that have one table and one tag.
func describeWrites(writes []write) string {
	var total, largest int64
	for _, w := range writes {
		total += w.rows
		largest = max(largest, w.rows)
	}

	first := writes[0]
	count := ops.GroupThousands(total) + ops.Plural(int(total), " row", " rows")
	mayRepeatRows := largest < total && (first.tag == "UPDATE" || first.tag == "MERGE")
	switch {
	case total == 0:
		count = "no rows"
	case mayRepeatRows:
		count = "up to " + count
	}
	return fmt.Sprintf(writeFormats[first.tag], count, ops.PrintableName(strings.TrimPrefix(first.table, "public.")))
}
