package releases

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// shortDeploymentPlanView shows the problems of a rollback or a promotion, which release replaces which, and then what
// is OK. The title and the lead of the details are short already.
func shortDeploymentPlanView(details answer.View, next, live vercel.Deployment) *answer.View {
	var problems, evidence []*answer.Section
	for _, part := range details.Parts {
		switch s := part.Section; {
		case s == nil, s.Severity == ops.NoSeverity:
		case s.Severity == ops.OK:
			evidence = append(evidence, requests.AsParagraph(*s))
		default:
			problems = append(problems, requests.AsParagraph(*s))
		}
	}

	short := answer.NewShort(details.Severity, details.Title)
	short.AddSections(problems...)
	short.AddParagraph(ops.NoSeverity, answer.Figure("Goes live", DeploymentName(next)), answer.Figure("Live now", DeploymentName(live)))
	short.AddSections(evidence...)
	short.AddParagraph(ops.NoSeverity, details.Lead)
	short.Notes = details.Notes
	return short
}
