package rehearse

import (
	"slices"

	"github.com/dbbot/dbbot/ops/migrate/lint"
)

// comparedRules are the linter's rules about things that the comparison has read from PostgreSQL.
var comparedRules = []string{"policy-changed", "sequence-ends-early"}

// ReviewFindings lets PostgreSQL overrule the linter's predictions of errors. The zero Trace stands for no rehearsal.
// Afterwards, a prediction of a schema error is only severe if it is certain.
func (t *Trace) ReviewFindings(findings []lint.Finding) (reviewed []lint.Finding) {
	for _, f := range findings {
		if t.isRefuted(f) || t.Comparison != nil && f.AllowReason == "" && slices.Contains(comparedRules, f.Rule) {
			continue
		}

		switch {
		case !f.PredictsSchemaError():
		case t.hasPassed(f):
			f.Level, f.IsCertain = lint.Warning, false
			f.Why = "The statement succeeded in a rehearsal, but that copy differed from the real database."
		case !f.IsCertain && f.Rule == "does-not-fit":
			f.Level = lint.Warning
			f.Why = "The statement may fail. Earlier statements can change that, so only a rehearsal can tell."
		}
		reviewed = append(reviewed, f)
	}
	return reviewed
}

// isRefuted reports whether the finding predicts an error that the rehearsal would have shown.
func (t *Trace) isRefuted(f lint.Finding) bool {
	if !t.hasPassed(f) {
		return false
	}

	lacksRightOnTable := f.Rule == "lacks-right" && f.PredictsRefusal() && f.Table != ""
	needsSuperuser := f.Rule == "needs-superuser" // providers let other roles create many extensions
	return f.PredictsSchemaError() && (t.IsExactCopy || !f.IsCertain) || (lacksRightOnTable || needsSuperuser) && t.HadRealRights
}

// hasPassed reports whether the statement of the finding succeeded in the rehearsal.
func (t *Trace) hasPassed(f lint.Finding) bool {
	if f.Step >= len(t.Steps) || f.Statement < 0 {
		return false
	}

	step := t.Steps[f.Step]
	return step.RefusalReason == "" && f.Statement < len(step.Statements)
}
