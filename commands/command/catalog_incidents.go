package command

import "github.com/dbbot/dbbot/ops"

var HealthInfo = declare(CommandInfo{
	Path: "health", Chapter: "Applications", Risk: ops.RiskRead, Needs: NeedsEndpoints,
	Summary: "the answers of the applications' health endpoints, and when their certificates expire",
	Example: "health",
	Aliases: []string{"endpoints"},
	Args: []Arg{
		{
			Name: "database", Kind: DatabasesArg, Optional: true,
			Hint: "checks the application that uses this database. Default: all applications",
		},
	},
})

var LogsInfo = declare(CommandInfo{
	Path: "logs", Chapter: "Applications", Risk: ops.RiskRead,
	Summary: "errors in the log of an application or PostgreSQL, and why a build failed",
	Example: "logs shop errors 30m",
	Aliases: []string{"log", "build log", "server log", "errors", "exceptions", "stack trace"},
	Args: []Arg{
		{Name: "database", Kind: DatabaseArg, Optional: true, Hint: "for what PostgreSQL wrote about it"},
		{
			Name: "app", Kind: AppArg, Optional: true,
			Hint: "for what the application wrote, and why its newest build failed",
		},
		{Name: "errors", Kind: FlagArg, Hint: "skips builds, warnings and notices"},
		{
			Name: "minutes", Kind: MinutesArg, Optional: true,
			Hint: "how far back: 30, 30m, 2h or 1d. Default: one hour",
		},
	},
})

// DroppedArg lets the timeline answer "who dropped the column".
var DroppedArg = Arg{
	Name:     "dropped",
	Kind:     FlagArg,
	Optional: true,
	Hint:     "begin with what migrations dropped or renamed in a week",
}

var TimelineInfo = declare(CommandInfo{
	Path: "timeline", Chapter: "Applications", Risk: ops.RiskRead,
	Summary: "changes and problems: deployments, migrations, restores, variables, errors, alarms, provider incidents",
	Example: "timeline shop 24h",
	Aliases: []string{
		"what changed", "what broke", "what happened", "relation does not exist", "column does not exist",
	},
	Args: []Arg{
		OptionalAppArg,
		{Name: "database", Kind: DatabaseArg, Optional: true, Hint: "one that no application uses"},
		{Name: "hours", Kind: HoursArg, Optional: true, Hint: "how far back: 24, 24h, 7d or 2w. Default: one day"},
		DroppedArg,
	},
})

var WatchInfo = declare(CommandInfo{
	Path: "watch", Chapter: "How it is", Risk: ops.RiskRead, ButtonText: "Show alarms",
	Summary: "active alarms, who acknowledged them, and what dbbot checks by itself",
	Example: "watch",
	Aliases: []string{"alarm", "alarms", "alert", "alerts", "incident", "incidents"},
	Args:    []Arg{{Name: "database", Kind: DatabasesArg, Optional: true, Hint: "for every rule with its threshold"}},
})
