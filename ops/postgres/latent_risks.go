package postgres

import (
	"slices"
	"strconv"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/ask"
)

// LatentRisks are problems that affect nobody yet, and stay until somebody fixes them. The readiness checklist and every
// status read them, so that both agree on what is critical.
type LatentRisks struct {
	Encryption Encryption // of dbbot's own connection
	Settings   Reading[SafetySettings]
	Archiving
	Rows           Reading[RowSecurity]
	Sequences      Reading[SequenceUsage]
	NextIDs        Reading[FixableNames] // sequences whose next value already exists in their table
	NextPartitions Reading[[]MissingPartition]
	Defects        Reading[DatabaseDefects]
	Autovacuum     Reading[Autovacuum]
	Subscriptions  Reading[[]Subscription]

	SequencesCheckedAt time.Time // when an earlier read checked Sequences and NextIDs; zero if this read did
}

// latentRiskQueries returns the queries that fill in LatentRisks. nextIDs is how many tables' next ids are checked.
func latentRiskQueries(conns *ask.Database, nextIDs string, risks func(*Status) *LatentRisks) []Query {
	urlSetsTimeouts := strconv.FormatBool(setsTimeouts(conns.Reader))
	return []Query{
		statusQuery(sequenceUsageQueryFile, func(s *Status) *Reading[SequenceUsage] { return &risks(s).Sequences }),
		statusQuery(nextIDsQueryFile, func(s *Status) *Reading[FixableNames] { return &risks(s).NextIDs }).WithArgs(nextIDs),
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
	ReadOnly            string       `json:"read_only"` // what refuses writes: "server" or "database"
	PublishedWithoutKey NameList     `json:"keyless"`   // published tables without a key that identifies a row
	DetachingPartitions FixableNames `json:"detaching"` // partitions whose DETACH was interrupted
	OutdatedExtensions  NameList     `json:"outdated"`  // extensions older than their files on the server

	InvalidSettingLines []SettingLine `json:"files"` // errors in the configuration files; nil if dbbot's role may not read them
}

// warningTopics are the topics of the checklist that a status shows from severity Warning on. It shows the others only if
// they are critical.
var warningTopics = []ops.Topic{
	SequencesTopic, NextPartitionsTopic, CollationTopic, WritesTopic, PublishedTablesTopic, PartitionsTopic, ExtensionVersionsTopic,
	AutovacuumTopic, SubscriptionsTopic,
}

// serverTopics always concern the whole server. partlyServerTopics concern the server or one database.
var (
	serverTopics = []ops.Topic{
		ServerTopic, WraparoundTopic, CheckpointsTopic, AutovacuumTopic, ArchivingTopic, ReplicationTopic, ReplicasTopic, SlotsTopic, ThisReplicaTopic,
		durabilityTopic, versionTopic, tlsTopic, checksumsTopic,
	}
	partlyServerTopics = []ops.Topic{
		ConnectionsTopic, LocksTopic, WritesTopic, superusersTopic, passwordExpiryTopic,
		passwordHashesTopic,
	}
)

// ConcernsServer reports whether a problem on this topic concerns the whole server. isSameEverywhere means that all databases of
// the server have the same finding.
func ConcernsServer(topicID string, isSameEverywhere bool) bool {
	hasID := func(topic ops.Topic) bool { return topic.ID == topicID }
	return slices.ContainsFunc(serverTopics, hasID) || isSameEverywhere && slices.ContainsFunc(partlyServerTopics, hasID)
}

// latentRiskFindings returns the findings of the readiness checklist that a status shows.
func (s Status) latentRiskFindings(t Thresholds) []ops.Finding {
	s.Thresholds = t
	checklist := ReadinessReport{ReportHeader: s.ReportHeader, LatentRisks: s.LatentRisks}
	return ops.Filter(checklist.Findings(s.At), func(f ops.Finding) bool {
		return f.Severity == ops.Critical || f.Severity != ops.OK && slices.Contains(warningTopics, f.Topic)
	})
}

// defectFindings are the first findings of the readiness checklist.
func (l LatentRisks) defectFindings() (findings []ops.Finding) {
	d := l.Defects.Value
	if d.InvalidSettingLines != nil {
		checkFiles := func(DatabaseDefects) ops.Finding { return checkSettingFiles(d.InvalidSettingLines) }
		findings = append(findings, CheckReading(settingFilesTopic, l.Defects, checkFiles))
	}
	return append(findings,
		CheckReading(WritesTopic, l.Defects, DatabaseDefects.checkWritable),
		CheckReading(NextIDsTopic, l.NextIDs, checkNextIDs),
		CheckReading(NextPartitionsTopic, l.NextPartitions, checkNextPartitions),
		checkPublishedTables(l.Defects),
		checkCondition(CollationTopic, l.Defects.Fault, d.ChangedCollation == "", "unchanged since the indexes were built", ops.Finding{
			Summary: "the server's text order has changed since the indexes were built (collation " + ops.Printable(d.ChangedCollation, maxNameLength) + ")",
			Why:     "Queries may miss rows, and unique indexes may allow duplicates.",
			Fix:     ops.SQL("REINDEX DATABASE "+d.Database, "ALTER DATABASE "+d.Database+" REFRESH COLLATION VERSION"),
		}),
		checkCondition(PartitionsTopic, l.Defects.Fault, d.DetachingPartitions.Count == 0, "no unfinished DETACH", ops.Finding{
			Summary: d.DetachingPartitions.String() + " is only partly detached",
			Why:     halfDetachedWhy,
			Fix:     d.DetachingPartitions.fixSQL(),
		}),
		checkCondition(ExtensionVersionsTopic, l.Defects.Fault, d.OutdatedExtensions.Count == 0, "up to date", ops.Finding{
			Summary: d.OutdatedExtensions.String() + ": older than the files on the server",
			Why:     "Its functions may fail, or lack bug fixes.",
			Fix:     d.OutdatedExtensions.formatEach("ALTER EXTENSION %s UPDATE;"),
		}),
		CheckReading(AutovacuumTopic, l.Autovacuum, Autovacuum.check),
		CheckReading(SubscriptionsTopic, l.Subscriptions, func(subscriptions []Subscription) ops.Finding {
			return findingFromJudge("all work", "Changes from the publisher do not arrive.", func(f *ops.Finding) { judgeSubscriptions(f, subscriptions) })
		}))
}

func checkPublishedTables(defects Reading[DatabaseDefects]) ops.Finding {
	keyless := defects.Value.PublishedWithoutKey
	return checkCondition(PublishedTablesTopic, defects.Fault, keyless.Count == 0, "every row has a replica identity", ops.Finding{
		Severity: ops.Critical, StopsCustomers: true,
		Summary: "UPDATE and DELETE fail for " + keyless.String(),
		Why:     "The table is published, but has no key that identifies its rows for subscribers.",
		Fix: ops.Textf("%v\nOr add a primary key.",
			keyless.formatEach("ALTER TABLE %s REPLICA IDENTITY FULL;")),
	})
}

func (a Autovacuum) check() ops.Finding {
	return findingFromJudge("on", "Until it runs, tables grow and queries slow down.", func(f *ops.Finding) { a.judge(f, VacuumTables{}) })
}

// findingFromJudge turns a judge function of the status into a check of the checklist. okSummary is for an OK finding, and why is
// for all others.
func findingFromJudge(okSummary, why string, judge func(*ops.Finding)) ops.Finding {
	f := ops.Finding{Severity: ops.OK}
	judge(&f)
	if f.Severity == ops.OK {
		return okFinding("%s", okSummary)
	}
	f.Why = why
	return f
}

func (d DatabaseDefects) checkWritable() ops.Finding {
	fix := ops.SQL("ALTER DATABASE " + d.Database + " RESET default_transaction_read_only")
	switch d.ReadOnly {
	case "":
		return okFinding("allowed")
	case "server":
		fix = ops.Textf("First check whether the disk is full: some providers set this then.\n%v",
			AlterSystem("default_transaction_read_only = off"))
	}
	return ops.Finding{
		Severity: ops.Critical, StopsCustomers: true,
		Summary: "the " + d.ReadOnly + " is set to read-only", Why: "Every INSERT, UPDATE and DELETE fails.", Fix: fix,
	}
}
