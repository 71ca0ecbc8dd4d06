package check

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/token"
)

// checkTokens reports whether the hosts of repositories and Vercel accept their tokens, and until when.
func (ic installationChecker) checkTokens(ctx context.Context, report checkReport) {
	for _, state := range services.ReadTokens(ctx, ic.Config) {
		reportToken(report, state, time.Now())
	}
}

func reportToken(report checkReport, state token.State, now time.Time) {
	switch {
	case state.IsRefused:
		f := report.addError(state.Err)
		f.Summary = state.Service + " refuses " + state.Variable + ", so " + state.Loss.String()
		if state.Loss < token.LosesMigrations {
			f.Severity = ops.Warning
		}
	case state.ExpiresSoon(now):
		report.addWarning(state.WarnOfExpiry(), state.AdviseReplacement())
	case !state.ExpiresAt.IsZero():
		report.addOK(state.DescribeExpiry())
	case state.Err != nil: // the checks of the repository and the project judge the error
		report.addNote("it is not known when "+state.Variable+" expires. "+ops.ErrorMessage(state.Err, ""), "")
	default:
		report.addNote(state.Service+" does not tell when "+state.Variable+" expires, so dbbot cannot warn of it", "")
	}
}
