package fromcopy

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// A column with a new name or type may have other values too, such as cents in place of euros. The later files say
// whether it has. If they do not explain the change, the rows that both tables have are the only evidence.

// checkAlteredColumns returns the columns that may have other values now. It adds the others to AlteredColumns.
func (c *comparison) checkAlteredColumns(ctx context.Context, pair *tablePair) (misfits []Misfit, _ error) {
	var compared []relation.AlteredColumn
	for _, name := range pair.columns {
		altered := pair.describeAlteration(name)
		history := pair.traceColumn(altered.CopiedName)
		isOtherColumn := history.name != name && history.name != altered.CopiedName
		isAltered := altered.CopiedName != name || altered.NewType != ""
		isExplained := history.name == name && (altered.NewType == "" || history.isCast) && !history.hasGaps
		canBeSet := !slices.Contains(pair.live.KeyColumns, name)

		switch {
		case pair.newValuesSQL[name] != "":
		case isOtherColumn && canBeSet:
			misfits = append(misfits, pair.newQuestion(altered, "is another column than in the copy"))
		case !isAltered:
		case !canBeSet:
			altered.IsConfirmed = true // dbbot finds the rows by these values
			pair.AlteredColumns = append(pair.AlteredColumns, altered)
		case history.writtenBy != "":
			reason := describe(altered) + ", and " + ops.PrintableName(history.writtenBy) + " has written to it"
			misfits = append(misfits, pair.newQuestion(altered, reason))
		default:
			altered.IsExplained = isExplained
			compared = append(compared, altered)
		}
	}

	found, err := c.compareAlteredColumns(ctx, pair, compared)
	return append(misfits, found...), err
}

func (t *tablePair) describeAlteration(name string) relation.AlteredColumn {
	copied := t.copied.FindColumn(name)
	live := t.live.FindColumn(name)
	altered := relation.AlteredColumn{Name: name, CopiedName: cmp.Or(copied.StoredName, name)}
	if live.Type != copied.Type {
		altered.NewType = live.DeclaredType
	}
	return altered
}

func describe(a relation.AlteredColumn) string {
	if a.NewType != "" {
		return "has a new type"
	}
	return "was renamed"
}

func (t *tablePair) newQuestion(altered relation.AlteredColumn, reason string) Misfit {
	return Misfit{t.Table, altered.Name, reason, FormatComputedValue(altered.CopiedName)}
}

// FormatComputedValue returns the placeholder for a value that follows from a column of the copy.
func FormatComputedValue(copiedName string) string {
	return "<" + sqltree.QuoteIdentifier(copiedName) + ", or SQL on it>"
}

func (c *comparison) compareAlteredColumns(
	ctx context.Context, pair *tablePair, columns []relation.AlteredColumn,
) (misfits []Misfit, _ error) {
	if len(columns) == 0 {
		return nil, nil
	}
	names := ops.Map(columns, func(a relation.AlteredColumn) string { return a.Name })
	examples, err := c.readExamples(ctx, pair, names, names)
	if err != nil {
		return nil, err
	}

	for position, altered := range columns {
		values := countValues(examples, position)
		altered.DifferingRows, altered.ComparedRows = values.differingRows, len(examples)

		switch {
		case altered.IsExplained: // but a script beside the files may have converted the values
			altered.IsConfirmed = !values.lookComputed() || 2*values.differingRows <= len(examples)
			pair.AlteredColumns = append(pair.AlteredColumns, altered)
		case values.lookComputed():
			reason := describe(altered) + ", and the remaining rows have other values than in the copy"
			misfits = append(misfits, pair.newQuestion(altered, reason))
		case len(examples) == 0 && altered.NewType != "":
			reason := describe(altered) + ", and no remaining row shows how its values were converted"
			misfits = append(misfits, pair.newQuestion(altered, reason))
		default:
			altered.IsConfirmed = values.differingRows == 0 && len(examples) >= minMatchingRows
			pair.AlteredColumns = append(pair.AlteredColumns, altered)
		}
	}
	return misfits, nil
}

// valueCounts has, for each value of a column of the copy, the numbers of rows that have kept it and that have not.
type valueCounts struct {
	kept, changed map[string]int
	differingRows int
}

func countValues(examples []rowExample, position int) valueCounts {
	counts := valueCounts{kept: map[string]int{}, changed: map[string]int{}}
	for _, e := range examples {
		value := e.copied.at(position)
		if value == e.live.at(position) {
			counts.kept[value]++
		} else {
			counts.changed[value]++
			counts.differingRows++
		}
	}
	return counts
}

// lookComputed reports whether a value was replaced in all its rows. The application does that to rare values too, so
// these count only if few others have stayed: most computations keep zero and NULL.
func (v valueCounts) lookComputed() bool {
	for value, rows := range v.changed {
		if v.kept[value] == 0 && (rows >= minMatchingRows || len(v.kept) < minMatchingRows) {
			return true
		}
	}
	return false
}

// checkCasts finds the NarrowedColumns. It also lets dbbot read the old values of a column that no cast converts, such
// as words that became numbers. People can then convert them with an assignment.
func (c *comparison) checkCasts(ctx context.Context, pair *tablePair) error {
	const savepointSQL = "SAVEPOINT dbbot_cast"
	const castsSQL = "SELECT pg_catalog.count(%s), pg_catalog.bool_or(%s) IS TRUE FROM %s t"
	for _, name := range pair.columns {
		copied := pair.copied.FindColumn(name)
		if copied.ConvertTo == "" {
			continue
		}
		if err := connect.ExecScript(ctx, c.copied.Conn, savepointSQL); err != nil {
			return err
		}

		sql := fmt.Sprintf(castsSQL, pair.copied.RowTextSQL(name), isCutSQL(copied, "t"), pair.copied.Name)
		err := c.copied.Conn.QueryRow(ctx, connect.MarkOwnQuery(sql)).Scan(nil, &copied.IsNarrowed)
		state := connect.SQLState(err)
		if isValueError(err) || state == pgerrcode.CannotCoerce || state == pgerrcode.UndefinedFunction {
			copied.ConvertTo = ""
			copied.IsNarrowed = state == pgerrcode.NumericValueOutOfRange
		} else if err != nil {
			return err
		}

		if slices.Contains(pair.copied.KeyColumns, name) && (copied.IsNarrowed || copied.ConvertTo == "") {
			pair.SkipReason = "the new type of its primary key cannot hold all old values"
		} else if copied.IsNarrowed {
			narrowed := relation.NarrowedColumn{
				Name:    name,
				OldType: copied.DeclaredType,
				NewType: pair.live.FindColumn(name).DeclaredType,
			}
			pair.NarrowedColumns = append(pair.NarrowedColumns, narrowed)
		}

		err = connect.ExecScript(ctx, c.copied.Conn, "ROLLBACK TO "+savepointSQL, "RELEASE "+savepointSQL)
		if err != nil {
			return err
		}
	}
	return nil
}

// isCutSQL returns a condition: the value of the copy does not survive a cast to the live type and back.
func isCutSQL(c *relation.Column, alias string) string {
	if slices.Contains([]string{"", "text", "jsonb", "uuid"}, c.ConvertTo) { // these change at most the spelling
		return "false"
	}
	return fmt.Sprintf("%s::%s::%s <> %[1]s", c.ValueSQL(alias), c.ConvertTo, c.Type)
}
