package initcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

func (s *setupRun) lacksEnvironment(environment string) bool {
	return !slices.ContainsFunc(s.cfg.Databases, func(d config.Database) bool {
		return d.Environment == environment || environment == production && isProduction(d)
	})
}

// addStaging takes the address from its variable, else from somebody at a terminal.
func (s *setupRun) addStaging(ctx context.Context) error {
	switch {
	case s.remainingTask != "":
		return nil
	case s.readKnownSecret(hostvar.StagingURL) != "":
		return s.addStagingFromVariable(ctx)
	case !s.lacksEnvironment(staging):
		return nil
	case !s.process.IsInteractive:
		return terminal.NewUsageError("--staging needs "+hostvar.StagingURL+".",
			"Set it to staging's connection string with the owner's login.")
	}
	return s.askForAndAddEnvironment(ctx, staging)
}

// askForAndAddEnvironment asks until it gets the address of a new database, or none.
func (s *setupRun) askForAndAddEnvironment(ctx context.Context, environment string) error {
	for {
		d := databaseSetup{Database: config.Database{Environment: environment}}
		question := "The connection string of " + environment + ", with the owner's login (Enter: none)"
		d.ownerURL = s.askForAddress(ctx, question)
		if d.ownerURL == "" {
			return nil
		}

		_, err := s.parseAddressOfNewDatabase(d.ownerURL)
		if err == nil {
			return s.addEnvironment(ctx, d)
		}
		terminal.PrintError(s.process.Stderr, err)
	}
}

func (s *setupRun) parseAddressOfNewDatabase(dsn ops.Secret) (*connect.Address, error) {
	address, err := parseOwnerAddress(dsn)
	if err != nil {
		return nil, err
	}
	if same := s.findConfiguredDatabase(address); same.Name != "" {
		return nil, terminal.NewUsageError(
			fmt.Sprintf("This is the connection string of %s (%s).", same.Name, same.Environment),
			"Each environment needs its own database or branch.")
	}
	return address, nil
}

// addEnvironment adds a database with the same migrations as the main one.
func (s *setupRun) addEnvironment(ctx context.Context, d databaseSetup) (err error) {
	if d.owner, err = s.parseAddressOfNewDatabase(d.ownerURL); err != nil {
		return err
	}

	original := s.findMainDatabase()
	d.Name = original.Name + "-" + d.Environment
	if !s.isUnattended {
		d.Name = s.findFreeName(d.Name)
	}
	if from := original.Migrations; from != nil {
		d.newMigrations = &config.Migrations{Tool: from.Tool, Dir: from.Dir, Table: from.Table}
		if from.Git != nil {
			branch := s.suggestBranch(ctx, from.Git.URL, d.Environment)
			d.newMigrations.Git = &config.Git{URL: from.Git.URL, Branch: branch}
		}
	}
	if isProduction(d.Database) {
		d.newStore = s.askForBackupStore()
	}
	if !s.process.IsInteractive { // the flag or the variable is the consent
		d.roleDecision = rolesCreatedNow
	}

	hadBreakGlass := s.isBreakGlassOn()
	if err := s.addSettingsAndCreateRoles(ctx, d); err != nil || s.isUnattended {
		return err
	}
	if hadBreakGlass { // the new environment may have got its own rules
		if err := s.writeBreakGlass(); err != nil {
			return err
		}
	}
	if added := s.databases[len(s.databases)-1]; added.newStore != "" {
		return s.finishNewStores(ctx)
	}
	return nil
}

// suggestBranch prefers a branch that is named like the environment. It returns "" for the default branch.
func (s *setupRun) suggestBranch(ctx context.Context, address, environment string) string {
	switch {
	case s.isUnattended:
		return s.readKnownSecret(hostvar.StagingBranch).Reveal()
	case s.StagingBranch != "" && environment == staging:
		return s.StagingBranch
	case s.tryBranch(ctx, address, environment) == nil:
		return environment
	}
	return ""
}
