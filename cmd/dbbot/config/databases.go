package config

import (
	"cmp"
	"fmt"
	"net/url"
	"reflect"
	"regexp"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/text/hostvar"

	"filippo.io/age"
	"go.yaml.in/yaml/v4"
)

func (c *checker) checkDatabasesAndSetThresholds() {
	list := c.doc.nodes["databases"]
	isEmpty := list == nil || list.Kind == yaml.SequenceNode && len(list.Content) == 0
	if c.config.Path != "" && isEmpty {
		c.addFault("databases", "no database is configured", "Add at least one, with name, environment and url.")
	}
	defaults := c.readThresholds("status", c.config.Status, postgres.DefaultThresholds())
	names := []string{}
	for i, d := range c.config.Databases {
		path := fmt.Sprintf("databases[%d]", i)
		names = c.requireUniqueName(path+".name", d.Name, names, "databases", "Give each database a different name.")
		c.checkDatabase(path, d)
		c.config.Databases[i].Thresholds = c.readThresholds(path+".status", d.Status, defaults)
	}
}

// readThresholds returns the defaults, changed by a status section.
func (c *checker) readThresholds(path string, section yaml.Node, defaults postgres.Thresholds) postgres.Thresholds {
	thresholds := defaults
	if section.Kind == 0 {
		return thresholds
	}
	c.doc.decodeValue(path, &section, reflect.ValueOf(&thresholds).Elem())
	for _, sentence := range thresholds.Validate() {
		field, problem, _ := strings.Cut(strings.TrimSuffix(sentence, "."), " ")
		c.addFault(path+"."+field, problem, "Change one of the two. If one is not in the file, it has the default in `dbbot example`.")
	}
	return thresholds
}

// minDiskBytes finds a disk_size without a unit.
const minDiskBytes = 1 << 20

func (c *checker) checkDatabase(path string, d Database) {
	const form = "Use up to 63 characters: lower-case letters, digits, _ . and -"
	c.requireValue(path+".name", d.Name, "Write the name that people type after /db.")
	c.requireMatch(path+".name", d.Name, typeableNamePattern, "contains characters that people cannot type after /db", form)
	c.requireValue(path+".environment", d.Environment, "Write production, staging or another environment in the policy.")
	c.requireMatch(path+".environment", d.Environment, typeableNamePattern, "is not the name of an environment", form)
	c.requireValue(path+".url", d.URL.Reveal(), "Write ${NAME}, and set NAME to postgres://user:password@host:5432/database.")
	c.checkPostgresURL(path+".url", d.URL)
	c.checkPostgresURL(path+".migrate_url", d.MigrateURL)
	c.checkPostgresURL(path+".backup_url", d.BackupURL)
	c.checkPostgresURL(path+".restore_url", d.RestoreURL)
	c.checkPostgresURL(path+".query_url", d.QueryURL)
	c.checkColumnPatterns(path+".hide", d.Hide)
	c.checkColumnPatterns(path+".show", d.Show)
	c.checkChannel(path+".channel", d.Channel)
	if d.Migrations != nil {
		c.requireOneOf(path+".migrations.tool", string(d.Migrations.Tool), planner.ListToolNames()...)
		c.requireValue(path+".migrations.dir", d.Migrations.Dir, "Write the folder of the migrations.")
		if _, err := planner.ConfiguredHistoryTable(d.Migrations.Tool, "", d.Migrations.Table); err != nil {
			c.addFault(path+".migrations.table", "is not the name of a table", "Write, for example, schema_migrations or public.schema_migrations.")
		}
		rehearsalURL := d.Migrations.RehearsalURL
		c.checkPostgresURL(path+".migrations.rehearsal_url", rehearsalURL)
		if rehearsalURL != "" && (rehearsalURL == d.URL || rehearsalURL == d.MigrateURL) {
			c.addFault(path+".migrations.rehearsal_url", "is the same database",
				"Write another server or a branch of this one, or remove the line.")
		}
		c.checkGit(path+".migrations.git", d.Migrations.Git)
	}
	if d.Backup != nil {
		c.checkBackup(path+".backup", *d.Backup)
	}
	if d.DiskSize != 0 && d.DiskSize < minDiskBytes {
		c.addFault(path+".disk_size", "is too small for a disk", "Write the size with its unit, such as 20GB.")
	}
	c.checkProvider(path+".provider", d.Provider)
	if d.Watch != nil {
		c.checkAlarmSettings(path+".watch", *d.Watch)
	}
	for i, endpoint := range d.Health {
		c.checkAddress(fmt.Sprintf("%s.health[%d]", path, i), endpoint, "https", "http")
	}
	c.checkAppSecrets(path+".secrets", d.Secrets)
}

func (c *checker) checkGit(path string, g *Git) {
	if g == nil {
		return
	}
	c.requireValue(path+".url", g.URL, "Write the repository's address, such as https://github.com/acme/shop.git.")
	if problem, fix := git.CheckRepositoryURL(g.URL); g.URL != "" && problem != "" {
		c.addFault(path+".url", problem, fix)
	}
	if g.GitHubAPI != "" && !IsSafeForToken(g.GitHubAPI) {
		c.addFault(path+".github_api", "is not an address to which dbbot can safely send a token", "Write https://api.github.com, or remove the line.")
	}
	c.refuseLiteralToken(path+".token", "GIT_TOKEN")
	c.refuseLiteralToken(path+".key", "GIT_SSH_KEY")
}

// requireValue adds a fault if the setting is missing or if its variable is empty.
func (c *checker) requireValue(path, value, fix string) {
	switch {
	case value != "":
	case c.doc.originalText[path] != "":
		c.addFault(path, "is empty", fix)
	default:
		c.addFault(path, "is missing", fix)
	}
}

// SuggestDatabaseName makes a name that people can type from the last part of a database's address.
func SuggestDatabaseName(dsn ops.Secret) string {
	if address, fault := connect.ParseAddress(dsn); fault == nil {
		name := regexp.MustCompile(`[^a-z0-9_.-]+`).ReplaceAllString(strings.ToLower(address.Database), "-")
		if typeableNamePattern.MatchString(name) {
			return name
		}
	}
	return "main"
}

// Duties returns what dbbot is configured to do with a database, and with which role.
func (c Config) Duties(d Database) []postgres.Duty {
	duties := []postgres.Duty{{Name: "read", Role: userInURL(d.URL)}}
	rules, target := c.EffectivePolicy(), d.Target()
	canEndSessions := len(rules.Rule(ops.RiskOperate, target).Allow)+len(rules.Rule(ops.RiskDestroy, target).Allow) > 0
	if c.ChangesDisabledError() == nil && canEndSessions {
		duties = append(duties, postgres.Duty{Name: "cancel", Role: userInURL(d.URL)})
	}
	if d.Migrations != nil {
		schema := d.Migrations.Tool.RequiredSchema()
		duties = append(duties, postgres.Duty{Name: "migrate", Role: userInURL(d.MigrateURL), CreatesSchema: schema})
	}
	if d.Backup != nil {
		duties = append(duties,
			postgres.Duty{Name: "backup", Role: userInURL(d.BackupURL), FallbackRole: userInURL(d.MigrateURL)},
			postgres.Duty{Name: "restore", Role: userInURL(d.RestoreURL), FallbackRole: userInURL(cmp.Or(d.MigrateURL, d.BackupURL))})
	}
	return duties
}

// userInURL returns the user in a URL, or "".
func userInURL(url ops.Secret) string {
	if address, fault := connect.ParseAddress(url); url != "" && fault == nil {
		return address.User
	}
	return ""
}

// ageKeyPattern refuses everything else, above all a secret key. The library for age checks the rest when a backup is planned.
var ageKeyPattern = lazyregexp.New(`^age1\S+$`)

const (
	// maxDumpSessions limits pg_dump's jobs, because each needs its own connection.
	maxDumpSessions = 64
	// scheduleHint is the fix for every invalid schedule.
	scheduleHint = `Write five fields for minute, hour, day, month and weekday, such as "0 3 * * *" for 3 o'clock each day. Or write @daily.`
)

func (c *checker) checkBackup(path string, b Backup) {
	c.requireValue(path+".store", b.Store, "Write file:///a/folder, s3://bucket/path, gs://bucket/path or azblob://container/path.")
	if b.Store != "" {
		c.checkAddress(path+".store", b.Store, "file", "s3", "gs", "azblob")
	}
	if u, err := url.Parse(b.Store); err == nil && u.User != nil { // dbbot shows the address to people
		c.addFault(path+".store", "contains a user or a password",
			"Remove it, and set the store's own variables, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.")
	}
	c.checkSchedule(path+".schedule", b.Schedule)
	c.checkSchedule(path+".digest", b.Digest)
	if _, err := time.LoadLocation(b.Zone); err != nil {
		c.addFault(path+".zone", "is not a time zone", "Write a name such as Europe/Berlin or America/New_York, or remove the line for UTC.")
	}
	c.checkRetention(path+".keep", b.Keep)
	for i, key := range b.EncryptTo {
		keyPath := fmt.Sprintf("%s.encrypt_to[%d]", path, i)
		c.requireMatch(keyPath, key, ageKeyPattern, "is not a public age key", "Write the key that begins with age1. To print it: age-keygen -y FILE")
		if problem, fix := backup.RejectExampleKey(key); problem != "" {
			c.addFault(keyPath, problem, fix)
		}
	}
	if problem, fix := backup.RejectIncompatibleKeys(b.EncryptTo); problem != "" {
		c.addFault(path+".encrypt_to", problem, fix)
	}
	if _, err := age.ParseIdentities(strings.NewReader(b.Identity.Reveal())); b.Identity != "" && err != nil {
		c.addFault(path+".identity", "is not an age identity", c.config.Advisor.Choose(
			"Set "+hostvar.AgeIdentity+" to the whole line of age-keygen that begins with AGE-SECRET-KEY.",
			"Write ${NAME}. Set NAME to the private key from `age-keygen`, or NAME_FILE to the file with that key."))
	}
	c.requireOneOf(path+".verify", cmp.Or(b.Verify, "each"), "each", "daily", "weekly", "never")
	c.requireOneOf(path+".notify", cmp.Or(b.Notify, "all"), "all", "failures")
	if b.AgeLimit < 0 {
		c.addFault(path+".limit", "must not be negative", "Write the maximum age of the latest verified backup, such as 26h.")
	}
	if b.Parallel < 0 || b.Parallel > maxDumpSessions {
		c.addFault(path+".parallel", "is not a possible number of jobs",
			fmt.Sprintf("Write a number from 1 to %d, or remove the line for one archive in one file.", maxDumpSessions))
	}
	for i, name := range b.WithoutRows {
		c.requireValue(fmt.Sprintf("%s.without_rows[%d]", path, i), strings.TrimSpace(name),
			"Write the name of a table, such as request_logs or audit.events.")
	}
	if b.PgBackRest != nil {
		c.requireValue(path+".pgbackrest.stanza", b.PgBackRest.Stanza, "Write the stanza as `pgbackrest info` names it.")
	}
}

func (c *checker) checkSchedule(path, expression string) {
	if _, err := backup.ParseSchedule(expression, time.UTC); expression != "" && err != nil {
		c.addFault(path, err.Error(), scheduleHint)
	}
}

func (c *checker) checkRetention(path string, k backup.RetentionRules) {
	for name, n := range map[string]int{"last": k.Last, "daily": k.Daily, "weekly": k.Weekly, "monthly": k.Monthly, "yearly": k.Yearly} {
		if n < 0 {
			c.addFault(path+"."+name, "must not be negative", "Write how many to keep, or 0.")
		}
	}
}

// MaxAgeOfNewest returns the configured maximum age of the newest verified backup, else the one that follows from the schedule, else
// zero.
func (b *Backup) MaxAgeOfNewest() time.Duration {
	schedule := b.ParseScheduleInTimeZone(b.Schedule)
	if b.AgeLimit == 0 && schedule != nil {
		return schedule.MaxBackupAge()
	}
	return b.AgeLimit
}

// ParseScheduleInTimeZone parses a schedule in the backups' time zone. It returns nil for an empty or invalid expression.
func (b *Backup) ParseScheduleInTimeZone(expression string) *backup.Schedule {
	s, err := backup.ParseSchedule(expression, b.TimeZone())
	if err != nil {
		return nil
	}
	return &s
}

// TimeZone returns the time zone of the schedules and of the days in Keep.
func (b *Backup) TimeZone() *time.Location {
	zone, err := time.LoadLocation(b.Zone)
	if err != nil { // impossible: the configuration was checked, and the program contains the time zones
		return time.UTC
	}
	return zone
}

// BackupSettings returns the section backup. A database without it has only the installation's key.
func (d Database) BackupSettings() *Backup {
	return cmp.Or(d.Backup, &d.defaultBackup)
}

// applyKey uses the installation's key unless the file names one. A known key encrypts unless encrypt_to names others.
func (b *Backup) applyKey(ofInstallation ops.Secret) {
	b.Identity = cmp.Or(b.Identity, ofInstallation)
	b.HasEncryptTo = len(b.EncryptTo) > 0
	b.EncryptTo = backup.ChooseRecipients(b.EncryptTo, b.Identity)
}

// AdviseEncryption says how to encrypt backups that are not encrypted.
func (c Config) AdviseEncryption() string {
	return c.Advisor.Advise(hostvar.AgeIdentity, "Run `dbbot init --encrypt`, which creates a key.")
}

// CanDecrypt reports whether Identity belongs to one of the keys in EncryptTo.
func (b *Backup) CanDecrypt() bool {
	return ops.ContainsAny(backup.PublicKeys(b.Identity), b.EncryptTo)
}
