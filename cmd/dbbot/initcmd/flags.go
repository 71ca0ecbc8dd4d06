package initcmd

import (
	"cmp"
	"path/filepath"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/ask"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// Command creates the configuration, or adds to it. It does not ask for what is there already.
type Command struct {
	Dir           string `arg:"" optional:""`
	Name          string `placeholder:"NAME"`
	Environment   string `placeholder:"NAME"`
	App           string `default:"dbbot" help:"The name of the app in Slack."`
	Migrations    string `placeholder:"FOLDER"`
	Repository    string `placeholder:"URL"`
	Backups       string `placeholder:"STORE"`
	Encrypt       bool   `help:"Encrypts backups, with the key in DBBOT_AGE_IDENTITY or a new one."`
	Staging       bool   `help:"Adds staging, with its connection string in STAGING_DATABASE_URL."`
	StagingBranch string `name:"staging-branch" placeholder:"NAME" help:"With --staging: its git branch."`
	Comments      bool   `help:"Comments on pull requests that change migrations."`
	Statuses      bool   `help:"Writes a status on commits, for which deployments can wait."`
	Vercel        string `placeholder:"PAGE"`
	Query         string `placeholder:"NAMES" help:"Turns on /db query for these groups or people, such as leads,ben."`
	Hide          string `placeholder:"COLUMNS" help:"With --query: more columns to hide, such as users.email,*.phone."`
	Export        bool   `help:"Lets those who can query get rows as a CSV file, which Slack keeps."`
	VercelAPI     string `name:"vercel-api" placeholder:"URL" help:"Replaces the address of Vercel's API."`
	Lead          string `placeholder:"NAMES" help:"Adds people who can approve changes, by their names in Slack."`
	Operator      string `placeholder:"NAME" help:"Whom people ask for help with dbbot. Default: the first lead."`
	Channel       string `placeholder:"NAME"`
	NeonAPI       string `name:"neon-api" placeholder:"URL" help:"Replaces the address of Neon's API."`
	Health        string `placeholder:"URL" help:"Adds the application's health endpoint."`
	Heartbeat     bool   `help:"Calls the monitor at DBBOT_HEARTBEAT_URL every minute."`
	Live          bool   `help:"Tries the real services before the start, like dbbot check --live."`
	Statistics    bool   `help:"Creates the extension pg_stat_statements."`
	Redis         bool   `help:"Uses the Redis in REDIS_URL."`
	BreakGlass    bool   `name:"break-glass" help:"Lets a lead approve alone, with a written reason."`
	OneLogin      bool   `name:"one-login" help:"If the login cannot create roles, uses it for everything."`
	terminal.EnvFlag
}

func (Command) FieldHelp() map[string]string {
	return map[string]string{
		"Dir": "The folder for the configuration. Default: /etc/dbbot if the package or the image is installed, " +
			"otherwise this folder.",
		"Migrations": "A folder with migrations of Prisma, Drizzle, Supabase, golang-migrate, goose or dbmate. " +
			"Default: the migrations in the current git checkout.",
		"Name": "The name that people type after /db status. " +
			"This can also rename or move a configured database.",
		"Environment": "The database's environment, which selects the policy. Default: production.",
		"Repository":  "The application's repository, on a machine without a copy. For a private one, set GIT_TOKEN.",
		"Backups":     "The store for backups: /var/backups/dbbot, s3://bucket/path, gs://… or azblob://…",
		"Vercel":      "Sets up releases for a project, such as https://vercel.com/acme/web. Set VERCEL_TOKEN.",
		"Channel":     "The channel for alarms, backups and merged migrations, for the first setup.",
	}
}

func (Command) Help() string {
	return "In your application's folder, this finds the connection string, the migrations and their repository. " +
		"It asks for the rest, and shows a summary in which you can change the defaults. " +
		"Then it creates dbbot's roles, checks everything and starts dbbot.\n\n" +
		"A menu offers staging, releases, queries and more. To see it later, run dbbot init again, or use a flag. " +
		"To add another database, give --name and its DATABASE_URL. " +
		"dbbot also takes the owner's new password from DATABASE_URL."
}

func (c Command) checkFlags(advisor hostvar.Advisor) error {
	hide := advisor.Choose(hostvar.Hide, "--hide")
	switch {
	case c.Repository != "" && c.Migrations != "":
		return terminal.NewUsageError("--repository and --migrations both say where the migrations are.",
			"Remove one of them.")
	case c.Hide != "" && c.Query == "":
		return terminal.NewUsageError(hide+" needs "+advisor.Choose(hostvar.Query, "--query")+".",
			advisor.Advise(hostvar.Query, "Add --query with a group, such as --query leads."))
	case c.StagingBranch != "" && !c.Staging:
		return terminal.NewUsageError("--staging-branch needs --staging.", "Add --staging.")
	case !ask.AreColumnsValid(c.Hide):
		return terminal.NewUsageError(hide+" has a name that is no column.", ask.ColumnRule)
	}
	return nil
}

func (c Command) namesDatabase() bool { return c.Name != "" || c.Environment != "" }

func (c Command) getMigrationFlags() ask.MigrationFlags {
	return ask.MigrationFlags{Folder: c.Migrations, Repository: c.Repository, Name: c.Name}
}

// hasFlagsForOneDatabase reports the flags with which a script must give an address.
func (c Command) hasFlagsForOneDatabase() bool {
	return cmp.Or(c.Migrations, c.Repository, c.Backups, c.Vercel, c.Query, c.Health) != "" || c.Statistics || c.Redis
}

func (c Command) hasFlagsForInstallation() bool {
	return c.Encrypt || c.Staging || c.Comments || c.Statuses || c.Export || c.Heartbeat || c.Live
}

func findDefaultDir() string {
	dir := filepath.Dir(config.SystemFile)
	if terminal.ExplainUnreadableFolder(dir) != "" {
		return "."
	}
	return dir
}

// onlyNamesPeople reports whether the run needs no database.
func (c Command) onlyNamesPeople(cfg config.Config) bool {
	addsMore := c.namesDatabase() || c.hasFlagsForOneDatabase() || c.hasFlagsForInstallation()
	if cfg.Policy == nil || addsMore {
		return false
	}
	if cmp.Or(c.Lead, c.Operator) != "" {
		return cfg.Slack.BotToken != ""
	}
	return c.BreakGlass
}
