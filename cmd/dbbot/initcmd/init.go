// Package initcmd is `dbbot init`, which asks questions and writes the configuration. Read init.go first: it lists the steps.
//
// Scripts pipe their answers in a fixed order: the folder of migrations, the address, backups, roles, Slack's tokens, approvers,
// channel and start. So all other questions are asked only at a terminal, and have a safe default.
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
	"github.com/dbbot/dbbot/cmd/dbbot/project"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// Command creates the configuration, or adds to it. It does not ask for what is there already.
type Command struct {
	Dir         string `arg:"" optional:""`
	Name        string `placeholder:"NAME" help:"The name that people type after /db status. This can also rename or move a configured database."`
	Environment string `placeholder:"NAME" help:"The database's environment, which selects the policy. Without a terminal, the default is production."`
	App         string `default:"dbbot" help:"The name of the app in Slack."`
	Migrations  string `placeholder:"FOLDER"`
	Repository  string `placeholder:"URL" help:"The application's repository, on a machine without a copy. For a private one, set GIT_TOKEN."`
	Backups     string `placeholder:"STORE" help:"The store for backups: /var/backups/dbbot, s3://bucket/path, gs://… or azblob://…"`
	Vercel      string `placeholder:"PAGE" help:"Sets up releases for a project, such as https://vercel.com/acme/web. Set VERCEL_TOKEN."`
	Query       string `placeholder:"GROUPS" help:"Turns on /db query for these groups, such as leads or everyone."`
	Hide        string `placeholder:"COLUMNS" help:"With --query: more columns to hide, such as users.email,*.phone."`
	VercelAPI   string `name:"vercel-api" placeholder:"URL" help:"Replaces the address of Vercel's API."`
	Lead        string `placeholder:"NAMES" help:"Adds people who can approve changes, by their names in Slack."`
	Operator    string `placeholder:"NAME" help:"Whom people ask for help with dbbot. Default: the first lead."`
	Channel     string `placeholder:"NAME" help:"The channel for alarms, backups and merged migrations, for the first setup."`
	NeonAPI     string `name:"neon-api" placeholder:"URL" help:"Replaces the address of Neon's API."`
	Health      string `placeholder:"URL" help:"Adds the application's health endpoint."`
	Statistics  bool   `help:"Creates the extension pg_stat_statements."`
	Redis       bool   `help:"Uses the Redis in REDIS_URL."`
	BreakGlass  bool   `name:"break-glass" help:"Lets a lead approve alone, with a written reason."`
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
	return "In your application's folder, this finds the database's address, the migrations, their repository and the project at Vercel. " +
		"Elsewhere, it asks for them. It offers to create dbbot's roles, and to add staging, releases and /db query. " +
		"It helps you to set up Slack, checks everything and starts dbbot. To add something later, run it again: " +
		"at a terminal, with --migrations, --backups or --lead, or with --name and another DATABASE_URL. " +
		"It also takes the owner's new password from DATABASE_URL."
}

// setupRun holds what one run of init knows and has created so far.
type setupRun struct {
	Command
	process       *terminal.Process
	prompt        prompter
	cfg           config.Config // as it is in the files now
	configText    string        // the text of dbbot.yml
	remainingTask string        // what somebody else has to do before init can go on

	databases         []databaseSetup   // those whose owner's address this run knows; the first one is found, not offered
	newSecrets        map[string]string // by variable name; they are written with the next configuration
	administrator     *connect.Address  // only if an owner could not create roles
	isRepositoryTried bool
	hasWrittenPolicy  bool
	isAddingDatabase  bool // known only after its address
	buildMigrations   []buildMigration

	isUnattended bool   // nobody can answer, so the variables are the consent
	unlockFolder func() // lets a waiting dbbot read the configuration
}

// Run asks for everything that is not known yet, in the order in which people can answer, and does the work itself.
func (c Command) Run(ctx context.Context, p *terminal.Process) error {
	if err := c.checkFlags(); err != nil {
		return err
	}
	if c.Dir == "" {
		c.Dir = filepath.Dir(config.SystemFile)
		if terminal.ExplainUnreadableFolder(c.Dir) != "" {
			c.Dir = "."
		}
	}
	s, err := c.begin(ctx, p)
	if err != nil {
		return err
	}
	defer s.unlockFolder()

	if s.onlyNamesPeople() {
		if err := s.choosePeopleAndChannel(ctx); err != nil {
			return err
		}
		return s.offerBreakGlass(ctx)
	}
	if err := s.runSteps(ctx); err != nil {
		return err
	}
	return s.checkAndOfferToStart(ctx)
}

// begin locks the folder and reads its configuration. The caller unlocks it.
func (c Command) begin(ctx context.Context, p *terminal.Process) (*setupRun, error) {
	unlock, isLocked := terminal.LockConfigFolder(c.Dir)
	if !isLocked {
		return nil, terminal.NewUsageError("Another `dbbot init` is running in "+c.Dir+".", "Wait until it has finished, or stop it.")
	}

	s := &setupRun{
		Command: c, process: p, newSecrets: map[string]string{}, unlockFolder: unlock,
		prompt: prompter{process: p, input: bufio.NewReader(p.Stdin), ctx: ctx},
	}
	if err := s.readConfig(); err != nil {
		unlock()
		return nil, err
	}
	return s, nil
}

// onlyNamesPeople reports whether the run needs no database.
func (s *setupRun) onlyNamesPeople() bool {
	addsMore := cmp.Or(s.Name, s.Environment, s.Migrations, s.Repository, s.Backups, s.Vercel, s.Query, s.Health) != "" ||
		s.Statistics || s.Redis
	namesPeople := cmp.Or(s.Lead, s.Operator) != "" || s.BreakGlass
	return s.cfg.Policy != nil && s.cfg.Slack.BotToken != "" && namesPeople && !addsMore
}

func (s *setupRun) runSteps(ctx context.Context) error {
	reportUnreadableJSON(s.process.Stderr, ".", project.ListLocalPackages())
	steps := []func(context.Context) error{
		s.configureDatabaseAndCreateRoles,
		s.offerOtherEnvironments,
		s.saveCloudCredentials,
		s.offerNeonAPI,
		s.offerReleases,
		s.offerPullRequestComments,
		s.askForSlackTokens,
		s.choosePeopleAndChannel,
		s.offerBreakGlass,
		s.offerQueries,
		s.offerCommitStatuses,
		s.offerHealthEndpoint,
		s.offerStatistics,
		s.offerRedis,
		s.saveSecretsOfShell,
		s.warnAboutMigratingBuilds,
	}
	for _, step := range steps {
		err := step(ctx)
		if ctx.Err() != nil {
			return errInterrupted
		}
		if err != nil {
			return err
		}
	}
	return nil
}

var errInterrupted = &ops.Error{Message: "The setup has stopped.", Hint: "Run the same command again. It asks only for what is missing."}

func (c Command) checkFlags() error {
	_, areColumnsValid := parseColumns(c.Hide)
	switch {
	case c.Repository != "" && c.Migrations != "":
		return terminal.NewUsageError("--repository and --migrations both say where the migrations are.", "Remove one of them.")
	case c.Hide != "" && c.Query == "":
		return terminal.NewUsageError("--hide needs --query.", "Add --query with a group, such as --query leads.")
	case !areColumnsValid:
		return terminal.NewUsageError("--hide has a name that is no column.", columnRule)
	}
	return nil
}

func (s *setupRun) pathInConfigFolder(name string) string { return filepath.Join(s.Dir, name) }

func (s *setupRun) pathOfSecret(name string) string {
	return filepath.Join(s.Dir, config.CredentialsDir, name)
}

// lookupUnlessStored returns a variable of the environment, unless the folder of secrets has it too. If DATABASE_URL is in
// that folder, the environment's DATABASE_URL may be another database that is to be added.
func (s *setupRun) lookupUnlessStored(name string) (string, bool) {
	if name == sessionTokenVariable && s.isSaved(accessKeyVariable) {
		return "", false // it belongs to the key of the environment
	}
	if !isFileMissing(s.pathInConfigFolder(filepath.Join(config.CredentialsDir, strings.TrimSuffix(name, "_FILE")))) {
		return "", false
	}
	return s.process.Env(name)
}

// readConfig reads the configuration. It treats a file with nothing but comments, as packages install it, like a missing one.
func (s *setupRun) readConfig() (err error) {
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

// lookupSecret returns a variable from the folder of secrets, else from the environment.
func (s *setupRun) lookupSecret(name string) (string, bool) {
	if content, err := os.ReadFile(s.pathInConfigFolder(filepath.Join(config.CredentialsDir, name))); err == nil {
		return string(content), true
	}
	return s.lookupUnlessStored(name)
}

// readKnownSecret returns "" for a variable that is missing or unusable, so that init asks for it.
func (s *setupRun) readKnownSecret(name string) ops.Secret {
	value, _, _ := config.Environment(s.lookupSecret).Get(name)
	return ops.Secret(value)
}

// keepSecret stores a secret with the next configuration. The service does not have the environment of init.
func (s *setupRun) keepSecret(name string, value ops.Secret) {
	if value != "" {
		s.newSecrets[name] = value.Reveal()
	}
}

// validateConfig returns the faults that dbbot would find in the text, with these new secrets.
func (s *setupRun) validateConfig(text string, secrets map[string]string) error {
	return config.Validate(text, func(name string) (string, bool) {
		if value, isNew := secrets[name]; isNew {
			return value, true
		}
		return s.lookupSecret(name)
	})
}

// writeConfig writes the text and the new secrets if dbbot would accept them, and reads everything again.
func (s *setupRun) writeConfig(text string, secrets map[string]string) error {
	if s.prompt.isInterrupted() { // the text has defaults for the unanswered questions, and the next run would not ask them
		return errInterrupted
	}
	if err := s.validateConfig(text, secrets); err != nil {
		return err
	}
	secretsDir := s.pathInConfigFolder(config.CredentialsDir)
	files := map[string]string{
		s.pathInConfigFolder(config.DefaultFile): text,
		filepath.Join(secretsDir, ".gitignore"):  "*\n",
	}
	maps.Copy(s.newSecrets, secrets)
	for name, value := range s.newSecrets {
		files[filepath.Join(secretsDir, name)] = value + "\n"
	}
	if err := s.writeFiles(files); err != nil {
		return terminal.NewUsageError("dbbot could not write the configuration: "+terminal.InnermostErrorMessage(err)+".",
			"Choose a folder with write permission: dbbot init FOLDER")
	}
	s.configText = text
	clear(s.newSecrets)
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
	hasService := s.hasSystemService(ctx)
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
	p.Env = s.lookupAsService
	restore, err := s.hideLoginsFromLibraries()
	if err != nil {
		return err
	}
	defer restore()

	if err := (check.Command{ConfigFlag: file}).Run(ctx, &p); err != nil {
		fmt.Fprintf(s.process.Stdout, "\nWritten: %s. dbbot was not started.\nCorrect what is critical, then run the same command again.\n", file.Config)
		return err
	}
	s.offerLiveCheck(ctx, &p, file)
	if s.prompt.isInterrupted() {
		return errInterrupted
	}
	fmt.Fprintf(s.process.Stdout, "\nIn Slack, type: /db status\nIn each channel that dbbot should post in: /invite @%s\n", s.App)
	for _, a := range s.cfg.Apps {
		if a.Release == config.ReleaseAfterMigrations {
			fmt.Fprintf(s.process.Stdout, "Builds wait for their migrations only after a lead has approved: /db deploy wait %s\n", a.Name)
		}
	}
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

// offerLiveCheck must run before dbbot starts, which would get the click. dbbot can start whatever the result is.
func (s *setupRun) offerLiveCheck(ctx context.Context, p *terminal.Process, file terminal.ConfigFlag) {
	if !s.prompt.onlyAtTerminal().askNoYes("\nTry the real services now, with dbbot check --live? It first says what it will do.") {
		return
	}

	user, err := s.askWhoOperates(ctx)
	if err == nil && user != "" {
		err = check.Command{ConfigFlag: file, Live: true, User: user}.Run(ctx, p)
	}
	terminal.PrintError(p.Stderr, err)
}

func shellQuote(path string) string {
	if strings.ContainsAny(path, " \t'\"\\$&;()<>|*?`#!~") {
		return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
	}
	return path
}
