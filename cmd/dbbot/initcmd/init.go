// Package initcmd is `dbbot init`, which asks questions and writes the configuration. Read init.go first.
package initcmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/app"
	"github.com/dbbot/dbbot/cmd/dbbot/check"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	gitrepo "github.com/dbbot/dbbot/ops/migrate/git"
)

// Command creates the configuration, or adds to it. It neither asks for nor changes what is there already.
type Command struct {
	Dir         string `arg:"" optional:""`
	Name        string `placeholder:"NAME" help:"The name that people type after /db status. Default: the database's own name."`
	Environment string `default:"production" help:"The database's environment, which selects the policy."`
	App         string `default:"dbbot" help:"The name of the app in Slack."`
	Migrations  string `placeholder:"FOLDER"`
	Backups     string `placeholder:"STORE" help:"The store for backups: /var/backups/dbbot, s3://bucket/path, gs://… or azblob://…"`
	terminal.EnvFlag
}

func (Command) FieldHelp() map[string]string {
	return map[string]string{
		"Dir": "The folder for the configuration. Default: /etc/dbbot if the package or the image is installed, " +
			"otherwise this folder.",
		"Migrations": "A folder with migrations of Prisma, Drizzle, Supabase or golang-migrate. Default: the migrations in " +
			"the current git checkout.",
	}
}

func (Command) Help() string {
	return "Run this in your application's folder. It finds the database's address in .env, and the migrations and their repository in the git checkout. " +
		"It offers to create dbbot's roles, helps you to set up Slack, checks everything and starts dbbot. To add something later, run it again with " +
		"--migrations or --backups, or with --name and another DATABASE_URL."
}

// setupRun holds what one run of init knows and has created so far.
type setupRun struct {
	Command
	process       *terminal.Process
	prompt        prompter
	cfg           config.Config // as it is in the files now
	configText    string        // the text of dbbot.yml
	remainingTask string        // what somebody else has to do before init can go on

	unlockFolder func() // lets a waiting dbbot read the configuration
}

// Run asks for everything that is not known yet, in the order in which people can answer, and does the work itself.
func (c Command) Run(ctx context.Context, p *terminal.Process) error {
	if c.Dir == "" {
		c.Dir = filepath.Dir(config.SystemFile)
		if terminal.ExplainUnreadableFolder(c.Dir) != "" {
			c.Dir = "."
		}
	}
	unlock, isLocked := terminal.LockConfigFolder(c.Dir)
	if !isLocked {
		return terminal.NewUsageError("Another `dbbot init` is running in "+c.Dir+".", "Wait until it has finished, or stop it.")
	}
	defer unlock()
	s := &setupRun{Command: c, process: p, prompt: prompter{p, bufio.NewReader(p.Stdin)}, unlockFolder: unlock}
	steps := []func(context.Context) error{
		s.readConfig,
		s.configureDatabaseAndCreateRoles,
		s.askForSlackTokens,
		s.chooseApproversAndChannel,
		s.checkAndOfferToStart,
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *setupRun) pathInConfigFolder(name string) string { return filepath.Join(s.Dir, name) }

// lookupUnlessStored returns a variable of the environment, unless the folder of secrets has it too. If DATABASE_URL is in
// that folder, the environment's DATABASE_URL may be another database that is to be added.
func (s *setupRun) lookupUnlessStored(name string) (string, bool) {
	if !isFileMissing(s.pathInConfigFolder(filepath.Join(config.CredentialsDir, strings.TrimSuffix(name, "_FILE")))) {
		return "", false
	}
	return s.process.Env(name)
}

// readConfig reads the configuration. It treats a file with nothing but comments, as packages install it, like a missing one.
func (s *setupRun) readConfig(context.Context) (err error) {
	content, err := os.ReadFile(s.pathInConfigFolder(config.DefaultFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return terminal.NewUsageError(s.pathInConfigFolder(config.DefaultFile)+" cannot be read: "+terminal.InnermostErrorMessage(err)+".",
			"Run this as the user who owns the file.")
	}
	s.configText = string(content)
	if config.IsBlank(content) {
		s.configText = "# The configuration of dbbot. `dbbot example` explains every setting, and `dbbot check` finds problems.\n" +
			"# dbbot reads ${NAME} from the environment, or from the file NAME in the folder " + config.CredentialsDir + ".\ndatabases:\n"
		return nil
	}
	s.cfg, err = config.Load(s.pathInConfigFolder(config.DefaultFile), s.lookupUnlessStored, config.Need{})
	return err
}

// findMigrations returns the given folder of migrations, else one in the current git checkout. The result is empty if there is none.
func (s *setupRun) findMigrations() (found migrate.Folder, err error) {
	if s.Migrations != "" {
		found, err = migrate.FindFolderAndTool(terminal.AbsolutePath(s.Migrations))
		if marked, ok := errors.AsType[*ops.Error](err); ok {
			return found, terminal.NewUsageError(marked.Message, marked.Hint)
		}
		return found, err
	}
	folders, searchError := gitrepo.FindMigrationsInCheckout(".")
	return s.chooseMigrations(folders, searchError), nil
}

// chooseMigrations returns the only folder, or the one that somebody chooses for the database.
func (s *setupRun) chooseMigrations(folders []migrate.Folder, searchError error) (none migrate.Folder) {
	lacksMigrations := func(d config.Database) bool { return d.Migrations == nil }
	isComplete := len(s.cfg.Databases) > 0 && s.Name == "" && !slices.ContainsFunc(s.cfg.Databases, lacksMigrations)
	if len(folders) == 1 {
		return folders[0]
	}
	if isComplete {
		return none
	}
	if len(folders) > 1 {
		var names []string
		for _, folder := range folders {
			names = append(names, folder.Dir)
		}
		chosen := s.prompt.chooseFromList("Which migrations belong to this database? Type one number (Enter: none)", names)
		if len(chosen) == 1 {
			return folders[chosen[0]]
		}
	}
	terminal.PrintError(s.process.Stderr, searchError)
	fmt.Fprintln(s.process.Stderr, "No migrations are configured. To add them, run: dbbot init --migrations FOLDER")
	return none
}

// writeConfig writes the text and the new secrets if dbbot would accept them, and reads everything again.
func (s *setupRun) writeConfig(text string, secrets map[string]string) error {
	lookup := func(name string) (string, bool) {
		if value, isNew := secrets[name]; isNew {
			return value, true
		}
		if content, err := os.ReadFile(s.pathInConfigFolder(filepath.Join(config.CredentialsDir, name))); err == nil {
			return string(content), true
		}
		return s.lookupUnlessStored(name)
	}
	if err := config.Validate(text, lookup); err != nil {
		return err
	}
	secretsDir := s.pathInConfigFolder(config.CredentialsDir)
	files := map[string]string{
		s.pathInConfigFolder(config.DefaultFile): text,
		filepath.Join(secretsDir, ".gitignore"):  "*\n",
	}
	for name, value := range secrets {
		files[filepath.Join(secretsDir, name)] = value + "\n"
	}
	if err := s.writeFiles(files); err != nil {
		return terminal.NewUsageError("dbbot could not write the configuration: "+terminal.InnermostErrorMessage(err)+".",
			"Choose a folder with write permission: dbbot init FOLDER")
	}
	s.configText = text
	var err error
	s.cfg, err = config.Load(s.pathInConfigFolder(config.DefaultFile), s.lookupUnlessStored, config.Need{})
	return err
}

// writeFiles writes files into the folder of the configuration. Only the owner may read the secrets.
func (s *setupRun) writeFiles(files map[string]string) error {
	secretsDir := s.pathInConfigFolder(config.CredentialsDir)
	if err := os.MkdirAll(s.Dir, 0o755); err != nil {
		return err
	}
	if err := os.MkdirAll(secretsDir, 0o700); err != nil {
		return err
	}
	var err error
	for path, content := range files {
		mode := fs.FileMode(0o600)
		if filepath.Dir(path) != secretsDir { // the service's user must be able to read the settings
			mode = 0o644
		}
		err = cmp.Or(err, os.WriteFile(path, []byte(content), mode)) // the others are written all the same
	}
	return cmp.Or(err, terminal.ChownToFolderOwner(s.Dir, append(slices.Collect(maps.Keys(files)), secretsDir)...))
}

func (s *setupRun) checkAndOfferToStart(ctx context.Context) error {
	file := terminal.ConfigFlag{Config: s.pathInConfigFolder(config.DefaultFile), EnvFlag: s.EnvFlag}
	startCommand := "dbbot serve -c " + shellQuote(file.Config)
	isSystemFolder := terminal.AbsolutePath(s.Dir) == filepath.Dir(config.SystemFile)
	hasService := isSystemFolder && exec.CommandContext(ctx, "systemctl", "cat", "dbbot").Run() == nil
	if hasService {
		startCommand = "systemctl enable --now dbbot"
	}
	if s.remainingTask != "" || s.cfg.Slack.BotToken == "" || s.cfg.Slack.AppToken == "" {
		fmt.Fprintf(s.process.Stdout, "\nWritten: %s.\n%sThen run the same command again. It continues from here.\n",
			file.Config, cmp.Or(s.remainingTask, "Slack's tokens are still missing. Create them first. "))
		return nil
	}
	fmt.Fprintln(s.process.Stdout)
	p := *s.process
	p.Env = s.lookupUnlessStored
	if err := (check.Command{ConfigFlag: file}).Run(ctx, &p); err != nil {
		return err
	}
	fmt.Fprintf(s.process.Stdout, "\nIn Slack, type: /db status\nIn each channel that dbbot should post in: /invite @%s\n", s.App)
	if !s.process.BecomesService && !isFileMissing(config.ContainerMarkerFile) {
		fmt.Fprintln(s.process.Stdout, "The container now starts dbbot. If dbbot was already running, restart the container.")
		return nil
	}
	if !s.prompt.askYesNo("Start dbbot now?") {
		fmt.Fprintln(s.process.Stdout, "To start it: "+startCommand)
		return nil
	}
	if !hasService {
		s.unlockFolder()
		return (app.ServeCommand{ConfigFlag: file}).Run(ctx, &p)
	}
	out, err := exec.CommandContext(ctx, "sh", "-c", "systemctl enable dbbot && systemctl restart dbbot").CombinedOutput()
	if err != nil {
		return &ops.Error{
			Message: "The service did not start: " + ops.RedactedExcerpt(string(out)),
			Hint:    "See its log: journalctl -u dbbot", Cause: err,
		}
	}
	return nil
}

func shellQuote(path string) string {
	if strings.ContainsAny(path, " \t'\"\\$&;()<>|*?`#!~") {
		return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
	}
	return path
}
