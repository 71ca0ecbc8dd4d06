package command

import "github.com/dbbot/dbbot/ops"

var BranchesInfo = declare(CommandInfo{
	Path: "branches", Chapter: "Applications", Risk: ops.RiskRead, Needs: NeedsProvider,
	Summary: "preview branches unused for a week, and what they cost",
	Example: "branches shop",
	Aliases: []string{"preview branches", "stale branches"},
	Args:    []Arg{{Name: "database", Kind: DatabaseArg, Hint: "a database at Neon"}},
})

var BranchesDeleteInfo = declare(CommandInfo{
	Path: "branches delete", Chapter: "Applications", Risk: ops.RiskDestroy, Needs: NeedsProvider,
	HelpParent: BranchesInfo.Path,
	Summary:    "delete preview branches unused for a week",
	Example:    "branches delete shop",
	Aliases:    []string{"delete preview branches"},
	Args: []Arg{
		{Name: "database", Kind: DatabaseArg, Hint: "the database at Neon"},
		{Name: "branch", Kind: WordArg, Optional: true, Hint: "one branch (default: all unused branches)"},
	},
})

var DeployListInfo = declare(CommandInfo{
	Path: "deploy list", Chapter: "Applications", Risk: ops.RiskRead, ButtonText: "List deployments",
	Summary: "which deployment is live, earlier ones, and if their code still fits the database",
	Example: "deploy list web", Needs: NeedsApp,
	Aliases: []string{
		"deployments", "deploys", "releases", "last deploy", "last deployment", "last release", "who deployed",
	},
	Args: []Arg{OptionalAppArg},
})

var DeployPromoteInfo = declare(CommandInfo{
	Path: "deploy promote", Chapter: "Applications", Risk: ops.RiskChange, Effect: ChangesLiveCode, ButtonText: "Promote deployment",
	Summary: "put a waiting deployment live, and let new pushes go live again",
	Example: "deploy promote web -- the fix is in", Needs: NeedsApp,
	Aliases: []string{"promote", "promote deployment", "undo rollback"},
	Args:    []Arg{DeploymentArg, RequiredAppArg},
})

var DeployRollbackInfo = declare(CommandInfo{
	Path: "deploy rollback", Chapter: "Applications", Risk: ops.RiskChange, Effect: ChangesLiveCode, ButtonText: "Roll back deployment",
	Summary: "put an older deployment live again, and show if the database fits it",
	Example: "deploy rollback web -- checkout fails", Needs: NeedsApp,
	Aliases: []string{
		"undo deploy", "revert deploy", "undo release", "roll back release", "roll back deploy",
		"roll back last deploy", "previous release",
	},
	Args: []Arg{DeploymentArg, RequiredAppArg},
})

var DeployWaitInfo = declare(CommandInfo{
	Path: "deploy wait", Chapter: "Applications", Risk: ops.RiskChange, Effect: ChangesBuildChecks, ButtonText: "Make builds wait",
	HelpParent: DeployPromoteInfo.Path,
	Summary:    "let production builds wait for their migrations",
	Example:    "deploy wait web", Needs: NeedsApp,
	Args: []Arg{{Name: "off", Kind: FlagArg, Hint: "let builds go live without waiting again"}, RequiredAppArg},
})

var EnvInfo = declare(CommandInfo{
	Path: "env", Chapter: "Applications", Risk: ops.RiskRead, ButtonText: "Show variables",
	Summary: "which variables of an app are set, missing or newer than the live build (without values)",
	Example: "env web", Needs: NeedsApp,
	Aliases: []string{"variables", "environment variables"},
	Args:    []Arg{RequiredAppArg},
})
