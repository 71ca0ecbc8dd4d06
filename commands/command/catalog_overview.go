package command

import "github.com/dbbot/dbbot/ops"

var CauseInfo = declare(CommandInfo{
	Path: "cause", Chapter: "How it is", Risk: ops.RiskRead, HelpParent: StatusInfo.Path,
	Summary: "why a PostgreSQL error happened, and how to fix it. Pasting the error is enough",
	Example: `cause "deadlock detected" shop`,
	Args: []Arg{
		PastedErrorArg,
		{
			Name: "database", Kind: DatabasesArg, Optional: true,
			Hint: "where the error happened. Default: all databases",
		},
		{Name: StatementArg, Kind: NamedArg, Hint: "the statement that took too long, without its values"},
	},
})

var CheckInfo = declare(CommandInfo{
	Path: "check", Chapter: "Before production", Risk: ops.RiskRead, ButtonText: "Show checklist",
	Summary: "checklist before production: problems, why they matter, and how to fix them",
	Example: "check shop",
	Aliases: []string{"checklist"},
	Args: []Arg{
		{
			Name: "database", Kind: DatabasesArg, Optional: true,
			Hint: "shows the full checklist of one database. Default: the worst problems of all databases",
		},
	},
})

var HelpInfo = declare(CommandInfo{
	Path: "help", Chapter: "dbbot itself", Risk: ops.RiskRead,
	Summary: "what you can type, or how one command works",
	Example: "help status",
	Aliases: []string{"commands", "hello", "hey", "hi"},
	Args: []Arg{
		{
			Name: "command", Kind: CommandArg, Optional: true,
			Hint: "the command to explain, or all for a list of all commands",
		},
	},
})

var StatusInfo = declare(CommandInfo{
	Path: "status", Chapter: "How it is", Risk: ops.RiskRead,
	Summary: "state of the databases, worst first",
	Example: "status",
	Aliases: []string{
		"down", "broken", "stuck", "wrong", "going on", "not responding", "not working", "not work", "doesn't work",
		"nothing works", "failing", "can't log in", "cannot log in", "is up", "what's up", "whats up", "alive", "ok",
		"okay", "uptime", "cache hit ratio", "cache", "healthy", "state", "all good", "on fire", "can't write",
		"cannot write", "disk io", "iowait", "load", "last restart", "did restart", "reached maximum sequence",
		"queuepool limit reached connection timed", "connection not available request timed",
		"sequelizeconnectionacquiretimeouterror",
	},
	Args: []Arg{
		{
			Name: "database", Kind: DatabasesArg, Optional: true,
			Hint: "shows the full report of one database. Default: all databases",
		},
	},
})

// These words turn WhoamiInfo from the asker to all people.
const (
	TeamWord   = "team"
	ManageWord = "manage"
)

var WhoamiInfo = declare(CommandInfo{
	Path: "whoami", Chapter: "Who did what", Risk: ops.RiskRead, HelpParent: HelpInfo.Path,
	Summary: "what you can do on each database, or who else can",
	Example: "whoami",
	Aliases: []string{"who am i", "permissions", "my rights", "my access"},
	Args: []Arg{
		{Name: "database", Kind: DatabasesArg, Optional: true, Hint: "only this database"},
		{
			Name:     TeamWord + "|" + ManageWord,
			Kind:     WordArg,
			Optional: true,
			Hint:     "team shows who can read, request and approve, and manage shows how to change that",
		},
	},
})
