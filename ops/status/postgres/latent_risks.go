package postgres

import (
	"strconv"

	"github.com/dbbot/dbbot/ops"
)

// LatentRisks are problems that affect nobody yet, and stay until somebody fixes them. The readiness checklist and every
// status read them, so that both agree on what is critical.
type LatentRisks struct {
	Encryption Encryption // of dbbot's own connection
	Settings   Reading[SafetySettings]
	Archiving
	Rows           Reading[RowSecurity]
	Sequences      Reading[SequenceUsage]
	NextIDs        Reading[LaggingSequences]
	NextPartitions Reading[[]MissingPartition]
	Defects        Reading[DatabaseDefects]
	Autovacuum     Reading[Autovacuum]
	Subscriptions  Reading[[]Subscription]
	Logins         Reading[Logins]
}

// LaggingSequences are the sequences whose next value already exists in their table.
type LaggingSequences struct {
	FixableNames
	IsAnyUsed bool `json:"is_any_used"` // somebody has taken a value from one of them, as even a failed INSERT does
}

// latentRiskQueries returns the queries that fill in LatentRisks. nextIDs is how many tables' next ids are checked.
func (d *database) latentRiskQueries(nextIDs string, risks func(*Status) *LatentRisks) []Query {
	urlSetsTimeouts := strconv.FormatBool(setsTimeouts(d.conns.Reader))
	ownRoles := ops.Map(append([]ops.Secret{d.URL, d.MigrateURL}, d.BackupURLs...), roleOf)
	return []Query{
		statusQuery("logins", func(s *Status) *Reading[Logins] { return &risks(s).Logins }).WithListArgs(ownRoles),
		statusQuery("ready_sequences", func(s *Status) *Reading[SequenceUsage] { return &risks(s).Sequences }),
		statusQuery(nextIDsQueryFile, func(s *Status) *Reading[LaggingSequences] { return &risks(s).NextIDs }).
			WithArgs(nextIDs),
		statusQuery("next_partitions", func(s *Status) *Reading[[]MissingPartition] { return &risks(s).NextPartitions }),
		statusQuery("hazards", func(s *Status) *Reading[DatabaseDefects] { return &risks(s).Defects }),
		statusQuery("ready_server", func(s *Status) *Reading[SafetySettings] { return &risks(s).Settings }).WithArgs(urlSetsTimeouts),
		statusQuery("archiver", func(s *Status) *Reading[Archiver] { return &risks(s).Archiver }),
		statusQuery("unarchived", func(s *Status) *Reading[UnarchivedWAL] { return &risks(s).Unarchived }),
		statusQuery("autovacuum", func(s *Status) *Reading[Autovacuum] { return &risks(s).Autovacuum }),
		statusQuery("subscriptions", func(s *Status) *Reading[[]Subscription] { return &risks(s).Subscriptions }),
		statusQuery("ready_rows", func(s *Status) *Reading[RowSecurity] { return &risks(s).Rows }),
	}
}

// DatabaseDefects are problems of a database that cause no error until it is too late.
type DatabaseDefects struct {
	Database            string       `json:"database"`  // quoted for SQL
	ChangedCollation    string       `json:"resorted"`  // a collation whose version has changed since the indexes were built
	PublishedWithoutKey NameList     `json:"keyless"`   // published tables without a key that identifies a row
	DetachingPartitions FixableNames `json:"detaching"` // partitions whose DETACH was interrupted
	OutdatedExtensions  NameList     `json:"outdated"`  // extensions older than their files on the server

	InvalidSettingLines []SettingLine `json:"files"` // errors in the configuration files; nil if dbbot's role may not read them
}

// The numbers of tables whose next id is checked, as query arguments. A status must stay fast.
const (
	nextIDsInStatus    = "100"
	nextIDsInChecklist = "500"
)

// MissingPartition is a partitioned table without a partition for its next row.
type MissingPartition struct {
	Name       string       `json:"name"`
	IsCritical bool         `json:"critical"` // new rows need it now
	SinceEnd   ops.Duration `json:"ended"`    // since the end of the newest partition; negative if it is still to come; 0 if unknown
	Fix        string       `json:"fix"`      // without semicolon; empty if dbbot cannot tell the bounds
}
