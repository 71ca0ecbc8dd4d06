package initcmd

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/ask"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/inspect"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/installation"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/plan"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/prompt"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/wish"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// feature is a part of dbbot that a team turns on: with a flag, from the menu, or with a variable of its host.
type feature struct {
	name, description string

	// At a terminal
	isRequested bool                        // by a flag
	isOffered   func() bool                 // by the menu; nil if the first setup always asks for it
	add         func(context.Context) error // for both

	// On a host
	variables    []featureVariable
	apply        func(variableDatabase, context.Context) // at each start, for production
	isForStaging bool                                    // then also for staging
}

type featureVariable struct {
	name    string
	isToken bool // the folder of secrets may have a copy
}

// listFeatures returns them in the order of the menu. Flags and variables apply in this order too, so that --query
// includes the database of --staging.
func (s *setup) listFeatures(ctx context.Context) []feature {
	return slices.Concat(s.listRequiredFeatures(), s.listDatabaseFeatures(), s.listReleaseFeatures(),
		s.listAccessFeatures(), s.listMonitoringFeatures(ctx))
}

func (s *setup) listRequiredFeatures() []feature {
	return []feature{{
		name: "team",
		variables: []featureVariable{
			{name: hostvar.SlackBotToken, isToken: true},
			{name: hostvar.SlackAppToken, isToken: true},
			{name: hostvar.Leads},
			{name: hostvar.Channel},
			{name: hostvar.Operator},
			{name: hostvar.AuditKey},
		},
		apply: variableDatabase.applyPeopleAndChannel,
	}, {
		name:        "production",
		description: "add its database",
		isOffered:   func() bool { return s.folder.LacksEnvironment(wish.Production) },
		add: func(ctx context.Context) error {
			return s.databases.askForAndAddEnvironment(ctx, wish.Production)
		},
		variables: []featureVariable{
			{name: hostvar.DatabaseURL},
			{name: hostvar.Name},
			{name: hostvar.OneLogin},
		},
		apply: variableDatabase.applyProduction,
	}}
}

func (s *setup) listDatabaseFeatures() []feature {
	isNamed := s.flags.getMigrationFlags().NamesMigrations()
	return []feature{{
		name:        "migrations",
		description: "review and run the migrations of your repository",
		isRequested: s.selection.hasAll && isNamed, // otherwise, they came with the address
		isOffered:   func() bool { return plan.LacksMigrations(s.selection.findMain().Database) },
		add:         s.databases.addMigrations,
		variables: []featureVariable{
			{name: hostvar.Repository},
			{name: hostvar.GitToken, isToken: true},
			{name: hostvar.RehearsalURL},
		},
		apply:        variableDatabase.applyMigrations,
		isForStaging: true,
	}, {
		name:        "backups",
		description: "take and verify a backup every day",
		isRequested: s.selection.hasAll && s.flags.Backups != "",
		isOffered:   func() bool { return plan.LacksBackups(s.selection.findMain().Database) },
		add:         s.databases.addBackups,
		variables: []featureVariable{
			{name: hostvar.Backups},
			{name: hostvar.AWSKeyID},
			{name: hostvar.AWSSecretKey},
		},
		apply: variableDatabase.applyBackups,
	}, {
		name:        "encryption",
		description: "encrypt backups with a key that you keep safe",
		isRequested: s.flags.Encrypt,
		isOffered:   func() bool { return len(s.selection.filter(plan.LacksEncryptTo)) > 0 },
		add:         s.stores.addEncryption,
		variables:   []featureVariable{{name: hostvar.AgeIdentity}, {name: hostvar.Encrypt}},
		apply:       variableDatabase.applyEncryption,
	}, {
		name:        "staging",
		description: "add its database, to try migrations there first",
		isRequested: s.flags.Staging || (s.folder.IsUnattended && s.folder.ReadSecret(hostvar.StagingURL) != ""),
		isOffered:   func() bool { return s.folder.LacksEnvironment(wish.Staging) },
		add:         s.databases.addStaging,
		variables:   []featureVariable{{name: hostvar.StagingURL}, {name: hostvar.StagingBranch}},
		apply:       variableDatabase.applyStaging,
	}}
}

func (s *setup) listReleaseFeatures() []feature {
	return []feature{{
		name:        "releases",
		description: "let builds at Vercel wait for their migrations",
		isRequested: s.flags.Vercel != "",
		isOffered:   s.services.canAddReleases,
		add:         func(ctx context.Context) error { return s.services.addReleases(ctx, s.flags.Vercel) },
		variables: []featureVariable{
			{name: hostvar.Vercel},
			{name: hostvar.VercelToken, isToken: true},
		},
		apply: variableDatabase.applyReleases,
	}, {
		name:        "statuses",
		description: "let other deployments wait, with a status on each commit",
		isRequested: s.flags.Statuses,
		isOffered: func() bool {
			return s.services.lacksGitHubFeature(ask.CommitStatuses) && !s.folder.HasBuildsThatWait()
		},
		add: func(ctx context.Context) error {
			return s.services.addGitHubFeature(ctx, ask.CommitStatuses)
		},
		variables:    []featureVariable{{name: hostvar.Statuses}},
		apply:        variableDatabase.applyStatuses,
		isForStaging: true,
	}, {
		name:        "comments",
		description: "review the migrations of each pull request at GitHub",
		isRequested: s.flags.Comments,
		isOffered: func() bool {
			return s.services.lacksGitHubFeature(ask.PullRequestComments)
		},
		add: func(ctx context.Context) error {
			return s.services.addGitHubFeature(ctx, ask.PullRequestComments)
		},
		variables:    []featureVariable{{name: hostvar.Comments}},
		apply:        variableDatabase.applyComments,
		isForStaging: true,
	}}
}

func (s *setup) listAccessFeatures() []feature {
	return []feature{{
		name:        "queries",
		description: "let people read rows with /db query",
		isRequested: s.flags.Query != "",
		isOffered: func() bool {
			return s.folder.Config.Policy != nil && len(s.selection.filter(plan.LacksQueries)) > 0
		},
		add: func(ctx context.Context) error {
			return s.queries.addQueries(ctx, s.flags.Query, s.flags.Hide)
		},
		variables:    []featureVariable{{name: hostvar.Query}, {name: hostvar.Hide}},
		apply:        variableDatabase.applyQueries,
		isForStaging: true,
	}, {
		name:         "exports",
		description:  "let those who can query get CSV files, which Slack keeps",
		isRequested:  s.flags.Export,
		isOffered:    func() bool { return len(s.selection.filter(s.folder.LacksExports)) > 0 },
		add:          s.queries.addExports,
		variables:    []featureVariable{{name: hostvar.Export}},
		apply:        variableDatabase.applyExports,
		isForStaging: true,
	}, {
		name:         "break glass",
		description:  "let a lead approve alone, with a reason that all leads get",
		isRequested:  s.team.questions.Wish.BreakGlass,
		isOffered:    func() bool { return len(s.folder.ListMissingBreakGlassPaths()) > 0 },
		add:          s.team.turnOnBreakGlass,
		variables:    []featureVariable{{name: hostvar.BreakGlass}},
		apply:        variableDatabase.applyBreakGlass,
		isForStaging: true,
	}}
}

func (s *setup) listMonitoringFeatures(ctx context.Context) []feature {
	return []feature{{
		name:        "health",
		description: "watch your application's health endpoint",
		isRequested: s.flags.Health != "",
		isOffered:   func() bool { return len(s.selection.findMain().Health) == 0 },
		add:         func(ctx context.Context) error { return s.services.addHealth(ctx, s.flags.Health) },
		variables:   []featureVariable{{name: hostvar.Health}},
		apply:       variableDatabase.applyHealth,
	}, {
		name:        "heartbeat",
		description: "let a monitor alert you when dbbot is down",
		isRequested: s.flags.Heartbeat,
		isOffered:   func() bool { return s.folder.Config.HeartbeatURL == "" },
		add:         s.services.addHeartbeat,
		variables:   []featureVariable{{name: hostvar.HeartbeatURL}},
		apply:       variableDatabase.applyHeartbeat,
	}, {
		name:         "Neon",
		description:  "use its API for restore points and alarms",
		isOffered:    func() bool { return s.services.hasNeonWithoutAPI(ctx) },
		add:          s.services.addNeon,
		variables:    []featureVariable{{name: hostvar.NeonKey, isToken: true}},
		apply:        variableDatabase.applyNeonKey,
		isForStaging: true,
	}, {
		name:         "statistics",
		description:  "find slow statements, and those that a migration breaks",
		isRequested:  s.flags.Statistics,
		isOffered:    func() bool { return len(inspect.ListWithoutStatistics(ctx, s.selection.list())) > 0 },
		add:          s.roles.addStatistics,
		variables:    []featureVariable{{name: hostvar.Statistics}},
		apply:        variableDatabase.applyStatistics,
		isForStaging: true,
	}, {
		name:        "Redis",
		description: "check the one in " + hostvar.RedisURL + ", and keep rate limits there",
		isRequested: s.flags.Redis,
		isOffered:   func() bool { return s.folder.Config.Redis.URL == "" && s.services.findRedisAddress() != "" },
		add:         s.services.addRedis,
		variables:   []featureVariable{{name: hostvar.RedisURL}},
		apply:       variableDatabase.applyRedis,
	}}
}

// Variable is a variable of a host, as the manual explains it.
type Variable struct{ Name, Value string }

// ListVariables returns the variables of all features.
func ListVariables(ctx context.Context) (all []Variable) {
	for _, f := range describeFeatures(ctx) {
		for _, variable := range f.variables {
			value := hostvar.DescribeValue(variable.name)
			if value == hostvar.On {
				value += ", to " + f.description
			}
			all = append(all, Variable{Name: variable.name, Value: value})
		}
	}
	return all
}

// describeFeatures returns the features without a run, so nothing can call their functions.
func describeFeatures(ctx context.Context) []feature {
	return newSetup(Command{}, new(installation.Folder), prompt.Prompter{}).listFeatures(ctx)
}
