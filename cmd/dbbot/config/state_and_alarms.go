package config

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// maxCheckpointInterval limits the time between two checkpoints, because nobody can prove that entries after the last
// checkpoint were cut off.
const maxCheckpointInterval = 24 * time.Hour

func (c *checker) checkAudit() {
	a := c.config.Audit
	if _, err := audit.NewKey(a.Key); a.Key != "" && err != nil {
		c.addFault("audit.key", "is too weak", "Create a key with `openssl rand -hex 32`, and do not store it in the database.")
	}
	if a.CheckpointInterval < time.Second || a.CheckpointInterval > maxCheckpointInterval {
		c.addFault("audit.every", "is not a possible time between checkpoints", "Write a time from 1s to 24h. The usual time is 1h.")
	}
	c.checkChannel("audit.channel", a.Channel)
}

// maxCheckInterval is also the default. Alarms and /db trend need a reading in every minute.
const maxCheckInterval = time.Minute

func (c *checker) checkSchedulerInterval() {
	if interval := c.config.CheckInterval; interval < time.Second || interval > maxCheckInterval {
		c.addFault("check_every", "is not a possible time between checks", "Write a time from 1s to 1min. The usual time is 1min.")
	}
}

// StateURL returns the address of dbbot's own tables: the configured one, else dbbot's private PostgreSQL if it exists, else
// the first database, with the role that owns its tables.
func (c Config) StateURL() ops.Secret {
	switch {
	case c.State.URL != "" || len(c.Databases) == 0:
		return c.State.URL
	case c.Path != "" && privateserver.HasServerData(c.PrivateServerDir()):
		return privateserver.PersistentURL(c.PrivateServerDir())
	}
	return cmp.Or(c.Databases[0].MigrateURL, c.Databases[0].URL)
}

// PrivateServerDir returns the folder of dbbot's private PostgreSQL, which is next to the configuration file. There are two
// exceptions: a file in /etc/dbbot uses /var/lib/dbbot/postgres, and a file in root's home, which no PostgreSQL server may
// enter, uses a folder below /var/lib/dbbot.
func (c Config) PrivateServerDir() string {
	dir, _ := filepath.Abs(filepath.Dir(c.Path)) // it only fails if the current folder was deleted
	name, isInEtc := strings.CutPrefix(dir, "/etc/")
	pathInHome, isInRootHome := strings.CutPrefix(dir, "/root")
	if isInEtc {
		dir = filepath.Join("/var/lib", name)
	} else if isInRootHome {
		dir = filepath.Join("/var/lib/dbbot/root", pathInHome)
	}
	return filepath.Join(dir, "postgres")
}

// ChangesDisabledError returns what is missing before anything can be changed, or nil. Questions work in any case.
func (c Config) ChangesDisabledError() *ops.Error {
	switch {
	case !c.EffectivePolicy().AllowsChanges():
		return &ops.Error{
			Message: "dbbot cannot change anything here, because no policy allows it.",
			Hint:    "dbbot's operator must add a policy that says who can request and who must approve. For an example: dbbot example",
		}
	case c.Audit.Key == "":
		return &ops.Error{
			Message: "dbbot cannot change anything yet, because it has no key to sign its audit log.",
			Hint:    "dbbot's operator must set audit.key or DBBOT_AUDIT_KEY to the output of: openssl rand -hex 32",
		}
	}
	return nil
}

func (c Config) HasScheduledBackups() bool {
	return slices.ContainsFunc(c.Databases, func(d Database) bool { return d.Backup != nil && d.Backup.Schedule != "" })
}

// AlarmSettings changes the alarms. By default, all rules are on.
type AlarmSettings struct {
	DisabledRules []string `yaml:"off"`  // names of rules as in /db watch, or all
	AlertGroups   []string `yaml:"call"` // groups whose members are mentioned when an alarm begins
}

const allRules = "all"

func (c *checker) checkAlarmSettings(path string, w AlarmSettings) {
	words := []string{allRules}
	for _, rule := range problem.ListRules() {
		words = append(words, string(rule.Kind))
	}
	for i, word := range w.DisabledRules {
		c.requireOneOf(fmt.Sprintf("%s.off[%d]", path, i), word, words...)
	}
	for i, group := range w.AlertGroups {
		if _, known := c.config.Groups[group]; !known {
			c.addFault(fmt.Sprintf("%s.call[%d]", path, i), "is not a group in this file", "Write one of the names under groups.")
		}
	}
}

// alarmSettingsOf returns the settings of the database, else those for all databases.
func (c Config) alarmSettingsOf(d Database) AlarmSettings {
	return *cmp.Or(d.Watch, &c.Watch)
}

// AlertGroups returns the groups to mention in an alarm of a database, or, for an empty name, of dbbot's own. It returns
// nothing for an unknown database.
func (c Config) AlertGroups(database string) []string {
	if database == "" {
		return c.Watch.AlertGroups
	}
	if d := c.Database(database); d.Name != "" {
		return c.alarmSettingsOf(d).AlertGroups
	}
	return nil
}

// SuspendsWhenIdle reports whether the database's service suspends it when nobody uses it. Queries by dbbot would then cost
// money.
func (d Database) SuspendsWhenIdle() bool {
	if d.Sleeps != nil {
		return *d.Sleeps
	}
	address, fault := connect.ParseAddress(d.URL)
	return fault == nil && address.SuspendsWhenIdle()
}

func (c Config) DisabledRules(d Database) (disabled []problem.Kind) {
	names := c.alarmSettingsOf(d).DisabledRules
	for _, rule := range problem.ListRules() {
		if slices.Contains(names, string(rule.Kind)) || slices.Contains(names, allRules) {
			disabled = append(disabled, rule.Kind)
		}
	}
	return disabled
}
