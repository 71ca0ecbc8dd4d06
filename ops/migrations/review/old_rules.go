package review

import (
	"slices"

	"github.com/dbbot/dbbot/ops/migrations/review/definition"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
)

// maskOldRules hides the secrets in the policies and views that findings quote from the real database. The rule after
// the files can have parts of the old one.
func (e Evidence) maskOldRules() {
	quotesRule := func(f lint.Finding) bool { return f.Before+f.After != "" }
	if !slices.ContainsFunc(e.Findings, quotesRule) {
		return
	}

	var files []string
	for _, step := range e.TracedSteps {
		files = append(files, step.Step.File().GetShownSQL())
	}

	mask := definition.NewMask(files)
	for i, f := range e.Findings {
		e.Findings[i].Before = mask.Apply(f.Before)
		e.Findings[i].After = mask.Apply(f.After)
	}
}
