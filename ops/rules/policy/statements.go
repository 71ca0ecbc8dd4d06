package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// StatementKinds are the kinds of statements that people may request with /db run, or only "off".
type StatementKinds []string

// The special words in StatementKinds.
const (
	noStatements = "off"
	rowKeyValues = "values" // cards may show the keys of rows even if the keys are no numbers
)

var allStatementKinds = []string{"rows", "upkeep", "rights", "schema"}

// UnmarshalYAML also accepts a single word instead of a list.
func (s *StatementKinds) UnmarshalYAML(decode func(any) error) error {
	var word string
	if decode(&word) == nil {
		*s = StatementKinds{word}
		return nil
	}
	return decode((*[]string)(s))
}

// allowedStatements returns the kinds that the policy allows on a database.
func (p Policy) allowedStatements(t ops.Target) StatementKinds {
	entry, _ := p.findEntry(t.Environment)
	return entry.Run
}

// FindUnsetStatements names the production databases on which people may make changes, but whose policy does not mention /db run.
func (p Policy) FindUnsetStatements(databases []ops.Target) (unset []string) {
	for _, t := range databases {
		entry, _ := p.findEntry(t.Environment)
		if t.IsProduction() && len(entry.Run) == 0 && len(entry.Rules[ops.RiskChange].Allow) > 0 {
			unset = append(unset, t.Database)
		}
	}
	return unset
}

// CheckApprovalRequired returns an error if the policy lets people do something with this risk without an approval.
func (p Policy) CheckApprovalRequired(risk ops.Risk, t ops.Target) error {
	rule := p.Rule(risk, t)
	if rule.Approve != nil || len(rule.Allow) == 0 {
		return nil
	}
	return &ops.Error{
		Message: fmt.Sprintf("This changes privileges on %s, which always needs an approval, but dbbot's policy requires none.", describeTarget(t)),
		Hint:    fmt.Sprintf("dbbot's operator can add approve: to %s in the policy entry for %s.", risk, ops.PrintableName(t.Environment)),
	}
}

// CheckStatementKind returns an error if the policy does not allow a statement. Without run:, it allows none in production, and elsewhere
// only those that another person must approve.
func (p Policy) CheckStatementKind(kind string, risk ops.Risk, t ops.Target) error {
	allowed := p.allowedStatements(t)
	approve := p.Rule(risk, t).Approve
	isApprovedByOthers := approve != nil && !approve.Alone
	if slices.Contains(allowed, kind) || len(allowed) == 0 && !t.IsProduction() && isApprovedByOthers {
		return nil
	}
	return &ops.Error{
		Message: fmt.Sprintf("dbbot's policy does not allow statements of the kind “%s” on %s.", kind, describeTarget(t)),
		Hint:    fmt.Sprintf("dbbot's operator can add run: [%s] to the policy entry for %s.", kind, ops.PrintableName(t.Environment)),
	}
}

// ShowsRowKeys reports whether cards may show keys that could identify people.
func (p Policy) ShowsRowKeys(t ops.Target) bool {
	return slices.Contains(p.allowedStatements(t), rowKeyValues)
}

// checkStatements finds unknown words, and "off" next to other words.
func (v *validator) checkStatements(path string, s StatementKinds) {
	known := append([]string{noStatements, rowKeyValues}, allStatementKinds...)
	for i, word := range s {
		isOffNextToOthers := word == noStatements && len(s) > 1
		if isOffNextToOthers || !slices.Contains(known, word) {
			v.addFault(fmt.Sprintf("%s.run[%d]", path, i), word, "is not a kind of statement",
				"Write off alone, or a list of "+strings.Join(append(allStatementKinds, rowKeyValues), ", ")+".")
		}
	}
}
