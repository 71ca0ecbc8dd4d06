// Package config reads dbbot.yml and the environment, reports all faults of both at once, and derives the settings for the
// other parts of dbbot. It never connects to a server. Read config.go first.
package config

import (
	"cmp"
	_ "embed"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/amazon"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// DefaultFile is the configuration file that is read without --config, if it exists.
const DefaultFile = "dbbot.yml"

// SystemFile is installed by the packages. It is read if there is no DefaultFile in the current folder, and no DATABASE_URL
// in the environment.
const SystemFile = "/etc/dbbot/dbbot.yml"

// ContainerMarkerFile exists in dbbot's container image. There, SystemFile takes precedence over DATABASE_URL, which may be
// meant for other programs.
const ContainerMarkerFile = "/usr/lib/dbbot/started"

// Config has all settings: those of the file, and those that only come from the environment. example.yml explains each
// setting for people, and checker.go checks the values.
type Config struct {
	Slack     Slack                   `yaml:"slack"`     // the workspace
	Groups    map[string]policy.Group `yaml:"groups"`    // groups of people, by the names that the policy uses
	Policy    []policy.Entry          `yaml:"policy"`    // who may do what, and who must approve; the first entry that names the environment applies
	Operator  string                  `yaml:"operator"`  // the member id of the person whom people ask for help with dbbot
	Databases []Database              `yaml:"databases"` // the only required section
	Apps      []App                   `yaml:"apps"`      // applications that use the databases
	Platform  Platform                `yaml:"platform"`  // access to external services, if they are used
	Status    yaml.Node               `yaml:"status"`    // thresholds for warnings and critical findings, for every database
	Watch     AlarmSettings           `yaml:"watch"`     // alarms
	State     Server                  `yaml:"state"`     // dbbot's own tables
	Audit     Audit                   `yaml:"audit"`     // the record of who did what
	Redis     Server                  `yaml:"redis"`     // limits that instances share; default without a file: REDIS_URL in dbbot's own environment
	HTTP      HTTP                    `yaml:"http"`      // health, metrics and coding agents
	Log       Log                     `yaml:"log"`       // the format of dbbot's log

	CheckInterval time.Duration `yaml:"check_every"`   // the time between two checks of databases, merges and builds
	HeartbeatURL  ops.Secret    `yaml:"heartbeat_url"` // of a monitor that notices when dbbot is gone

	TemporaryServer *bool `yaml:"temporary_server"` // rehearse and verify on dbbot's machine; default: true

	Path                      string        `yaml:"-"` // the configuration file; empty without one
	literalSecrets            []string      `yaml:"-"` // settings whose secret is in the file itself
	ignoredReleases           []string      `yaml:"-"` // why the setting release of an application has no effect
	commentedValues           []string      `yaml:"-"` // settings whose value is a comment to YAML, such as channel: #dba
	environmentSecrets        []ops.Secret  `yaml:"-"` // secrets from the environment
	MinServerTimeout          time.Duration `yaml:"-"` // DBBOT_MIN_TIMEOUT: dbbot waits at least this long for each server
	AppRedisURL               ops.Secret    `yaml:"-"` // the Redis of an application's file of variables, which dbbot only reads
	IsStateURLFromEnvironment bool          `yaml:"-"` // the file has no state.url

	Advisor hostvar.Advisor `yaml:"-"`

	tokenVariables map[string]string `yaml:"-"` // by setting: the variable that the file names for a token

	CloudVariables ops.Variables `yaml:"-"` // those of Clouds

	VariableProblems []VariableProblem `yaml:"-"` // found at this start
}

// UsesTemporaryServer reports whether rehearsals and verifications may start a PostgreSQL on dbbot's machine.
func (c Config) UsesTemporaryServer() bool { return c.TemporaryServer == nil || *c.TemporaryServer }

// Slack identifies the workspace. The tokens are never in the file.
type Slack struct {
	Team    string `yaml:"team"`    // the workspace's id; dbbot refuses all others
	Channel string `yaml:"channel"` // the default channel for notices
	Sockets int    `yaml:"sockets"` // 1 to 5 connections at the same time, so that no event is lost while Slack replaces one

	BotToken ops.Secret `yaml:"-"` // SLACK_BOT_TOKEN
	AppToken ops.Secret `yaml:"-"` // SLACK_APP_TOKEN
	API      string     `yaml:"-"` // SLACK_API_URL; empty for Slack itself
}

type Database struct {
	Name        string         `yaml:"name"`        // what people type
	Environment string         `yaml:"environment"` // selects the entry of the policy
	URL         ops.Secret     `yaml:"url"`         // for reading; a role with pg_monitor is enough
	MigrateURL  ops.Secret     `yaml:"migrate_url"` // with the owner's role, not through a pooler
	BackupURL   ops.Secret     `yaml:"backup_url"`  // a role that reads all data
	RestoreURL  ops.Secret     `yaml:"restore_url"` // a role that may create databases; default: migrate_url
	QueryURL    ops.Secret     `yaml:"query_url"`   // a role of its own for /db query, which reads only granted columns
	Hide        []string       `yaml:"hide"`        // columns that /db query does not show, as table.column
	Show        []string       `yaml:"show"`        // columns that /db query shows although their names look secret
	Channel     string         `yaml:"channel"`     // for this database's notices
	Migrations  *Migrations    `yaml:"migrations"`  // its migrations
	Backup      *Backup        `yaml:"backup"`      // its backups
	Provider    string         `yaml:"provider"`    // the service that can restore it: neon://project/branch, rds://region/name or supabase://ref
	DiskSize    int64          `yaml:"disk_size"`   // of its server, so that dbbot knows the room for another database
	Health      []string       `yaml:"health"`      // health endpoints of the application that uses it
	Secrets     []AppSecret    `yaml:"secrets"`     // secrets of that application, which /db check checks
	Status      yaml.Node      `yaml:"status"`      // thresholds that replace those for all databases
	Watch       *AlarmSettings `yaml:"watch"`       // alarms, which replace those for all databases
	Sleeps      *bool          `yaml:"sleeps"`      // true if its service suspends it when idle; default: derived from its address

	Thresholds postgres.Thresholds `yaml:"-"` // the defaults with the changes of both status sections

	defaultBackup Backup `yaml:"-"` // see BackupSettings
}

// AppSecret is a secret that an application needs. dbbot checks its strength and never shows it.
type AppSecret struct {
	Name      string     `yaml:"name"`  // the application's name for it
	Value     ops.Secret `yaml:"value"` // the variable that contains it
	MinLength int        `yaml:"least"` // in characters; default: 32
}

// Migrations is a folder of migrations and their tool.
type Migrations struct {
	Tool         planner.Tool `yaml:"tool"`          // one of planner.ListToolNames
	Dir          string       `yaml:"dir"`           // relative to the configuration file, or to the root of the repository
	Table        string       `yaml:"table"`         // the tool's history table, as schema.name; default: the tool's own default
	Rehearse     Rehearsal    `yaml:"rehearse"`      // run migrations in a scratch database before anybody approves them; rows: also on copied rows
	RehearsalURL ops.Secret   `yaml:"rehearsal_url"` // the server for that; never production
	Git          *Git         `yaml:"git"`           // the repository with dir; default: a folder on this machine

	IsOfLocalMCP bool `yaml:"-"` // this process is dbbot mcp, which never rehearses
}

// UsesOnlyTemporaryServer reports whether no setting allows rehearsals on a server of the team.
func (m Migrations) UsesOnlyTemporaryServer() bool {
	return m.Rehearse == RehearseByDefault && m.RehearsalURL == ""
}

// Rehearsal is the value of the setting rehearse.
type Rehearsal string

const (
	RehearseByDefault Rehearsal = "" // without rows, and only on a temporary server or that of rehearsal_url
	RehearseNever     Rehearsal = "false"
	RehearseSchema    Rehearsal = "true" // without rows, if necessary on the live server
	RehearseRows      Rehearsal = "rows" // without rows, and then on a branch, the newest backup or small tables
)

// Git is a repository and the login for it.
type Git struct {
	URL    string     `yaml:"url"`    // https://, git@host:path or a folder, without a password
	Branch string     `yaml:"branch"` // only its migrations count; default: the repository's default branch
	User   string     `yaml:"user"`   // the user name for the token; default: what the host expects
	Token  ops.Secret `yaml:"token"`  // with the right to read the repository; default: GIT_TOKEN
	Key    ops.Secret `yaml:"key"`    // a deploy key for ssh; default: GIT_SSH_KEY
	Quiet  bool       `yaml:"quiet"`  // do not post a card for merged migrations

	Comments  bool   `yaml:"comments"`   // comment on pull requests at GitHub that change migrations
	Statuses  bool   `yaml:"statuses"`   // give commits at GitHub a status that is pending until their migrations have run
	GitHubAPI string `yaml:"github_api"` // the address of GitHub's API, if url is an alias for GitHub; default: from url
}

type Backup struct {
	Store      string                `yaml:"store"`      // file:///folder, s3://, gs:// or azblob://
	Schedule   string                `yaml:"schedule"`   // minute, hour, day, month, weekday; or @daily
	Zone       string                `yaml:"zone"`       // the time zone for schedule, digest and keep; default: UTC
	Keep       backup.RetentionRules `yaml:"keep"`       // how many backups to keep; default: all
	EncryptTo  []string              `yaml:"encrypt_to"` // public age keys; default: that of identity
	Identity   ops.Secret            `yaml:"identity"`   // a secret age key, to verify and to restore; default: DBBOT_AGE_IDENTITY
	Verify     string                `yaml:"verify"`     // how often to restore into a scratch database: each, daily, weekly or never
	Parallel   int                   `yaml:"parallel"`   // number of pg_dump's jobs, which need a temporary copy on disk; default: one job without a copy
	Notify     string                `yaml:"notify"`     // all or failures; default: all
	AgeLimit   time.Duration         `yaml:"limit"`      // maximum age of the newest verified backup; default: derived from the schedule
	Digest     string                `yaml:"digest"`     // schedule of the weekly message; default: never
	PgBackRest *PgBackRest           `yaml:"pgbackrest"` // backups of the whole cluster, which dbbot does not take

	WithoutRows []string `yaml:"without_rows"` // tables whose rows the backups leave out, such as logs

	StoreVariables ops.Variables `yaml:"-"` // the credentials for the store
	HasEncryptTo   bool          `yaml:"-"` // the file itself names the public keys
}

// PgBackRest identifies the backups of a whole cluster, so that dbbot can show their age.
type PgBackRest struct {
	Stanza string `yaml:"stanza"` // its name in the output of pgbackrest info
}

type Server struct {
	URL ops.Secret `yaml:"url"` // its address
}

type Audit struct {
	Key                ops.Secret    `yaml:"key"`     // signs the record, and is never in the database; default: DBBOT_AUDIT_KEY
	File               string        `yaml:"file"`    // for signed checkpoints; default: they are only posted in the channel
	Channel            string        `yaml:"channel"` // for signed checkpoints; default: slack.channel
	CheckpointInterval time.Duration `yaml:"every"`   // the time between two checkpoints
}

// HTTP is the server for health, metrics and coding agents.
type HTTP struct {
	Listen string `yaml:"listen"` // host:port of /healthz, /readyz, /metrics and /mcp
	Agents string `yaml:"agents"` // the address at which coding agents reach /mcp; default: they cannot
}

type Log struct {
	Format string `yaml:"format"` // text or json
	Level  string `yaml:"level"`  // debug, info, warn or error
}

// Example is a whole configuration file with every setting explained.
//
//go:embed example.yml
var Example string

func Defaults() Config {
	return Config{
		Slack: Slack{Sockets: 2},
		HTTP:  HTTP{Listen: "127.0.0.1:9180"},
		Log:   Log{Format: "text", Level: "info"},
		Audit: Audit{CheckpointInterval: time.Hour},

		CheckInterval: maxCheckInterval,
	}
}

// Need says which settings a sub-command requires, apart from the databases.
type Need struct{ Slack bool }

// maxFileBytes is more than a thousand databases with all their settings need.
const maxFileBytes = 2 << 20

// ErrUnreadable is the cause of an error of Load that concerns the file itself, not its settings.
var ErrUnreadable = errors.New("unread")

// Load reads the file and the environment. It returns all faults of both at once, as Faults.
func Load(path string, env Environment, needs Need) (Config, error) {
	c := &checker{config: Defaults()}
	if path == "" && !isFile(DefaultFile) && usesSystemFile(env) {
		path = SystemFile
	}
	name := cmp.Or(path, DefaultFile)
	env = env.withCredentials(filepath.Join(filepath.Dir(name), CredentialsDir))
	source, err := readFileUpTo(name, maxFileBytes)
	switch {
	case len(source) > maxFileBytes:
		return c.config, &ops.Error{
			Message: "The configuration file " + name + " is larger than 2 MiB, so it is probably another file.",
			Hint:    "Check the path after --config.", Cause: ErrUnreadable,
		}
	case err == nil:
		c.config.Path = name
		c.doc = parseDocument(name, source, env, &c.config, &c.faults)
	case errors.Is(err, fs.ErrNotExist) && path == "":
		if i := slices.IndexFunc(misnamedFiles, isFile); i >= 0 {
			return c.config, &ops.Error{
				Message: "dbbot reads " + DefaultFile + ", but this folder has " + misnamedFiles[i] + ".",
				Hint:    "Rename the file to " + DefaultFile + ", or add --config=" + misnamedFiles[i] + ".", Cause: ErrUnreadable,
			}
		}
		c.doc = parseDocument("", nil, env, &c.config, &c.faults)
		c.config.configureFromEnvironment(env, &c.faults)
	default:
		return c.config, &ops.Error{
			Message: "The configuration file " + name + " cannot be read: " + fileErrorReason(err) + ".",
			Hint:    "Check the path after --config. To create a first file: dbbot example > dbbot.yml", Cause: ErrUnreadable,
		}
	}

	loaded, err := c.addSecretsAndValidate(env, needs)
	if err == nil {
		amazon.SetDatabaseLogin(loaded.CloudVariables)
	}
	return loaded, err
}

// usesSystemFile reports whether SystemFile has settings that take precedence over the environment.
func usesSystemFile(env Environment) bool {
	content, err := os.ReadFile(SystemFile)
	if err != nil || IsBlank(content) {
		return false
	}
	_, hasDatabaseURL, _ := env.withCredentials(CredentialsDir).Get("DATABASE_URL")
	return !hasDatabaseURL || isFile(ContainerMarkerFile)
}

// FindFile returns the file that Load reads: the given one, else the one in this folder, else the one of the packages.
func FindFile(path string) string {
	if path == "" && !isFile(DefaultFile) {
		return SystemFile
	}
	return cmp.Or(path, DefaultFile)
}

// Validate returns the faults that Load would find in a file with this text.
func Validate(text string, env Environment) error {
	c := &checker{config: Defaults()}
	c.doc = parseDocument(DefaultFile, []byte(text), env, &c.config, &c.faults)
	_, err := c.addSecretsAndValidate(env, Need{})
	return err
}

// addSecretsAndValidate checks everything that was read, and returns the settings with all faults.
func (c *checker) addSecretsAndValidate(env Environment, needs Need) (Config, error) {
	c.config.literalSecrets = c.doc.findLiteralSecrets()
	c.config.tokenVariables = c.doc.findTokenVariables()
	c.config.commentedValues = c.doc.commentedValues
	c.config.readEnvironmentSecrets(env, needs, &c.faults)
	c.config.readCloudVariables(env, &c.faults)
	c.registerSecrets()
	if c.doc.nodes[""] != nil {
		c.checkAllSettings()
	}
	if needs.Slack { // the server needs it to start; commands such as dbbot backup do not
		c.checkRedisURL("redis.url", c.config.AppRedisURL)
	}
	if len(c.faults) > 0 {
		slices.SortStableFunc(c.faults, func(a, b Fault) int { // faults of the file first, in the order of its lines
			return cmp.Or(cmp.Compare(b.File, a.File), cmp.Compare(a.Line, b.Line))
		})
		return c.config, c.faults
	}
	return c.config, nil
}

// misnamedFiles are probably meant as DefaultFile. Windows hides the .txt that its editor adds. If dbbot silently ignored
// such a file, it would also ignore the policy in it.
var misnamedFiles = []string{"dbbot.yaml", "dbbot.yml.txt", "dbbot.yaml.txt"}

// IsBlank reports whether a file has no settings, only comments or nothing.
func IsBlank(content []byte) bool {
	for line := range strings.Lines(repairYAMLText(content)) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' {
			return false
		}
	}
	return true
}

// Database returns the database with this name, or the zero Database.
func (c Config) Database(name string) Database {
	d, _ := ops.Find(c.Databases, func(d Database) bool { return d.Name == name })
	return d
}

// fileErrorReason returns the operating system's message without the path, which the caller's message has already.
func fileErrorReason(err error) string {
	if inner, ok := errors.AsType[*fs.PathError](err); ok {
		return inner.Err.Error()
	}
	return err.Error()
}

// ResolvePath resolves a path in the configuration relative to the folder of the file, not to the current folder.
func (c Config) ResolvePath(dir string) string {
	if filepath.IsAbs(dir) || c.Path == "" {
		return dir
	}
	return filepath.Join(filepath.Dir(c.Path), dir)
}
