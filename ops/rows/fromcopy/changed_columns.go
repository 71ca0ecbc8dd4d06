package fromcopy

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// activityTimeName matches `updatedAt`, `read_at` and `last_login`, after their underscores are removed.
var activityTimeName = lazyregexp.New(`(?i)^(last.+|(date|time)?` +
	`(updated?|modified|changed|edited|touched|read|seen|viewed|used|accessed|synced)(at|on|time|date|timestamp)?)$`)

func isTime(c *relation.Column) bool { return strings.HasPrefix(c.Type, "timestamp") }

func isCreationTime(c *relation.Column) bool {
	return isTime(c) && creationColumnName.MatchString(c.Name)
}

// isActivityTime also accepts a number or a text, if its name ends like that of a time.
func isActivityTime(c *relation.Column) bool {
	isNamedLikeTime := strings.HasSuffix(c.Name, "At") || strings.HasSuffix(c.Name, "_at")
	return (isTime(c) || isNamedLikeTime) && activityTimeName.MatchString(strings.ReplaceAll(c.Name, "_", ""))
}

func (t *tablePair) countChangedColumns(was, now rowDigest) {
	for i, name := range t.countedColumns {
		if !bytes.Equal(was.shortHashAt(i), now.shortHashAt(i)) {
			t.changesByColumn[name]++
		}
	}
}

func (t *tablePair) listChangedColumns() (columns []relation.ChangedColumn) {
	for _, name := range t.countedColumns {
		if rows := t.changesByColumn[name]; rows > 0 {
			column := t.live.FindColumn(name)
			columns = append(columns, relation.ChangedColumn{
				Name:           name,
				Rows:           rows,
				IsActivityTime: isActivityTime(column),
				IsTime:         isTime(column),
			})
		}
	}

	slices.SortStableFunc(columns, CompareChangedColumns)
	return columns
}

// CompareChangedColumns begins with most changes, and ends with the times of activity. Among equals, other times come
// last too, because edits often set one.
func CompareChangedColumns(a, b relation.ChangedColumn) int {
	return cmp.Or(
		compareFalseFirst(a.IsActivityTime, b.IsActivityTime),
		cmp.Compare(b.Rows, a.Rows),
		compareFalseFirst(a.IsTime, b.IsTime),
	)
}

// OmitActivityTimes returns the columns that may be damaged. It keeps the times if nothing else has changed.
func OmitActivityTimes(columns []relation.ChangedColumn) []relation.ChangedColumn {
	others := ops.Filter(columns, func(c relation.ChangedColumn) bool { return !c.IsActivityTime })
	if len(others) == 0 {
		return columns
	}
	return others
}

// CompareDifferences begins with the table that has most missing and changed rows, apart from times of activity.
func CompareDifferences(a, b relation.TableDifference) int {
	return cmp.Compare(estimateDamagedRows(b), estimateDamagedRows(a))
}

func estimateDamagedRows(t relation.TableDifference) int64 {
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
