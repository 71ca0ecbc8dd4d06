package migrations

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// chooseValues asks for a value if a required column returns to rows that are newer than the migration. No
// constant fits a unique column.
func chooseValues(since reverse.LaterWrites, wanted wantedSteps) (choices reverse.Choices, _ error) {
	choices.AppliesDeletions = since.Rows.MayLackParents()
	typed, err := parseAssignments(wanted.assignments)
	if err != nil {
		return choices, err
	}

	choices.Values = map[string]string{}
	var missing []reverse.NewRows
	for _, count := range since.NewRows {
		value, isTyped := findTypedValue(typed, count.Label)
		if isTyped {
			choices.Values[count.Label] = value
		} else if count.IsRequired && !count.HasDefault && !count.IsUnique && !count.IsUnknown {
			missing = append(missing, count)
		}
	}

	switch {
	case len(missing) > 0:
		return choices, newMissingValuesError(missing, wanted)
	case len(typed) > 0:
		return choices, &ops.Error{
			Message: "set= names a column that needs no value.",
			Hint:    "Request it without set=. dbbot then names the columns that need one.",
		}
	}
	return choices, nil
}

// findTypedValue removes the column from typed. People may leave out the quotes of its name.
func findTypedValue(typed map[string]string, label string) (_ string, isTyped bool) {
	for name, value := range typed {
		if strings.EqualFold(name, label) {
			delete(typed, name)
			return value, true
		}
	}
	return "", false
}

func newMissingValuesError(missing []reverse.NewRows, wanted wantedSteps) error {
	var sentences []string
	assignments := answer.NonEmptyLines(wanted.assignments)
	for _, count := range missing {
		sentences = append(sentences, fmt.Sprintf("%s of %s is required, and has no value in %s written since.",
			count.Column, count.Table.Describe(), answer.FormatGroupedCount(count.Rows, "row")))
		assignments = append(assignments, answer.PlainText(count.Label+" = '"+valuePlaceholder+"'"))
	}

	call := ops.CommandCall{Path: command.MigrateDownInfo.Path, Args: maps.Clone(wanted.typedArgs)}
	call.Args[command.UndoValuesArg.Name] = answer.JoinTexts(", ", assignments...).String()
	return ops.NewError(
		ops.Words("Which value should the newer rows get? Nothing was requested yet. "+strings.Join(sentences, " ")),
		ops.Textf("Give them a constant: %v", ops.Code("/db "+command.FormatCall(call))), nil)
}

// valuePlaceholder stands in a printed command for what people must type.
const valuePlaceholder = "…"

// parseAssignments reads "orders.note = 'none', orders.size = 0". It accepts only constants, because SQL that nobody
// has merged must not meet the copied rows of a rehearsal.
func parseAssignments(text string) (valuesByLabel map[string]string, _ error) {
	if text == "" {
		return nil, nil
	}
	refusal := &ops.Error{
		Message: "set= needs a constant for each column.",
		Hint:    "For example: orders.note = 'unknown', orders.size = 0",
	}

	text = strings.NewReplacer("‘", "'", "’", "'", "“", `"`, "”", `"`).Replace(text)
	statements := script.Parse([]byte("UPDATE t SET " + text)).Statements
	if len(statements) != 1 || statements[0].Node.GetUpdateStmt().GetWhereClause() != nil {
		return nil, refusal
	}

	valuesByLabel = map[string]string{}
	for _, node := range statements[0].Node.GetUpdateStmt().GetTargetList() {
		target := node.GetResTarget()
		value, isConstant := formatConstant(target.GetVal().GetAConst())
		if !isConstant || value == valuePlaceholder {
			return nil, refusal
		}
		names := slices.Concat([]string{target.GetName()}, sqltree.StringValues(target.GetIndirection()))
		valuesByLabel[strings.Join(names, ".")] = value
	}
	return valuesByLabel, nil
}

func formatConstant(constant *pg.A_Const) (_ string, isConstant bool) {
	switch value := constant.GetVal().(type) {
	case *pg.A_Const_Sval:
		return value.Sval.GetSval(), true
	case *pg.A_Const_Ival:
		return fmt.Sprint(value.Ival.GetIval()), true
	case *pg.A_Const_Fval:
		return value.Fval.GetFval(), true
	case *pg.A_Const_Boolval:
		return fmt.Sprint(value.Boolval.GetBoolval()), true
	}
	return "", false
}
