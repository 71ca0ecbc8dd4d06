package ask

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/appfiles"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/inspect"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/installation"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/plan"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/prompt"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/wish"
	"github.com/dbbot/dbbot/cmd/dbbot/project"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

const (
	gitHubPrefix    = "https://github.com/"
	gitHubSSHPrefix = "git@github.com:"
)

// MigrationFlags say where the migrations are, and for which database.
type MigrationFlags struct{ Folder, Repository, Name string }

func (mf MigrationFlags) NamesMigrations() bool { return mf.Folder != "" || mf.Repository != "" }

// Migrations searches for an application's migrations, and remembers what it learns about the repository.
type Migrations struct {
	Flags MigrationFlags

	AreWanted           bool                      // for a new database, or from the menu
	IsRepositoryTried   bool                      // by any search of this run
	PostponedRepository string                    // its address, if somebody wants to give its token later
	BuildMigrations     []appfiles.BuildMigration // of the repository that was read last

	folder           *installation.Folder
	prompt           prompt.Prompter
	isRepositoryRead bool
	usesOtherTool    bool // the last search has found a migration tool that dbbot cannot run
}

func NewMigrations(folder *installation.Folder, p prompt.Prompter, flags MigrationFlags) *Migrations {
	return &Migrations{Flags: flags, folder: folder, prompt: p}
}

// Find returns the given folder of migrations, else one in the current git checkout, else one in a repository that
// somebody names. The result is empty if there is none.
func (m *Migrations) Find(ctx context.Context) (found planner.Folder, err error) {
	if m.Flags.Folder != "" {
		found, err = planner.FindFolderAndTool(terminal.AbsolutePath(m.Flags.Folder))
		if m.reportOtherTool(err) {
			return planner.Folder{}, nil
		}
		if marked, ok := errors.AsType[*ops.Error](err); ok {
			return found, terminal.NewUsageError(marked.Message, marked.Hint)
		}
		return found, err
	}

	if m.Flags.Repository != "" {
		folders := m.searchTypedRepository(ctx, m.Flags.Repository)
		if len(folders) == 0 && !m.isRepositoryRead {
			option := m.folder.Advisor().Choose(hostvar.Repository, "--repository")
			return found, terminal.NewUsageError(option+" leads to no migrations.", m.adviseUnreadRepository())
		}
		return m.chooseMigrations(folders, nil), nil
	}

	folders, searchError := project.FindMigrations()
	if len(folders) == 0 && searchError == nil && m.prompt.IsInteractive() && m.needsMigrations() {
		folders = m.askForRepository(ctx, "Your application's repository, such as github.com/acme/shop")
	}
	return m.chooseMigrations(folders, searchError), nil
}

func (m *Migrations) needsMigrations() bool {
	switch {
	case m.AreWanted || len(m.folder.Config.Databases) == 0:
		return true
	case m.prompt.IsInteractive() && !m.Flags.NamesMigrations(): // the menu offers them
		return false
	}

	isNamedWithoutMigrations := m.Flags.Name != "" && plan.LacksMigrations(m.folder.Config.Database(m.Flags.Name))
	return isNamedWithoutMigrations || slices.ContainsFunc(m.folder.Config.Databases, plan.LacksMigrations)
}

// chooseMigrations returns the only folder, or the one that somebody chooses for the database.
func (m *Migrations) chooseMigrations(folders []planner.Folder, searchError error) (none planner.Folder) {
	if len(folders) == 1 {
		return folders[0]
	}
	if !m.needsMigrations() || m.prompt.IsInterrupted() {
		return none
	}
	if len(folders) > 1 {
		names := ops.Map(folders, func(folder planner.Folder) string { return folder.Dir })
		const question = "Which migrations belong to this database? Type one number (Enter: none)"
		chosen := m.prompt.ChooseFromList(question, names)
		if len(chosen) == 1 {
			return folders[chosen[0]]
		}
	}
	if searchError != nil {
		m.reportOtherTool(searchError)
	}
	if m.usesOtherTool {
		return none
	}

	m.prompt.PrintError(searchError)
	m.prompt.Println("No migrations are configured.",
		m.folder.Advisor().Advise(hostvar.Repository, "To add them, run: dbbot init --migrations FOLDER"))
	return none
}

// reportOtherTool says that the setup continues without migrations, if a search has found a tool that dbbot cannot run.
// Files that only look like migrations do not count, because somebody may have named the wrong place.
func (m *Migrations) reportOtherTool(searchError error) (isReported bool) {
	cause, _ := errors.AsType[planner.OtherToolError](searchError)
	m.usesOtherTool = cause.IsNamed
	if m.usesOtherTool {
		m.prompt.PrintParagraph(ops.ErrorMessageWithHint(searchError, "") + " The setup continues without them.")
	}
	return m.usesOtherTool
}

// ChooseForDatabase returns nil if it gets none.
func (m *Migrations) ChooseForDatabase(
	ctx context.Context, d wish.Database, folder planner.Folder,
) (_ *config.Migrations, err error) {
	wasAsked := m.needsMigrations()
	m.AreWanted = d.IsNew()
	if folder.Tool == "" && !wasAsked && m.prompt.IsInteractive() {
		folder, err = m.Find(ctx)
	} else {
		folder = m.confirmMigrations(ctx, d.Database, folder)
	}
	if err != nil || folder.Tool == "" {
		return nil, err
	}

	settings := m.ChooseSettings(ctx, d, folder)
	if settings != nil {
		m.prompt.Printf("Found migrations of %s: %s.\n", folder.Tool, ops.PrintableName(folder.Dir))
	}
	return settings, nil
}

// confirmMigrations asks before a database gets the folder of another one, unless somebody has named the folder. In
// another environment, it is probably the same application.
func (m *Migrations) confirmMigrations(ctx context.Context, d config.Database, folder planner.Folder) planner.Folder {
	users := ops.Filter(m.folder.Config.Databases, func(other config.Database) bool {
		// One path may be absolute, and the other one start at the repository's root.
		return other.Migrations != nil && other.Migrations.Tool == folder.Tool &&
			filepath.Base(other.Migrations.Dir) == filepath.Base(folder.Dir)
	})
	if len(users) == 0 || m.Flags.Folder != "" || m.IsRepositoryTried {
		return folder
	}

	confirm := m.prompt.AskYesNo
	switch {
	case slices.ContainsFunc(users, func(other config.Database) bool { return other.Environment == d.Environment }):
		confirm = m.prompt.OnlyAtTerminal().AskNoYes
	case !m.prompt.IsInteractive():
		return folder
	}
	fact := ops.PrintableName(folder.Dir) + " has the migrations of " + users[0].Name
	if confirm(fact + ". Use them for " + d.Name + " too?") {
		return folder
	}
	return m.askForOtherMigrations(ctx)
}

func (m *Migrations) askForOtherMigrations(ctx context.Context) planner.Folder {
	m.AreWanted = true
	const question = "Your application's repository, or the folder of its migrations"
	return m.chooseMigrations(m.askForRepository(ctx, question), nil)
}

// ChooseSettings returns the settings for a folder. If its repository needs a token, it asks for one.
// It returns nil if the database shows that the files belong to another tool.
func (m *Migrations) ChooseSettings(
	ctx context.Context, d wish.Database, folder planner.Folder,
) *config.Migrations {
	if other := inspect.FindOtherTool(ctx, d, folder); other != nil {
		m.usesOtherTool = true
		m.prompt.PrintParagraph(other.Describe() + " The setup continues without migrations. If you have changed to " +
			string(folder.Tool) + ", set migrations in " + config.DefaultFile + ", and use /db migrate baseline.")
		return nil
	}

	settings := &config.Migrations{Tool: folder.Tool, Dir: folder.Dir, Table: folder.Table}
	if folder.Repository == nil {
		return settings
	}

	settings.Git = &config.Git{URL: folder.Repository.Address()}
	if !m.prompt.IsInteractive() || m.IsRepositoryTried {
		m.keepKnownGitToken()
		return settings
	}

	// The service does not have the ssh keys of the person who cloned the repository, and releases need a token anyway.
	address := settings.Git.URL
	path, isOverSSH := strings.CutPrefix(address, gitHubSSHPrefix)
	if isOverSSH && m.folder.ReadSecret(plan.GitKeyVariable) == "" {
		address = gitHubPrefix + path
	}
	if len(m.searchRepository(ctx, address)) > 0 {
		settings.Git.URL = address
	}
	return settings
}
