package check

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// checkBreakGlassWithAgents notes the one way in which an agent's change runs without a second person.
func (ic installationChecker) checkBreakGlassWithAgents(_ context.Context, report checkReport) {
	rules := ic.EffectivePolicy()
	risks := []ops.Risk{ops.RiskOperate, ops.RiskChange, ops.RiskDestroy}
	allowsBreakGlass := func(d config.Database) bool {
		return slices.ContainsFunc(risks, func(risk ops.Risk) bool {
			approve := rules.Rule(risk, d.Target()).Approve
			return approve != nil && approve.BreakGlass
		})
	}

	if ic.HTTP.Agents != "" && slices.ContainsFunc(ic.Databases, allowsBreakGlass) {
		report.addNote("with break_glass, an approver can run a request of their own agent alone",
			"The agent cannot press the button. To require a second person, remove "+
				ic.Advisor.Choose(hostvar.BreakGlass, "break_glass from the policy")+".")
	}
}
