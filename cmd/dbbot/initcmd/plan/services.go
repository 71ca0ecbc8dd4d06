package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/wish"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/yamledit"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/token"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// AddHealthEndpoints keeps the configured ones.
func AddHealthEndpoints(s State, d config.Database, endpoints []string) Plan {
	return EditList(s, s.DatabasePath(d)+".health", d.Health, slices.Concat(d.Health, endpoints))
}

// AddSecretSetting stores the value, and lets the setting refer to its variable.
func AddSecretSetting(s State, path, variable string, value ops.Secret) Plan {
	return s.newDraft().set("${"+variable+"}", path).write(map[string]string{variable: value.Reveal()})
}

// SetValue takes YAML.
func SetValue(s State, path, value string) Plan { return s.newDraft().set(value, path).write(nil) }

// EditList adds and removes single items. wanted is not empty.
func EditList(s State, path string, current, wanted []string) Plan {
	return s.newDraft().editList(path, current, wanted).write(nil)
}

// RemoveSetting turns whole lines into comments.
func RemoveSetting(s State, path string) Plan {
	text, err := yamledit.RemoveSetting(s.Text, path)
	return draft{text: text, err: err}.write(nil)
}

// TurnOnGitSetting applies to all databases whose migrations are in the repository.
func TurnOnGitSetting(s State, repositoryURL, setting string, report Note) Plan {
	edited := s.newDraft()
	for _, d := range s.Config.Databases {
		if d.Migrations != nil && d.Migrations.Git != nil && d.Migrations.Git.URL == repositoryURL {
			edited = edited.set("true", s.DatabasePath(d)+".migrations.git."+setting)
		}
	}
	return edited.write(nil, report)
}

// AddNeon sets the provider of a database.
func AddNeon(s State, d config.Database, access wish.Neon) Plan {
	edited := s.newDraft()
	if access.API != "" && s.Config.Platform.Neon.API == "" {
		edited = edited.set(yamledit.FormatValue(access.API), "platform.neon.api")
	}

	edited = edited.insert(d, fmt.Sprintf("provider: %q\n", access.Provider))
	return edited.write(map[string]string{hostvar.NeonKey: access.Key.Reveal()})
}

// AddReleases adds the first application, which uses the database.
func AddReleases(s State, d config.Database, releases wish.Releases) Plan {
	edited := s.newDraft()
	if releases.API != "" && s.Config.Platform.Vercel.API == "" {
		edited = edited.set(yamledit.FormatValue(releases.API), "platform.vercel.api")
	}

	name := releases.ProjectName
	if s.FindNameProblem(name) != "" { // commands such as /db logs accept the names of databases and of applications
		name = "web"
	}
	team := ""
	if releases.Project.Team != "" {
		team = fmt.Sprintf(", team: %q", releases.Project.Team)
	}
	const format = "apps:\n  - name: %s\n    database: %s\n    vercel: {project: %q%s}\n"
	lines := fmt.Sprintf(format, name, d.Name, releases.Project.Project, team)

	var actions Plan
	if d.Migrations != nil && d.Migrations.Git != nil {
		lines += "    release: " + config.ReleaseAfterMigrations + "\n"
	} else {
		actions = Plan{Note("Builds cannot wait for migrations, because dbbot reads no repository for " + d.Name + ".")}
	}
	edited.text = yamledit.AppendSection(edited.text, lines)
	return append(actions, edited.write(map[string]string{hostvar.VercelToken: releases.Token.Reveal()})...)
}

// ReplaceToken takes the state that the service has reported for the new value.
func ReplaceToken(s State, value ops.Secret, state token.State) Plan {
	actions := WriteSecrets(s, map[string]string{state.Variable: value.Reveal()})
	if !state.ExpiresAt.IsZero() {
		actions = append(actions, Note(state.DescribeExpiry()+"."))
	}
	return append(actions, Note("Stored the new token. A running dbbot uses it after a restart."))
}

// SaveSecretsOfShell takes the variables that the configuration reads from the shell, and saves the tokens that it
// needs. It only names the others: a copy could move dbbot's tables, or put the key of the backups on this machine.
func SaveSecretsOfShell(s State, variables ops.Variables) Plan {
	var unsaved []string
	secrets := map[string]string{}
	tokens := s.findNeededTokens()
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		isNeeded, isToken := tokens[name]
		switch {
		case isNeeded:
			secrets[name] = variables[name].Reveal()
		case !isToken:
			unsaved = append(unsaved, name)
		}
	}
	if len(unsaved) == 0 {
		return Plan{SaveSecrets{secrets}}
	}

	note := fmt.Sprintf("Not saved: %s. Give the service the same variables, or files in %s.",
		strings.Join(unsaved, ", "), s.Path(config.CredentialsDir))
	return Plan{Note(note), SaveSecrets{secrets}}
}

// GitKeyVariable has the private key for a repository over SSH.
const GitKeyVariable = "GIT_SSH_KEY"

// findNeededTokens has an entry for each secret that init may save. It is true if the configuration uses its service.
func (s State) findNeededTokens() map[string]bool {
	cfg := s.Config
	hasRepository := slices.ContainsFunc(cfg.Databases, func(d config.Database) bool {
		return d.Migrations != nil && d.Migrations.Git != nil
	})

	return map[string]bool{
		hostvar.GitToken:        hasRepository,
		GitKeyVariable:          hasRepository,
		hostvar.NeonKey:         s.UsesNeonAPI(),
		"SUPABASE_ACCESS_TOKEN": s.hasProvider("supabase://"),
		"VERCEL_TOKEN":          len(cfg.Apps) > 0,
		"SENTRY_AUTH_TOKEN":     slices.ContainsFunc(cfg.Apps, func(a config.App) bool { return a.Sentry != "" }),
		hostvar.RehearsalURL:    true, // it is read only if the file names it
	}
}
