package config

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

func (c Config) PostgresDatabases() (databases []postgres.Database) {
	for _, d := range c.Databases {
		database := postgres.Database{
			Target: d.Target(), URL: d.URL, MigrateURL: d.MigrateURL, Thresholds: d.Thresholds, SuspendsWhenIdle: d.SuspendsWhenIdle(),
			AnswerTimeout: c.ServerTimeout(), QueryURL: d.QueryURL, BackupURLs: []ops.Secret{d.BackupURL, d.RestoreURL},
			WatchedHistory: history.AllTools{},
		}
		if d.Migrations != nil {
			dsn := cmp.Or(d.MigrateURL, d.URL)
			database.HistoryTable = d.historyTable()
			database.History = history.NewBriefSource(d.Migrations.Tool, database.HistoryTable, d.Name, dsn)
		}
		databases = append(databases, database)
	}
	return databases
}

// historyTable is empty without migrations. If the table is invalid, migrate status reports it.
func (d Database) historyTable() planner.HistoryTable {
	if d.Migrations == nil {
		return planner.HistoryTable{}
	}

	table, _ := planner.ConfiguredHistoryTable(d.Migrations.Tool, cmp.Or(d.MigrateURL, d.URL), d.Migrations.Table)
	return table
}

// Target returns the database's name and environment, as requests store them.
func (d Database) Target() ops.Target {
	return ops.Target{Database: d.Name, Environment: d.Environment}
}

func (d Database) WritesCommitStatuses() bool {
	return d.Migrations != nil && d.Migrations.Git != nil && d.Migrations.Git.Statuses
}

// Targets returns all databases in the order of the file.
func (c Config) Targets() []ops.Target { return ops.Map(c.Databases, Database.Target) }

// Channel returns the channel for a database's messages, else the default channel, which also belongs to the empty
// name. It returns "" for a private database without a channel of its own, because others read the default channel.
func (c Config) Channel(database string) string {
	d := c.Database(database)
	if database != "" && d.Channel == "" && c.EffectivePolicy().Rule(ops.RiskRead, d.Target()).Private {
		return ""
	}
	return cmp.Or(d.Channel, c.Slack.Channel)
}

// DefaultDatabase returns the database that a question in a channel means if it names none, or "" if dbbot must ask.
// That is the channel's only database, or its only production database. If no database names the channel, all of them
// count.
func (c Config) DefaultDatabase(channel string) string {
	candidates := c.Databases
	if channel != "" && slices.ContainsFunc(c.Databases, func(d Database) bool { return d.Channel == channel }) {
		candidates = ops.Filter(c.Databases, func(d Database) bool { return c.Channel(d.Name) == channel })
	}

	if len(candidates) > 1 {
		candidates = ops.Filter(candidates, func(d Database) bool { return d.Target().IsProduction() })
	}
	if len(candidates) != 1 {
		return ""
	}
	return candidates[0].Name
}

// PolicyDigest identifies the rules in force for the audit. It covers the policy and the environment of each database, which
// selects the rules, but no addresses and passwords.
func (c Config) PolicyDigest() string {
	data, _ := json.Marshal(struct { // it cannot fail, because all values are texts
		Policy    policy.Policy
		Databases []ops.Target
	}{c.EffectivePolicy(), c.Targets()})
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:8])
}

// CheckpointFile returns the file for checkpoints, or "" if they are only posted.
func (c Config) CheckpointFile() string {
	if c.Audit.File == "" {
		return ""
	}
	return c.ResolvePath(c.Audit.File)
}

// AgentURL returns the complete address for coding agents, or "" if they cannot reach dbbot.
func (h HTTP) AgentURL() string {
	address := strings.TrimRight(h.Agents, "/")
	if address == "" || strings.HasSuffix(address, agentPath) {
		return address
	}
	return address + agentPath
}

const agentPath = "/mcp"

// ServerTimeout is the time after which a silent database counts as down.
func (c Config) ServerTimeout() time.Duration {
	return max(ask.DefaultAnswerTimeout, c.MinServerTimeout)
}
