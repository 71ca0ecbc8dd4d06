package reverse

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// The application may write values that the earlier type of a column rounds, cuts or refuses. This file finds them.

// listNarrowings returns the columns in which the earlier type would round or cut later values.
func (r *Reverse) listNarrowings(file File) (narrowings []Addition) {
	later := file.After.mapByID()
	for _, c := range r.Retyped {
		after := later[c.before.ID]
		usesZone := strings.Contains(string(c.Cast), " AT TIME ZONE ")
		isExact := c.Labels != "" || (c.isLossless() && slices.Contains(integerTypes, c.typeAfter))
		if !c.keepsValues || isExact || (usesZone && c.before.Facts.Type != "date") {
			continue
		}

		value := "t." + c.Column
		lossSQL := fmt.Sprintf("%s::%s::text IS DISTINCT FROM %s::text", c.Cast.Apply(value), after.Facts.Type, value)
		if usesZone {
			lossSQL = fmt.Sprintf("%s::time <> '00:00'", strings.TrimSuffix(c.Cast.Apply(value), "::date"))
		}
		narrowings = append(narrowings, Addition{Table: c.Table, Column: c.Column, IsUnwritten: true, LossSQL: lossSQL})
	}
	return narrowings
}

// findUnfitRowsSQL takes the column, its table, a condition and the cast. It notes the rows for which the cast fails.
const findUnfitRowsSQL = `DECLARE
	later record;
	unfit tid[] := '{}';
BEGIN
	FOR later IN SELECT t.ctid AS place, t.%s AS value FROM %s t WHERE %s LOOP
		BEGIN
			PERFORM %s;
		EXCEPTION WHEN data_exception OR integrity_constraint_violation THEN
			unfit := unfit || later.place;
		END;
	END LOOP;
	PERFORM set_config('dbbot.unfit', unfit::text, true);
END`

// countUnfitRows names the later values that the earlier type refuses.
func (c *counter) countUnfitRows(ctx context.Context, r *Reverse, rows saved.Rows, column RetypedColumn) saved.Count {
	found := saved.Count{Table: column.Table, Column: describeName(column.Column), Reason: saved.UnfitForType}
	conditionSQL := r.Snapshot.BuildIsLaterSQL("t") + " AND " + c.buildIsLaterSQL("t")
	if column.Labels == "" {
		castSQL := column.Cast.Apply("later.value")
		findSQL := fmt.Sprintf(findUnfitRowsSQL, column.Column, column.Table, conditionSQL, castSQL)
		defer c.addSettings(saved.BuildBlockSQL(findSQL))()
		return c.NameLiveRows(ctx, found, column.Table, "t.ctid = ANY (current_setting('dbbot.unfit')::tid[])")
	}

	valuesSQL := "ARRAY[t." + column.Column + "::text]"
	if column.IsArray {
		valuesSQL = "t." + column.Column + "::text::text[]"
	}
	conditionSQL += fmt.Sprintf(" AND NOT array_remove(%s, NULL) <@ ARRAY[%s]::text[]", valuesSQL, column.Labels)
	if t, isSaved := ops.Find(r.Tables, func(t SavedTable) bool { return t.NameAfter == column.Table }); isSaved {
		conditionSQL += " AND NOT " + rows.BuildHasSavedValueSQL(t.Table, column.Column)
	}
	return c.NameLiveRows(ctx, found, column.Table, conditionSQL)
}
