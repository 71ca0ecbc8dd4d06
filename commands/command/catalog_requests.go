package command

import "github.com/dbbot/dbbot/ops"

var AgentInfo = declare(CommandInfo{
	Path: "agent", Chapter: "dbbot itself", Risk: ops.RiskRead, OnlyInSlack: true, Needs: NeedsAgents,
	Summary: "a token for your own coding agent, and how to set it up",
	Example: "agent",
	Aliases: []string{"mcp", "agent token", "coding agent"},
})

var AgentListInfo = declare(CommandInfo{
	Path: "agent list", Chapter: "dbbot itself", Risk: ops.RiskRead, OnlyInSlack: true, Needs: NeedsAgents,
	HelpParent: AgentInfo.Path,
	Summary:    "the tokens of your coding agents, with a button to revoke each",
	Example:    "agent list",
})

var AgentRevokeInfo = declare(CommandInfo{
	Path: "agent revoke", Chapter: "dbbot itself", Risk: ops.RiskRead, OnlyInSlack: true, Needs: NeedsAgents,
	HelpParent: AgentInfo.Path,
	Summary:    "makes the token of a coding agent invalid",
	Example:    "agent revoke k3f9ab",
	Args:       []Arg{{Name: "id", Kind: WordArg, Hint: "the token's name in /db agent list"}},
})

var auditPeriodArg = Arg{
	Name:     "period",
	Kind:     PeriodArg,
	Optional: true,
	Hint:     "only events of this time: yesterday, since monday, 30d or this month",
}

// ExportWord takes the place of a person or a request in AuditInfo, and asks for the log as a file.
const ExportWord = "export"

var AuditInfo = declare(CommandInfo{
	Path: "audit", Chapter: "Who did what", Risk: ops.RiskRead,
	Summary: "who did what, and who was refused",
	Example: "audit shop",
	Aliases: []string{"audit log", "audit trail", "audit history", "who did what"},
	Args: []Arg{
		{Name: "database", Kind: DatabaseArg, Optional: true, Hint: "only events on this database"},
		{
			Name:     "person|request",
			Kind:     WordArg,
			Optional: true,
			Hint:     "only events of this person or request. The word export sends you the log as a file",
		},
		auditPeriodArg,
	},
})

var AuditApprovalsInfo = declare(CommandInfo{
	Path: "audit approvals", Chapter: "Who did what", Risk: ops.RiskRead, HelpParent: AuditInfo.Path,
	Summary: "who approved what, in the last month or another period",
	Example: "audit approvals",
	Aliases: []string{"who approved", "who approved what", "who agreed"},
	Args: []Arg{
		{Name: "database", Kind: DatabasesArg, Optional: true, Hint: "only requests for this database"},
		auditPeriodArg,
	},
})

var RequestInfo = declare(CommandInfo{
	Path: "request", Chapter: "Who did what", Risk: ops.RiskRead, Needs: NeedsRequests, HelpParent: RequestsInfo.Path,
	Summary: "one request: full plan, approvers and result",
	Example: "request 42",
	Args:    []Arg{{Name: "id", Kind: WordArg, Hint: "the number on its card"}},
})

var RequestsInfo = declare(CommandInfo{
	Path: "requests", Chapter: "Who did what", Risk: ops.RiskRead, Needs: NeedsRequests,
	Summary: "requested changes and their state",
	Example: "requests mine",
	Aliases: []string{"approvals"},
	Args: []Arg{
		{Name: "open|mine|all", Kind: WordArg, Optional: true, Hint: "open (default), mine or all"},
		{Name: "database", Kind: DatabasesArg, Optional: true, Hint: "only requests for this database"},
	},
})
