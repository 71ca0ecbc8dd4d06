// Package initcmd is `dbbot init`, and the setup from the variables of a host. Read init.go first: it has the flow.
//
// The setup works in rounds, because some questions depend on what earlier work has found or created. Each round has
// three steps, with plain data between them:
//
//  1. Package ask finds out what the person wishes, and package inspect reads facts. Neither changes anything.
//  2. Package plan turns wishes and facts into actions. It is pure, and the summary prints its result.
//  3. Package execute runs the actions. A finished round stays, so the next run continues after an interruption.
//
// This package only puts the rounds in order. features.go lists what a team can turn on later.
package initcmd

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/appfiles"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/ask"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/execute"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/installation"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/prompt"
	"github.com/dbbot/dbbot/cmd/dbbot/project"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// Run asks for everything that is not known yet, in the order in which people can answer, and does the work itself.
func (c Command) Run(ctx context.Context, p *terminal.Process) error {
	if err := c.checkFlags(hostvar.Advisor{}); err != nil {
		return err
	}
	if c.Dir == "" {
		c.Dir = findDefaultDir()
	}
	s, err := c.begin(ctx, p, false)
	if err != nil {
		return err
	}
	defer s.unlockFolder()

	if c.onlyNamesPeople(s.folder.Config) {
		return s.team.applyFlags(ctx)
	}

	textBefore := s.folder.Text
	if err := s.runRounds(ctx); err != nil {
		return err
	}
	return s.checkAndOfferToStart(ctx, textBefore)
}

// runRounds is the same for a terminal, a script and the first start from variables.
func (s *setup) runRounds(ctx context.Context) error {
	appfiles.ReportUnreadableJSON(s.prompt.Process.Stderr, ".", project.ListLocalPackages())
	rounds := []func(context.Context) error{
		s.services.replaceEndingTokens,
		s.databases.configure, // at a terminal, its summary includes the team
		s.stores.finishNewStores,
		s.team.askOnce,
		s.team.write,
		s.addRequestedFeatures,
		s.services.addNeonIfKeyIsKnown,
		s.mentionFeaturesToScript,
		s.services.saveSecretsOfShell,
		s.databases.warnAboutMigratingBuilds,
		s.services.offerPackagesForTemporaryServer,
	}
	for _, round := range rounds {
		err := round(ctx)
		if ctx.Err() != nil {
			return prompt.ErrInterrupted
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkAndOfferToStart shows the menu after the first success, and at once if the run has changed nothing.
func (s *setup) checkAndOfferToStart(ctx context.Context, textBefore string) error {
	end := launcher{tools: s.tools, team: s.team.questions, envFlag: s.flags.EnvFlag}
	if task := s.describeOpenTask(); task != "" {
		end.explainHowToContinue(task)
		return nil
	}

	if !s.prompt.IsInteractive() || s.folder.Text != textBefore || s.flags.Live {
		if err := end.checkIfChanged(ctx); err != nil {
			return err
		}
	}
	if s.flags.Live {
		if err := end.runLiveTest(ctx); err != nil {
			return err
		}
	}

	textBeforeMenu := s.folder.Text
	wantsStart := s.askWhetherToStart(ctx, end)
	if s.prompt.IsInterrupted() {
		return prompt.ErrInterrupted
	}
	if s.folder.Text != textBeforeMenu {
		if err := s.services.saveSecretsOfShell(ctx); err != nil {
			return err
		}
	}

	if task := s.describeOpenTask(); task != "" {
		end.explainHowToContinue(task)
		return nil
	}
	if err := end.checkIfChanged(ctx); err != nil {
		return err
	}

	end.printVerdict(judgeFinishedSetup(end.checkVerdict, s.databases.migrations.BuildMigrations))
	end.printNextSteps(s.flags.App)
	return end.startOrSayHow(ctx, wantsStart, s.unlockFolder)
}

// describeOpenTask returns "" unless something is postponed without which dbbot cannot start.
func (s *setup) describeOpenTask() string {
	postponed := s.databases.migrations.PostponedRepository
	lacksGitToken := func(d config.Database) bool {
		return d.Migrations != nil && d.Migrations.Git != nil && d.Migrations.Git.URL == postponed
	}

	switch {
	case s.executor.OpenTask != "":
		return s.executor.OpenTask
	case !s.folder.HasSlackTokens():
		return "Slack's tokens are still missing. Create them first."
	case slices.ContainsFunc(s.folder.Config.Databases, lacksGitToken):
		return "A token that can read the repository is still missing. Create it first."
	case s.stores.questions.LacksCloudKey:
		return "dbbot cannot use the cloud yet. Create a key, or correct the error above."
	}
	return ""
}

// tools are what every round needs: the state of the files, somebody who answers, and the executor of its plan.
type tools struct {
	folder   *installation.Folder
	prompt   prompt.Prompter
	executor *execute.Executor
}

// setup has the rounds of one run, by subject. A subject uses only those above it.
type setup struct {
	tools
	flags        Command
	selection    *selection
	unlockFolder func() // lets a waiting dbbot read the configuration

	roles     roleRounds
	team      *teamRounds
	stores    storeRounds
	services  serviceRounds
	queries   queryRounds
	databases databaseRounds
}

// begin locks the folder and reads its configuration. The caller unlocks it.
func (c Command) begin(ctx context.Context, p *terminal.Process, isUnattended bool) (*setup, error) {
	unlock, isLocked := terminal.LockConfigFolder(c.Dir)
	if !isLocked {
		return nil, terminal.NewUsageError("Another `dbbot init` is running in "+c.Dir+".",
			"Wait until it has finished, or stop it.")
	}

	folder := installation.New(c.Dir, p, isUnattended)
	if err := folder.Read(); err != nil {
		unlock()
		return nil, err
	}

	prompter := prompt.New(ctx, p)
	if isUnattended {
		prompter = prompter.Silence()
	}
	s := newSetup(c, folder, prompter)
	s.unlockFolder = unlock
	return s, nil
}

func newSetup(c Command, folder *installation.Folder, p prompt.Prompter) *setup {
	t := tools{folder: folder, prompt: p, executor: execute.New(folder, p)}
	chosen := &selection{folder: folder, prompt: p}
	addresses := ask.NewAddresses(folder, p)
	team := ask.NewTeam(folder, p, ask.TeamFlags{App: c.App, Lead: c.Lead, Operator: c.Operator, Channel: c.Channel})
	team.Wish.BreakGlass = c.BreakGlass
	migrations := ask.NewMigrations(folder, p, c.getMigrationFlags())
	summary := ask.Summary{
		Folder:     folder,
		Prompt:     p,
		Addresses:  addresses,
		Migrations: migrations,
		Team:       team,
		NameFlag:   c.Name,
	}

	s := &setup{tools: t, flags: c, selection: chosen}
	s.roles = roleRounds{tools: t, selection: chosen, addresses: addresses, hasOneLoginFlag: c.OneLogin}
	s.team = &teamRounds{tools: t, questions: team, summary: summary}
	s.stores = storeRounds{tools: t, selection: chosen, questions: ask.NewStores(folder, p), storeFlag: c.Backups}
	s.services = serviceRounds{tools: t, selection: chosen, neonAPI: c.NeonAPI, vercelAPI: c.VercelAPI}
	s.queries = queryRounds{tools: t, selection: chosen, roles: s.roles}
	s.databases = databaseRounds{
		tools:      t,
		flags:      c,
		selection:  chosen,
		addresses:  addresses,
		migrations: migrations,
		summary:    summary,
		roles:      s.roles,
		team:       s.team,
		stores:     s.stores,
	}
	return s
}
