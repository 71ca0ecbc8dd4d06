package initcmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

func (s *setupRun) hasSystemService(ctx context.Context) bool {
	isSystemFolder := terminal.AbsolutePath(s.Dir) == filepath.Dir(config.SystemFile)
	return isSystemFolder && exec.CommandContext(ctx, "systemctl", "cat", "dbbot").Run() == nil
}

// hasVariablesOfService reports whether a host has started this process, and gives the same variables to every start.
func (s *setupRun) hasVariablesOfService() bool { return s.isUnattended || s.process.BecomesService }

// lookupAsService hides the shell's variables for clouds, so that only the saved ones count.
func (s *setupRun) lookupAsService(name string) (string, bool) {
	isForCloud := slices.ContainsFunc(config.Clouds, func(cloud config.Cloud) bool {
		return slices.Contains(cloud.ListVariables(), strings.TrimSuffix(name, "_FILE"))
	})

	switch {
	case !isForCloud:
		return s.lookupUnlessStored(name)
	case s.hasVariablesOfService():
		return s.process.Env(name)
	}
	return "", false
}

// hideLoginsFromLibraries removes the shell's logins from this process until restore is called. The libraries of the
// clouds would find them there when dbbot asks for the login of the machine.
func (s *setupRun) hideLoginsFromLibraries() (restore func(), err error) {
	hidden := map[string]string{}
	for _, cloud := range config.Clouds {
		for _, name := range cloud.ListLoginVariables() {
			if value, isSet := os.LookupEnv(name); isSet && !s.hasVariablesOfService() {
				hidden[name] = value
				err = errors.Join(err, os.Unsetenv(name))
			}
		}
	}

	return func() {
		for name, value := range hidden {
			terminal.PrintError(s.process.Stderr, os.Setenv(name, value))
		}
	}, err
}

// saveSecretsOfShell saves the tokens that the configuration needs, and that no other step has saved. It only names
// the other variables: a copy could move dbbot's tables, or put the key of the backups on this machine.
func (s *setupRun) saveSecretsOfShell(context.Context) error {
	if s.hasVariablesOfService() {
		return nil
	}
	names, err := s.listVariablesFromShell()
	if err != nil {
		return err
	}

	var unsaved []string
	tokens := findNeededTokens(s.cfg)
	for _, name := range names {
		isNeeded, isToken := tokens[name]
		switch {
		case isNeeded:
			s.keepSecret(name, s.readKnownSecret(name))
		case !isToken:
			unsaved = append(unsaved, name)
		}
	}

	if len(unsaved) > 0 {
		fmt.Fprintf(s.process.Stderr, "Not saved: %s. Give the service the same variables, or files in %s.\n",
			strings.Join(unsaved, ", "), s.pathInConfigFolder(config.CredentialsDir))
	}
	return s.saveNewSecrets()
}

// listVariablesFromShell returns the secrets that the configuration reads, and that have no file.
func (s *setupRun) listVariablesFromShell() ([]string, error) {
	noSecrets := []string{"SLACK_API_URL", "DBBOT_MIN_TIMEOUT", "CREDENTIALS_DIRECTORY"}
	names := map[string]bool{}
	record := func(name string) (string, bool) {
		value, isSet := s.lookupAsService(name)
		if value != "" && config.IsVariableName(name) && !slices.Contains(noSecrets, name) {
			names[strings.TrimSuffix(name, "_FILE")] = true
		}
		return value, isSet
	}

	_, err := config.Load(s.pathInConfigFolder(config.DefaultFile), record, config.Need{})
	return slices.Sorted(maps.Keys(names)), err
}

// findNeededTokens has an entry for each secret that init may save. It is true if the configuration uses its service.
func findNeededTokens(cfg config.Config) map[string]bool {
	hasProvider := func(prefix string) bool {
		return slices.ContainsFunc(cfg.Databases, func(d config.Database) bool {
			return strings.HasPrefix(d.Provider, prefix)
		})
	}
	hasRepository := slices.ContainsFunc(cfg.Databases, func(d config.Database) bool {
		return d.Migrations != nil && d.Migrations.Git != nil
	})

	return map[string]bool{
		gitTokenVariable:        hasRepository,
		gitKeyVariable:          hasRepository,
		hostvar.NeonKey:         hasProvider("neon://"),
		"SUPABASE_ACCESS_TOKEN": hasProvider("supabase://"),
		"VERCEL_TOKEN":          len(cfg.Apps) > 0,
		"SENTRY_AUTH_TOKEN":     slices.ContainsFunc(cfg.Apps, func(a config.App) bool { return a.Sentry != "" }),
		hostvar.RehearsalURL:    true, // it is read only if the file names it
	}
}
