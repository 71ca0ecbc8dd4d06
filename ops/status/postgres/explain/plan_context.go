package explain

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
)

// PlanContext describes the tables of a plan, and the code of others that PostgreSQL might run while it makes the plan.
type PlanContext struct {
	SearchPathSQL     string      `json:"path"`     // the statement that sets a search path on which more tables are found; may be empty
	UserCode          []string    `json:"code"`     // functions and other code of the database's users; five at most
	TrigramSchema     string      `json:"trigrams"` // of the extension pg_trgm, quoted for SQL; empty if it is not installed
	HypoPGSchema      string      `json:"hypopg"`   // the same for hypopg; also empty if dbbot's role may not use the schema
	Tables            []PlanTable `json:"tables"`
	WorkMem           ops.Bytes   `json:"work_mem"`
	HashMemMultiplier float64     `json:"hash_mem"` // a hash table may use this many times WorkMem

	ResultTypes map[string]string `json:"results"` // of the functions that policies call, by schema.name
}

// PlanTable is a table or view that a statement reads, directly or through a view.
type PlanTable struct {
	Schema       string            `json:"schema"`
	Name         string            `json:"name"`
	SQL          string            `json:"sql"`     // schema and name, quoted for SQL
	Rows         float64           `json:"rows"`    // as of the last ANALYZE; below 0 if the table was never analysed
	IsNamed      bool              `json:"named"`   // the statement itself names it
	MayUseSchema bool              `json:"entered"` // dbbot's role may use the schema
	MayRead      bool              `json:"read"`    // dbbot's role may read the table
	ColumnTypes  map[string]string `json:"types"`
	Indexes      []PlanIndex       `json:"indexes"`

	Pages          float64            `json:"pages"`
	LargestShares  map[string]float64 `json:"shares"`     // by column: the share of the rows that have its most common value
	IsVacuumed     bool               `json:"vacuumed"`   // for most pages, an index can answer without the table
	IsInPath       bool               `json:"visible"`    // its name without a schema means this table
	IsFiltered     bool               `json:"filtered"`   // row security applies to dbbot's role
	InvokerViewSQL string             `json:"definition"` // of a view that reads its tables under the policies of its reader
	Policy         RowPolicy          `json:"policy"`
}

type PlanIndex struct {
	Name      string   `json:"name"`
	Columns   []string `json:"columns"` // "" for an expression
	IsUnique  bool     `json:"unique"`
	IsGIN     bool     `json:"gin"`
	IsSpecial bool     `json:"special"` // it is partial, or has an unusual order of NULL values
}

// forbidsAllTables reports whether a statement names tables, and the role may read none of them.
func (p PlanContext) forbidsAllTables() bool {
	named := ops.Filter(p.Tables, func(t PlanTable) bool { return t.IsNamed })
	return len(named) > 0 && !slices.ContainsFunc(named, func(t PlanTable) bool { return t.MayUseSchema && t.MayRead })
}

// isFiltered reports whether row security applies to dbbot's own role.
func (p PlanContext) isFiltered() bool {
	return slices.ContainsFunc(p.Tables, func(t PlanTable) bool { return t.IsFiltered })
}
