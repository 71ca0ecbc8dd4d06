package edit

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// ChangedColumn has other values than in the copy.
type ChangedColumn struct {
	Name string
	Rows int64

	IsActivityTime bool // it says when a row was last edited or used, so ordinary work changes it

	isTime bool
}

// activityTimeName matches `updatedAt`, `read_at` and `last_login`, after their underscores are removed.
var activityTimeName = lazyregexp.New(`(?i)^(last.+|(date|time)?` +
	`(updated?|modified|changed|edited|touched|read|seen|viewed|used|accessed|synced)(at|on|time|date|timestamp)?)$`)

func (c *column) isTime() bool { return strings.HasPrefix(c.Type, "timestamp") }

func (c *column) isCreationTime() bool { return c.isTime() && creationColumnName.MatchString(c.Name) }

// isActivityTime also accepts a number or a text, if its name ends like that of a time.
func (c *column) isActivityTime() bool {
	isNamedLikeTime := strings.HasSuffix(c.Name, "At") || strings.HasSuffix(c.Name, "_at")
	return (c.isTime() || isNamedLikeTime) && activityTimeName.MatchString(strings.ReplaceAll(c.Name, "_", ""))
}

func (t *tablePair) countChangedColumns(was, now rowDigest) {
	for i, name := range t.countedColumns {
		if !bytes.Equal(was.shortHashAt(i), now.shortHashAt(i)) {
			t.changesByColumn[name]++
		}
	}
}

func (t *tablePair) listChangedColumns() (columns []ChangedColumn) {
	for _, name := range t.countedColumns {
		if rows := t.changesByColumn[name]; rows > 0 {
			column := t.live.findColumn(name)
			columns = append(columns, ChangedColumn{
				Name:           name,
				Rows:           rows,
				IsActivityTime: column.isActivityTime(),
				isTime:         column.isTime(),
			})
		}
	}

	slices.SortStableFunc(columns, CompareChangedColumns)
	return columns
}

// CompareChangedColumns begins with most changes, and ends with the times of activity. Among equals, other times come
// last too, because edits often set one.
func CompareChangedColumns(a, b ChangedColumn) int {
	return cmp.Or(
		compareFalseFirst(a.IsActivityTime, b.IsActivityTime),
		cmp.Compare(b.Rows, a.Rows),
		compareFalseFirst(a.isTime, b.isTime),
	)
}

// OmitActivityTimes returns the columns that may be damaged. It keeps the times if nothing else has changed.
func OmitActivityTimes(columns []ChangedColumn) []ChangedColumn {
	others := ops.Filter(columns, func(c ChangedColumn) bool { return !c.IsActivityTime })
	if len(others) == 0 {
		return columns
	}
	return others
}

// CompareDifferences begins with the table that has most missing and changed rows, apart from times of activity.
func CompareDifferences(a, b TableDifference) int {
	return cmp.Compare(b.estimateDamagedRows(), a.estimateDamagedRows())
}

func (t TableDifference) estimateDamagedRows() int64 {
	var changes int64
	for _, column := range t.ChangedColumns {
		if !column.IsActivityTime {
			changes += column.Rows
		}
	}
	return t.MissingRows + min(changes, t.ChangedRows)
}

func compareFalseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
