package command

import "github.com/dbbot/dbbot/ops"

// CopyArg names a restored copy of the database.
const CopyArg = "copy"

// FormatArg with the value CSVFormat asks for the rows of a query as a file. ExactCSVFormat does the same without
// the protection against formulas, and only in a terminal.
const (
	FormatArg      = "format"
	CSVFormat      = "csv"
	ExactCSVFormat = "exact-csv"
)

var QueryInfo = declare(CommandInfo{
	Path: "query", Chapter: "One statement", Risk: ops.RiskRead, Needs: NeedsQueries,
	Summary: "run one SELECT, and see its rows privately",
	Example: "query SELECT status, count(*) FROM orders GROUP BY status shop",
	Args: []Arg{
		{Name: StatementArg, Kind: WordArg, Hint: "one SELECT"},
		{Name: "database", Kind: DatabaseArg, Hint: "where it runs"},
		{Name: CopyArg, Kind: NamedArg, Optional: true, Hint: "read this copy that /db restore has made"},
		{Name: FormatArg, Kind: NamedArg, Hint: "csv sends the rows as a file. Buttons fill this in"},
	},
})

var GrantColumnsInfo = declare(CommandInfo{
	Path: "columns grant", Chapter: "One statement", Risk: ops.RiskChange, Needs: NeedsQueries,
	HelpParent: QueryInfo.Path,
	Summary:    "let queries read new tables and columns, except the hidden ones",
	Example:    "columns grant shop",
	Args:       []Arg{{Name: "database", Kind: DatabaseArg, Hint: "the database with the new columns"}},
})
