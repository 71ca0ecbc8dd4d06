package initcmd

import (
	"cmp"
	"context"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/appfiles"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/ask"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/inspect"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/merge"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/plan"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/wish"
	"github.com/dbbot/dbbot/cmd/dbbot/project"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// databaseRounds add databases, and the settings that need roles: migrations and backups.
type databaseRounds struct {
	tools
	flags      Command
	selection  *selection
	addresses  *ask.Addresses
	migrations *ask.Migrations
	summary    ask.Summary
	roles      roleRounds
	team       *teamRounds
	stores     storeRounds

	isLaterStart bool // the variables change a finished configuration
}

// configure finds a database, its migrations and a store for its backups, and adds what is not configured yet.
func (dr databaseRounds) configure(ctx context.Context) error {
	if dr.continuesWithoutAddress() {
		return dr.continueEarlierSetup(ctx)
	}

	found, err := dr.migrations.Find(ctx)
	if err != nil {
		return err
	}
	d, err := dr.identify(ctx, found)
	if err != nil {
		return err
	}

	// At a terminal, the menu offers what a configured database lacks.
	isLeftToMenu := dr.prompt.IsInteractive() && !d.IsNew()
	if d.Migrations == nil && (!isLeftToMenu || dr.flags.getMigrationFlags().NamesMigrations()) {
		if d.NewMigrations, err = dr.migrations.ChooseForDatabase(ctx, d, found); err != nil {
			return err
		}
	}
	if d.Migrations != nil && d.Migrations.Git != nil {
		dr.migrations.AskForPostponedToken(ctx, *d.Migrations.Git)
	}
	if d.Backup == nil && (!isLeftToMenu || dr.flags.Backups != "") {
		d.NewStore = dr.stores.chooseStore()
	}

	if err := dr.extend(ctx, d); err != nil {
		return err
	}
	return dr.team.reviewAlone(ctx)
}

// extend adds the wished settings to a database, and creates the roles that they need.
func (dr databaseRounds) extend(ctx context.Context, d wish.Database) (err error) {
	if !dr.folder.LacksSettings(d) {
		if !d.IsMoved && dr.executor.OpenTask == "" && inspect.FindRefusedLogin(ctx, d.Database) != nil {
			err = dr.roles.createMissing(ctx, &d)
		}
		dr.selection.remember(d)
		return err
	}

	d.SkipsStatistics = merge.IsSwitchedOff(readVariable(dr.folder.Env, hostvar.Statistics))
	proposal, err := dr.propose(ctx, d)
	if err == nil && dr.prompt.IsInteractive() {
		proposal, err = dr.review(ctx, proposal)
	}
	if err != nil {
		return err
	}
	return dr.carryOut(ctx, proposal)
}

// propose asks for an administrator and for the audit log's key, if the server needs them.
func (dr databaseRounds) propose(ctx context.Context, d wish.Database) (none plan.Proposal, _ error) {
	roles, err := dr.roles.planRoles(ctx, &d)
	if err != nil {
		return none, err
	}
	if dr.folder.Config.Audit.Key == "" && d.AuditKey == "" {
		if d.AuditKey, err = ask.ChooseAuditKey(ctx, dr.prompt, d.Owner); err != nil {
			return none, err
		}
	}

	d.StoreURL = services.StoreURL(d.NewStore)
	return plan.Propose(dr.folder.State, d, roles), nil
}

// review shows the summary until somebody accepts it, and returns the proposal with their changes.
func (dr databaseRounds) review(ctx context.Context, proposal plan.Proposal) (plan.Proposal, error) {
	for {
		if err := dr.team.askForDatabase(ctx, proposal.Database); err != nil {
			return proposal, err
		}
		facts, err := dr.readSummaryFacts(ctx, proposal.Database.Owner)
		if err != nil {
			return proposal, err
		}

		rows := proposal.Summarize(dr.folder.State, dr.team.questions.Wish, facts)
		d, isAccepted, err := dr.summary.Review(ctx, proposal, rows)
		if err != nil {
			return proposal, err
		}

		if isAccepted {
			err = dr.folder.Validate(proposal.Settings.Text, proposal.Settings.Secrets)
			if err == nil {
				proposal.Database.Roles = cmp.Or(d.Roles, wish.RolesCreatedNow)
				return proposal, nil
			}
			dr.prompt.PrintError(err)
		}
		if proposal, err = dr.propose(ctx, d); err != nil {
			return proposal, err
		}
	}
}

func (dr databaseRounds) readSummaryFacts(ctx context.Context, owner wish.Login) (plan.SummaryFacts, error) {
	statistics, err := inspect.ReadStatistics(ctx, owner)
	return plan.SummaryFacts{
		AddressSource:  dr.addresses.FindSource(owner),
		Statistics:     statistics,
		HasIdentity:    dr.folder.ReadIdentity() != "",
		HasEncryptFlag: dr.flags.Encrypt,
		HasHealthFlag:  dr.flags.Health != "",
	}, err
}

// carryOut writes the settings first. Each later part is planned with the result of the earlier ones.
func (dr databaseRounds) carryOut(ctx context.Context, proposal plan.Proposal) error {
	d := proposal.Database
	isNew := dr.folder.Config.Database(d.Name).Name == ""
	if err := dr.executor.Run(ctx, plan.Plan{proposal.Settings}); err != nil {
		return err
	}
	if isNew {
		if err := dr.executor.Run(ctx, plan.CopyHiddenColumns(dr.folder.State, d.Name)); err != nil {
			return err
		}
	}

	d.Database = dr.folder.Config.Database(d.Name)
	dr.selection.remember(d)
	if err := dr.roles.create(ctx, d, proposal.Roles); err != nil {
		return err
	}
	if err := dr.team.writePostponedPolicy(ctx); err != nil {
		return err
	}

	// After the first start from variables, only its own variable creates the extension. dbbot works without it.
	if !dr.isLaterStart && !d.SkipsStatistics && dr.executor.OpenTask == "" {
		dr.prompt.PrintError(dr.roles.createStatisticsIfLoaded(ctx, d))
	}
	return nil
}

// extendChosen lets somebody choose databases, and adds the settings that addWish gives each of them.
func (dr databaseRounds) extendChosen(
	ctx context.Context, isMissing func(config.Database) bool, addWish func(*wish.Database),
) error {
	for _, d := range dr.selection.choose(dr.selection.filter(isMissing)) {
		if err := dr.roles.requireOwner(ctx, &d); err != nil {
			return err
		}

		addWish(&d)
		if err := dr.extend(ctx, d); err != nil {
			return err
		}
	}
	return nil
}

func (dr databaseRounds) addBackups(ctx context.Context) error {
	store := dr.stores.chooseStore()
	if store == "" {
		return nil
	}

	if err := dr.extendChosen(ctx, plan.LacksBackups, func(d *wish.Database) { d.NewStore = store }); err != nil {
		return err
	}
	return dr.stores.finishNewStores(ctx)
}

func (dr databaseRounds) addMigrations(ctx context.Context) error {
	dr.migrations.AreWanted = true
	found, err := dr.migrations.Find(ctx)
	if err != nil || found.Tool == "" {
		return err
	}

	err = dr.extendChosen(ctx, plan.LacksMigrations, func(d *wish.Database) {
		d.NewMigrations = dr.migrations.ChooseSettings(ctx, *d, found)
	})
	if err != nil {
		return err
	}
	return dr.warnAboutMigratingBuilds(ctx)
}

func (dr databaseRounds) warnAboutMigratingBuilds(context.Context) error {
	if len(dr.migrations.BuildMigrations) == 0 {
		dr.migrations.BuildMigrations = appfiles.FindBuildMigrations(".", project.ListLocalPackages())
	}
	for _, migration := range dr.migrations.BuildMigrations {
		dr.prompt.Printf("\nWarning: %s. This bypasses every approval.\n"+
			"Remove that step from the build. dbbot runs the migrations after an approval.\n", migration)
	}
	return nil
}

// addOnlyMigrationFolder fails if there is a choice, because nobody can make it.
func (dr databaseRounds) addOnlyMigrationFolder(ctx context.Context, d wish.Database) error {
	found, err := dr.migrations.Find(ctx)
	if err != nil {
		return err
	}
	if found.Tool == "" || d.Migrations != nil {
		return &ops.Error{
			Message: "The repository has several folders with migrations, or none that dbbot can run.",
			Hint:    "Choose one in " + config.DefaultFile + ".",
		}
	}

	d.NewMigrations = dr.migrations.ChooseSettings(ctx, d, found)
	return dr.extend(ctx, d)
}
