package query

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/text/secrets"
)

// Pattern names columns to hide. Each part is a name in any letter case, or * for all.
type Pattern struct{ Schema, Table, Column string }

// ParsePattern reads table.column or schema.table.column. Names may stand in double quotes.
func ParsePattern(text string) (_ Pattern, isValid bool) {
	parts := strings.Split(text, ".")
	for i, part := range parts {
		parts[i] = strings.Trim(strings.TrimSpace(part), `"`)
	}
	if len(parts) == 2 {
		parts = slices.Insert(parts, 0, "*")
	}
	if len(parts) != 3 || slices.Contains(parts, "") {
		return Pattern{}, false
	}
	return Pattern{parts[0], parts[1], parts[2]}, true
}

func (p Pattern) String() string {
	return strings.TrimPrefix(p.Schema+"."+p.Table+"."+p.Column, "*.")
}

func (p Pattern) matches(table relationName, column string) bool {
	matchesName := func(pattern, name string) bool { return pattern == "*" || strings.EqualFold(pattern, name) }
	return matchesName(p.Schema, table.Schema) && matchesName(p.Table, table.Name) && matchesName(p.Column, column)
}

// markHiddenColumns hides what the configuration names, what looks secret, and what is computed from those. A search
// column that a trigger or the application fills may be computed from any text, so dbbot guesses that it is.
func (d Database) markHiddenColumns(table Table) {
	hasHiddenText := slices.ContainsFunc(table.Columns, func(c TableColumn) bool {
		return c.IsText && table.isListedIn(d.Hide, c.Name)
	})
	secretNames := d.listSecretColumns(table)

	for i, c := range table.Columns {
		isListed := table.isListedIn(d.Hide, c.Name)
		isSecret := slices.Contains(secretNames, c.Name)
		mayIndexHiddenText := c.IsSearchColumn && c.Sources == nil && hasHiddenText
		isGuessed := (isSecret || mayIndexHiddenText) && !table.isListedIn(d.Show, c.Name)
		isTemporary := strings.HasPrefix(c.Name, ownership.TemporaryPrefix) // its later name may be hidden

		table.Columns[i].IsHidden = isListed || isGuessed || isTemporary
		table.Columns[i].hasOrdinaryName = isSecret && !isListed && !secrets.IsNameOfSecretColumn(table.Name, c.Name)
	}

	hidden := table.HiddenColumns() // no generated column can use another one
	for i, c := range table.Columns {
		usesHidden := ops.ContainsAny(c.Sources, hidden)
		table.Columns[i].IsHidden = c.IsHidden || usesHidden
	}
}

// listSecretColumns returns the columns that look secret, and those that refer to such a column.
func (d Database) listSecretColumns(table Table) []string {
	columns := ops.Map(table.Columns, func(c TableColumn) secrets.Column { return c.Column })
	names := secrets.ListSecretColumns(table.Name, columns)
	for _, r := range table.References {
		isShown := Table{relationName: r.relationName}.isListedIn(d.Show, r.TargetColumn)
		if !isShown && slices.Contains(secrets.ListSecretColumns(r.Name, r.TargetColumns), r.TargetColumn) {
			names = append(names, r.Column)
		}
	}
	return names
}

func (t Table) isListedIn(patterns []Pattern, column string) bool {
	return slices.ContainsFunc(patterns, func(p Pattern) bool { return t.matchesPattern(p, column) })
}
