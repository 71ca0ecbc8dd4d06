package initcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

// defaultPolicyEntry lets everybody request everything, so that people get a card for a lead instead of a refusal. Leads need no
// approval for operations such as a backup. A request of the evening still waits on the next morning.
const defaultPolicyEntry = `  - environments: ["*"]
    read: {allow: [everyone]}
    operate: {allow: [everyone], approve: {by: [leads], count: 1, within: 24h, alone: true}}
    change: {allow: [everyone], approve: {by: [leads], count: 1, within: 24h}}
    destroy: {allow: [everyone], approve: {by: [leads], count: 1, within: 24h}}
    run: [rows, upkeep, rights, schema]
`

// relaxedPolicyEntry returns the entry for staging or development, where only destructive commands need an approval.
// It omits statements about rights, because production may have the same roles. It also omits those about the schema: they would
// need no approval, and a view can show hidden columns of production's data.
func relaxedPolicyEntry(environment string) string {
	return "  - environments: [" + environment + `]
    read: {allow: [everyone]}
    operate: {allow: [everyone]}
    change: {allow: [everyone]}
    destroy: {allow: [everyone], approve: {by: [leads], count: 1, within: 24h}}
    run: [rows, upkeep]
`
}

func isForTests(d config.Database) bool {
	return d.Environment == staging || d.Environment == development
}

// addRelaxedPolicyEntry adds the entry for a database's environment. It leaves a policy alone that somebody has changed.
func addRelaxedPolicyEntry(text string, d config.Database) string {
	if !isForTests(d) || !hasDefaultPolicyEntry(text) || strings.Contains(text, "environments: ["+d.Environment+"]") {
		return text
	}
	firstLine, _, _ := strings.Cut(defaultPolicyEntry, "\n")
	return strings.Replace(text, "\n"+firstLine, "\n"+relaxedPolicyEntry(d.Environment)+firstLine, 1)
}

func hasDefaultPolicyEntry(text string) bool {
	return strings.Contains(strings.ReplaceAll(text, ", break_glass: true", ""), defaultPolicyEntry)
}

func (s *setupRun) findRule(d config.Database, risk ops.Risk) policy.Rule {
	return s.cfg.EffectivePolicy().Rule(risk, d.Target())
}

// breakGlassRule is a rule in which an approver needs the approval of another one.
type breakGlassRule struct {
	risk      ops.Risk
	path      string
	isOn      bool
	isOfLeads bool
}

func (s *setupRun) listBreakGlassRules(d config.Database) (rules []breakGlassRule) {
	for _, risk := range []ops.Risk{ops.RiskChange, ops.RiskDestroy} {
		if required := s.findRule(d, risk).Approve; required != nil && !required.Alone {
			rules = append(rules, breakGlassRule{
				risk: risk, path: s.rulePath(d, risk) + ".approve.break_glass",
				isOn: required.BreakGlass, isOfLeads: slices.Contains(required.By, leadsGroup),
			})
		}
	}
	return rules
}

func (s *setupRun) listBreakGlassRulesOfLeads(d config.Database) []breakGlassRule {
	return ops.Filter(s.listBreakGlassRules(d), func(rule breakGlassRule) bool { return rule.isOfLeads })
}

// listAllBreakGlassRules returns the rules of the leads. If the policy calls its approvers differently,
// it returns theirs.
func (s *setupRun) listAllBreakGlassRules() []breakGlassRule {
	if rules := slices.Concat(ops.Map(s.cfg.Databases, s.listBreakGlassRulesOfLeads)...); len(rules) > 0 {
		return rules
	}
	return slices.Concat(ops.Map(s.cfg.Databases, s.listBreakGlassRules)...)
}

func (s *setupRun) listMissingBreakGlassPaths() []string {
	rules := ops.Filter(s.listAllBreakGlassRules(), func(rule breakGlassRule) bool { return !rule.isOn })
	return ops.Map(rules, func(rule breakGlassRule) string { return rule.path })
}

func (s *setupRun) isBreakGlassOn() bool {
	return len(s.listAllBreakGlassRules()) > 0 && len(s.listMissingBreakGlassPaths()) == 0
}

func (s *setupRun) writeBreakGlass() error {
	return s.writeSettings("true", s.listMissingBreakGlassPaths()...)
}

func (s *setupRun) turnOnBreakGlass(context.Context) error {
	if len(s.listAllBreakGlassRules()) == 0 {
		fmt.Fprintln(s.process.Stderr, "Break glass stays off, because no rule of the policy needs another approver.")
		return nil
	}
	if err := s.writeBreakGlass(); err != nil {
		return err
	}

	fmt.Fprintln(s.process.Stdout, "Break glass is on.")
	return nil
}
