package saved

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

const layoutVersion = 1

// SavedLayout identifies the columns of the saved rows. A renamed column keeps its number, and PostgreSQL never gives
// the number of a dropped column to another one. The layout is the comment of the undo table, as JSON.
type SavedLayout struct {
	Version int                    `json:"version"` // zero if an older version has saved the rows
	OID     int64                  `json:"oid"`     // of the undo table
	Tables  map[string]TableLayout `json:"tables"`

	isRestored bool // a dump was restored since, which gives tables other OIDs and columns other numbers
}

type TableLayout struct {
	OID     int64          `json:"oid"`
	Numbers map[string]int `json:"columns"` // of all columns, by their names
}

// ReadLayout returns a layout without tables if the undo table has none that this version can read.
func (u UndoTable) ReadLayout(ctx context.Context, tx *pgx.Conn) (SavedLayout, error) {
	const layoutSQL = `SELECT $1::regclass::oid::bigint,
		coalesce(pg_catalog.obj_description($1::regclass, 'pg_class'), '')`
	var oid int64
	var comment string
	if err := tx.QueryRow(ctx, connect.MarkOwnQuery(layoutSQL), u.String()).Scan(&oid, &comment); err != nil {
		return SavedLayout{}, err
	}

	var layout SavedLayout
	if json.Unmarshal([]byte(comment), &layout) != nil || layout.Version != layoutVersion {
		return SavedLayout{OID: oid}, nil
	}
	layout.isRestored = layout.OID != oid
	return layout, nil
}

// recordLayout records the columns that the tables have now. The undo table must have no earlier rows.
func (u UndoTable) recordLayout(ctx context.Context, tx *pgx.Conn, tables []*relation.Table) error {
	layout, err := u.ReadLayout(ctx, tx)
	if err != nil {
		return err
	}

	layout.Version = layoutVersion
	layout.Tables = map[string]TableLayout{}
	for _, t := range tables {
		layout.addColumnsOf(t)
	}
	return u.writeLayout(ctx, tx, layout)
}

// extendLayout records the columns of a further statement of a series. It returns an *ops.Error if its rows would
// have a column under another name than the earlier rows, or another column under the same name.
func (u UndoTable) extendLayout(ctx context.Context, tx *pgx.Conn, tables []*relation.Table) error {
	layout, err := u.ReadLayout(ctx, tx)
	if err != nil || layout.Tables == nil {
		return err
	}

	for _, t := range tables {
		if layout.HasNumbersOf(t) && layout.Tables[t.Name].conflictsWith(t) {
			return &ops.Error{
				Message: "A column of " + ops.PrintableName(t.Name) + " was renamed or replaced during the series, " +
					"so dbbot could not undo the whole series. Nothing was changed.",
				Hint: WithoutSeriesHint,
			}
		}
		layout.addColumnsOf(t)
	}
	return u.writeLayout(ctx, tx, layout)
}

func (u UndoTable) writeLayout(ctx context.Context, tx *pgx.Conn, layout SavedLayout) error {
	encoded, err := json.Marshal(layout)
	if err != nil {
		return err
	}
	return connect.ExecScript(ctx, tx, fmt.Sprintf("COMMENT ON TABLE %s IS %s", u, ops.QuoteLiteral(string(encoded))))
}

func (s SavedLayout) addColumnsOf(t *relation.Table) {
	if _, isKnown := s.Tables[t.Name]; !isKnown {
		s.Tables[t.Name] = TableLayout{OID: t.OID, Numbers: map[string]int{}}
	}
	for _, c := range t.Columns {
		s.Tables[t.Name].Numbers[c.Name] = c.Number
	}
}

// HasNumbersOf reports whether the recorded numbers are those of this table. They are not if it was created again.
func (s SavedLayout) HasNumbersOf(t *relation.Table) bool {
	return !s.isRestored && s.Tables[t.Name].OID == t.OID
}

// FindName returns the name that the column with this number had, or "" for a new column.
func (t TableLayout) FindName(number int) string {
	for name, recorded := range t.Numbers {
		if recorded == number {
			return name
		}
	}
	return ""
}

func (t TableLayout) conflictsWith(live *relation.Table) bool {
	for _, c := range live.Columns {
		_, isNameTaken := t.Numbers[c.Name]
		name := t.FindName(c.Number)
		if name != c.Name && (name != "" || isNameTaken) {
			return true
		}
	}
	return false
}
