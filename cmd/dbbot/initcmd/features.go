package initcmd

import (
	"context"
	"slices"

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
	flag    *string // gets the value for the first setup
	isToken bool    // the folder of secrets may have a copy
}

// listFeatures returns them in the order of the menu. Flags and variables apply in this order too, so that --query
// includes the database of --staging.
func (s *setupRun) listFeatures(ctx context.Context) []feature {
	return slices.Concat(s.listRequiredFeatures(), s.listDatabaseFeatures(), s.listReleaseFeatures(),
		s.listAccessFeatures(), s.listMonitoringFeatures(ctx))
}

func (s *setupRun) listRequiredFeatures() []feature {
	return []feature{{
		name: "team",
		variables: []featureVariable{
			{name: hostvar.SlackBotToken, isToken: true},
			{name: hostvar.SlackAppToken, isToken: true},
			{name: hostvar.Leads, flag: &s.Lead},
			{name: hostvar.Channel, flag: &s.Channel},
			{name: hostvar.Operator, flag: &s.Operator},
			{name: hostvar.AuditKey},
		},
		apply: variableDatabase.applyPeopleAndChannel,
	}, {
		name:        "production",
		description: "add its database",
		isOffered:   func() bool { return s.lacksEnvironment(production) },
		add:         func(ctx context.Context) error { return s.askForAndAddEnvironment(ctx, production) },
		variables: []featureVariable{
			{name: hostvar.DatabaseURL},
			{name: hostvar.Name, flag: &s.Name},
			{name: hostvar.OneLogin},
		},
		apply: variableDatabase.applyProduction,
	}}
}

func (s *setupRun) listDatabaseFeatures() []feature {
	return []feature{{
		name:        "migrations",
		description: "review and run the migrations of your repository",
		isRequested: s.hasAllDatabases && s.namesMigrations(), // otherwise, they came with the address
		isOffered:   func() bool { return lacksMigrations(s.findMainDatabase().Database) },
		add:         s.addMigrations,
		variables: []featureVariable{
			{name: hostvar.Repository, flag: &s.Repository},
			{name: hostvar.GitToken, isToken: true},
			{name: hostvar.RehearsalURL},
		},
		apply:        variableDatabase.applyMigrations,
		isForStaging: true,
	}, {
		name:        "backups",
		description: "take and verify a backup every day",
		isRequested: s.hasAllDatabases && s.Backups != "",
		isOffered:   func() bool { return lacksBackups(s.findMainDatabase().Database) },
		add:         s.addBackups,
		variables: []featureVariable{
			{name: hostvar.Backups, flag: &s.Backups},
			{name: hostvar.AWSKeyID},
			{name: hostvar.AWSSecretKey},
		},
		apply: variableDatabase.applyBackups,
	}, {
		name:        "encryption",
		description: "encrypt backups with a key that you keep safe",
		isRequested: s.Encrypt,
		isOffered:   func() bool { return len(s.filterDatabases(lacksEncryptTo)) > 0 },
		add:         s.addEncryption,
		variables:   []featureVariable{{name: hostvar.AgeIdentity}, {name: hostvar.Encrypt}},
		apply:       variableDatabase.applyEncryption,
	}, {
		name:        "staging",
		description: "add its database, to try migrations there first",
		isRequested: s.Staging || (s.isUnattended && s.readKnownSecret(hostvar.StagingURL) != ""),
		isOffered:   func() bool { return s.lacksEnvironment(staging) },
		add:         s.addStaging,
		variables:   []featureVariable{{name: hostvar.StagingURL}, {name: hostvar.StagingBranch}},
		apply:       variableDatabase.applyStaging,
	}}
}

func (s *setupRun) listReleaseFeatures() []feature {
	return []feature{{
		name:        "releases",
		description: "let builds at Vercel wait for their migrations",
		isRequested: s.Vercel != "",
		isOffered:   s.canAddReleases,
		add:         s.addReleases,
		variables: []featureVariable{
			{name: hostvar.Vercel, flag: &s.Vercel},
			{name: hostvar.VercelToken, isToken: true},
		},
		apply: variableDatabase.applyReleases,
	}, {
		name:         "statuses",
		description:  "let other deployments wait, with a status on each commit",
		isRequested:  s.Statuses,
		isOffered:    func() bool { return s.lacksGitHubFeature(commitStatuses) && !s.hasBuildsThatWait() },
		add:          func(ctx context.Context) error { return s.addGitHubFeature(ctx, commitStatuses) },
		variables:    []featureVariable{{name: hostvar.Statuses}},
		apply:        variableDatabase.applyStatuses,
		isForStaging: true,
	}, {
		name:         "comments",
		description:  "review the migrations of each pull request at GitHub",
		isRequested:  s.Comments,
		isOffered:    func() bool { return s.lacksGitHubFeature(pullRequestComments) },
		add:          func(ctx context.Context) error { return s.addGitHubFeature(ctx, pullRequestComments) },
		variables:    []featureVariable{{name: hostvar.Comments}},
		apply:        variableDatabase.applyComments,
		isForStaging: true,
	}}
}

func (s *setupRun) listAccessFeatures() []feature {
	return []feature{{
		name:         "queries",
		description:  "let people read rows with /db query",
		isRequested:  s.Query != "",
		isOffered:    func() bool { return s.cfg.Policy != nil && len(s.filterDatabases(lacksQueries)) > 0 },
		add:          s.addQueries,
		variables:    []featureVariable{{name: hostvar.Query, flag: &s.Query}, {name: hostvar.Hide, flag: &s.Hide}},
		apply:        variableDatabase.applyQueries,
		isForStaging: true,
	}, {
		name:         "exports",
		description:  "let those who can query get CSV files, which Slack keeps",
		isRequested:  s.Export,
		isOffered:    func() bool { return len(s.filterDatabases(s.lacksExports)) > 0 },
		add:          s.addExports,
		variables:    []featureVariable{{name: hostvar.Export}},
		apply:        variableDatabase.applyExports,
		isForStaging: true,
	}, {
		name:         "break glass",
		description:  "let a lead approve alone, with a reason that all leads get",
		isRequested:  s.BreakGlass,
		isOffered:    func() bool { return len(s.listMissingBreakGlassPaths()) > 0 },
		add:          s.turnOnBreakGlass,
		variables:    []featureVariable{{name: hostvar.BreakGlass}},
		apply:        variableDatabase.applyBreakGlass,
		isForStaging: true,
	}}
}

func (s *setupRun) listMonitoringFeatures(ctx context.Context) []feature {
	return []feature{{
		name:        "health",
		description: "watch your application's health endpoint",
		isRequested: s.Health != "",
		isOffered:   func() bool { return len(s.findMainDatabase().Health) == 0 },
		add:         s.addHealth,
		variables:   []featureVariable{{name: hostvar.Health}},
		apply:       variableDatabase.applyHealth,
	}, {
		name:        "heartbeat",
		description: "let a monitor alert you when dbbot is down",
		isRequested: s.Heartbeat,
		isOffered:   func() bool { return s.cfg.HeartbeatURL == "" },
		add:         s.addHeartbeat,
		variables:   []featureVariable{{name: hostvar.HeartbeatURL}},
		apply:       variableDatabase.applyHeartbeat,
	}, {
		name:         "Neon",
		description:  "use its API for restore points and alarms",
		isOffered:    func() bool { return s.hasNeonWithoutAPI(ctx) },
		add:          func(ctx context.Context) error { return s.addNeonAPI(ctx, s.prompt) },
		variables:    []featureVariable{{name: hostvar.NeonKey, isToken: true}},
		apply:        variableDatabase.applyNeonKey,
		isForStaging: true,
	}, {
		name:         "statistics",
		description:  "find slow statements, and those that a migration breaks",
		isRequested:  s.Statistics,
		isOffered:    func() bool { return len(s.listDatabasesWithoutStatistics(ctx)) > 0 },
		add:          s.addStatistics,
		variables:    []featureVariable{{name: hostvar.Statistics}},
		apply:        variableDatabase.applyStatistics,
		isForStaging: true,
	}, {
		name:        "Redis",
		description: "check the one in " + hostvar.RedisURL + ", and keep rate limits there",
		isRequested: s.Redis,
		isOffered:   func() bool { return s.cfg.Redis.URL == "" && s.findRedisAddress() != "" },
		add:         s.addRedis,
		variables:   []featureVariable{{name: hostvar.RedisURL}},
		apply:       variableDatabase.applyRedis,
	}}
}

func (s *setupRun) listFeatureVariables(ctx context.Context) (all []featureVariable) {
	for _, f := range s.listFeatures(ctx) {
		all = append(all, f.variables...)
	}
	return all
}

// Variable is a variable of a host, as the manual explains it.
type Variable struct{ Name, Value string }

// ListVariables returns the variables of all features.
func ListVariables(ctx context.Context) (all []Variable) {
	for _, f := range new(setupRun).listFeatures(ctx) {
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
