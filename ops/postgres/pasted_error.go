package postgres

import (
	"context"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/errorcause"
)

// ErrorReport is what a database knows about an error that somebody has pasted.
type ErrorReport struct {
	ReportHeader
	Facts   Reading[ErrorFacts]
	NextIDs Reading[FixableNames]
}

// ErrorFacts are the catalogue's facts about the names in an error message.
type ErrorFacts struct {
	Tables          []string         `json:"tables"` // of that name, in any schema
	Constraint      *ErrorConstraint `json:"constraint"`
	Role            *ErrorRole       `json:"role"`
	DamagedTable    string           `json:"damaged"`
	DamagedDatabase string           `json:"damaged_database"` // set if the damaged file belongs to another database
	Databases       []string         `json:"databases"`        // of the server; set if the error names a database
}

type ErrorConstraint struct {
	Table      string `json:"table"`
	Definition string `json:"definition"`
	Sequence   string `json:"sequence"` // gives the values of its first column; empty if there is none
	RepairSQL  string `json:"repair"`   // sets the sequence past the existing values, without semicolon
}

type ErrorRole struct {
	CanLogin     bool         `json:"login"`
	SinceExpiry  ops.Duration `json:"expired"` // since its password expired; 0 if that is still valid
	MayConnectTo bool         `json:"connects"`
}

// ReadErrorFacts looks up the names of an error. Like Status, it never fails.
func (r *Reader) ReadErrorFacts(ctx context.Context, name string, e errorcause.Error) (v ErrorReport) {
	facts := QueryInto("error_facts", &v.Facts)
	for _, key := range []string{"table", "constraint", "role", "file", "database"} {
		var arg []byte
		if e.Names[key] != "" {
			arg = []byte(e.Names[key])
		}
		facts.args = append(facts.args, arg)
	}
	queries := []Query{facts}
	if e.Names["constraint"] != "" {
		queries = append(queries, QueryInto(nextIDsQueryFile, &v.NextIDs).WithArgs(nextIDsInChecklist, "true"))
	}
	v.ReportHeader = r.RunQueries(ctx, name, queries...)
	return v
}

// KnowsNames reports whether the database has an object or a role that the error names.
func (er ErrorReport) KnowsNames() bool {
	f := er.Facts.Value
	return len(f.Tables) > 0 || f.Constraint != nil || f.DamagedTable != "" || f.Role != nil
}

// Explain returns the cause of an error and its fix, as exactly as the facts allow.
func (er ErrorReport) Explain(e errorcause.Error) (cause string, fix ops.Text) {
	cause, fix = e.Explain(e.Cause), ops.Words(e.Explain(e.Fix))
	if e.SQL != "" {
		fix = ops.Textf("%v %v", fix, ops.SQL(e.Explain(e.SQL)))
	}
	if er.At.IsZero() || er.Down != nil || er.Facts.Fault != nil {
		return cause, fix
	}
	f := er.Facts.Value
	switch {
	case e.Names["role"] != "":
		return f.explainLogin(e.Names["role"], cause, fix)
	case f.Constraint != nil:
		return er.explainConstraint(*f.Constraint, cause, fix)
	case f.DamagedTable != "":
		return "The table " + ops.PrintableName(f.DamagedTable) + " is damaged on the server's disk.", fix
	case f.DamagedDatabase != "":
		return "A table of the database " + ops.PrintableName(f.DamagedDatabase) + " is damaged on the server's disk.", fix
	case e.Names["database"] != "" && len(f.Databases) > 0:
		return cause, ops.Textf("This server has %s. %v", strings.Join(f.Databases, ", "), fix)
	case strings.Contains(e.Text, "does not exist") && len(f.Tables) > 0:
		return ops.PrintableName(f.Tables[0]) + " exists here, but not in the search path of the application.",
			ops.Words("Check the schema in the application's DATABASE_URL, and whether the application uses this database.")
	}
	return cause, fix
}

func (e ErrorFacts) explainLogin(name, cause string, fix ops.Text) (exactCause string, exactFix ops.Text) {
	shown := ops.PrintableName(name)
	switch role := e.Role; {
	case role == nil:
		return "This server has no role " + shown + ".",
			ops.Words("Correct the user in the application's DATABASE_URL, or create the role.")
	case !role.CanLogin:
		return "The role " + shown + " may not log in.", ops.SQL("ALTER ROLE " + PrintableIdent(name) + " LOGIN;")
	case role.SinceExpiry > 0:
		return "The password of " + shown + " expired " + role.SinceExpiry.String() + " ago.",
			ops.SQL("ALTER ROLE " + PrintableIdent(name) + " VALID UNTIL 'infinity';")
	case !role.MayConnectTo:
		return "The role " + shown + " has no right to connect to this database.",
			ops.SQL("GRANT CONNECT ON DATABASE … TO " + PrintableIdent(name) + ";")
	}
	return cause + " The role exists and its password has not expired.", fix
}

func (er ErrorReport) explainConstraint(c ErrorConstraint, cause string, fix ops.Text) (exactCause string, exactFix ops.Text) {
	table, sequence := ops.PrintableName(c.Table), ops.PrintableName(c.Sequence)
	isBehind := c.Sequence != "" && slices.Contains(er.NextIDs.Value.First, c.Sequence)
	switch {
	case isBehind:
		cause = "The sequence " + sequence + " is behind its table " + table + ", so new rows get ids that already exist."
		return cause, ops.SQL(c.RepairSQL)
	case c.Sequence != "" && er.NextIDs.Fault != nil:
		cause += " dbbot cannot check whether the sequence " + sequence + " is behind " + table + "."
		return cause, ops.Textf("If it is: %v", ops.SQL(c.RepairSQL))
	}
	return cause + " It belongs to " + table + ": " + ops.Printable(c.Definition, maxDefinitionLength) + ".", fix
}

const maxDefinitionLength = 200
