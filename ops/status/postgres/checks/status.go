// Package checks judges what package postgres has read. It compares readings with thresholds, and returns findings with
// their advice and fix. It does no I/O. Begin with StatusFindings in status.go, and ReadinessFindings in readiness.go.
// The other files have the checks of one subject each, and finding.go has their helpers.
//
// A function whose name begins with "judge" adds problems to a finding, so that several of them can share a topic. One
// whose name begins with "check" returns a whole finding, which also has a summary if it is OK.
package checks

import (
	"errors"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// StatusFindings judges each topic of a status, in the order of the report. It does no I/O. It returns nil if the database is
// down, because Status.Down has the reason.
func StatusFindings(s postgres.Status, t postgres.Thresholds) []ops.Finding {
	if s.Down != nil {
		return nil
	}

	grant := s.GrantMonitorSQL()
	findings := adaptFindings(s.Server.Value, slices.Concat([]ops.Finding{
		judgeReading(ServerTopic, s.Server, func(f *ops.Finding, v postgres.Server) { judgeServer(f, v, t) }),
		judgeReading(RoleTopic, s.Server, func(*ops.Finding, postgres.Server) {}),
		judgeReading(BlockedTopic, s.Locks, func(f *ops.Finding, v postgres.Locks) { judgeBlockedSessions(f, v, t) }),
		judgeReading(LocksTopic, s.Locks, func(f *ops.Finding, v postgres.Locks) { judgeHeldLocks(f, v, t) }),
		judgeReading(IdleInTransactionTopic, s.Activity, func(f *ops.Finding, v postgres.Activity) {
			judgeIdleTransactions(f, v, workRules{t, s.Locks}, grant)
		}),
		judgeReading(LongestRunningTopic, s.Activity, func(f *ops.Finding, v postgres.Activity) {
			judgeLongRunning(f, v, workRules{t, s.Locks}, grant)
		}),
		judgeReading(ConnectionsTopic, s.Connections, func(f *ops.Finding, v postgres.Connections) {
			judgeConnections(f, v, t, grant)
			judgeExpiredLogins(f, findOtherExpiredLogins(v, s.LatentRisks.Logins.Value))
		}),
		judgeReading(ReplicationTopic, s.Replication, func(f *ops.Finding, v postgres.Replication) {
			judgeReplication(f, v, t, grant)
		}),
		judgeReading(ThroughputTopic, s.Counters, func(f *ops.Finding, v postgres.Counters) {
			judgeRollbacks(f, v, s.Failures, t)
		}),
		judgeReading(CacheTopic, s.Counters, func(f *ops.Finding, v postgres.Counters) { judgeCache(f, v, t) }),
		judgeReading(SizeTopic, s.Size, func(f *ops.Finding, v postgres.Size) { judgeSize(f, v, t) }),
		judgeReading(WraparoundTopic, s.Wraparound, func(f *ops.Finding, v postgres.Wraparound) { judgeWraparound(f, v, t) }),
		judgeReading(CheckpointsTopic, s.Checkpoints, func(f *ops.Finding, v postgres.Checkpoints) { judgeCheckpoints(f, v, t) }),
		judgeReading(DeadlocksAndTempFilesTopic, s.Counters, func(f *ops.Finding, v postgres.Counters) {
			judgeDeadlocksAndTempFiles(f, v, t)
		}),
		judgeReading(StatementsTopic, s.Statements, func(f *ops.Finding, v postgres.Statements) {
			judgeHiddenStatements(f, v, grant)
		}),
	}, LoadFindings(s, t), latentRiskFindings(s, t)))

	return addFailingStatements(findings, s.Failures, t)
}

// findingsForTopics returns only the findings on these topics, with the thresholds of the database.
func findingsForTopics(s postgres.Status, topics ...ops.Topic) []ops.Finding {
	return slices.DeleteFunc(StatusFindings(s, s.Thresholds), func(f ops.Finding) bool { return !slices.Contains(topics, f.Topic) })
}

// warningTopics are the topics of the checklist that a status shows from severity Warning on. It shows the others only if
// they are critical.
var warningTopics = []ops.Topic{
	SequencesTopic, NextPartitionsTopic, CollationTopic, WritesTopic, PublishedTablesTopic, PartitionsTopic, ExtensionVersionsTopic,
	AutovacuumTopic, SubscriptionsTopic, NewSessionsTopic, NextIDsTopic,
}

// latentRiskFindings returns the findings of the readiness checklist that a status shows.
func latentRiskFindings(s postgres.Status, t postgres.Thresholds) []ops.Finding {
	s.Thresholds = t
	checklist := postgres.ReadinessReport{ReportHeader: s.ReportHeader, LatentRisks: s.LatentRisks}
	findings := ops.Filter(ReadinessFindings(checklist, s.At), isShownInStatus)
	for i, f := range findings {
		// An import with its own ids leaves a sequence behind without any failure.
		if f.Topic == NextIDsTopic && f.Severity == ops.Critical {
			findings[i].StopsCustomers = len(s.Failures.Statements) > 0
		}
	}
	return findings
}

func isShownInStatus(f ops.Finding) bool {
	return f.Severity == ops.Critical || f.Severity != ops.OK && slices.Contains(warningTopics, f.Topic)
}

// serverTopics always concern the whole server. partlyServerTopics concern the server or one database.
var (
	serverTopics = []ops.Topic{
		ServerTopic, WraparoundTopic, CheckpointsTopic, AutovacuumTopic, ArchivingTopic, ReplicationTopic, ReplicasTopic, SlotsTopic, ThisReplicaTopic,
		durabilityTopic, versionTopic, tlsTopic, checksumsTopic,
	}
	partlyServerTopics = []ops.Topic{
		ConnectionsTopic, LocksTopic, WritesTopic, superusersTopic, passwordExpiryTopic,
		passwordHashesTopic, NewSessionsTopic,
	}
)

// ConcernsServer reports whether a problem on this topic concerns the whole server. isSameEverywhere means that all databases of
// the server have the same finding.
func ConcernsServer(topicID string, isSameEverywhere bool) bool {
	hasID := func(topic ops.Topic) bool { return topic.ID == topicID }
	return slices.ContainsFunc(serverTopics, hasID) || isSameEverywhere && slices.ContainsFunc(partlyServerTopics, hasID)
}

// DownSeverity is the severity of a database that could not be read: Unknown if dbbot stopped waiting early, otherwise Critical.
func DownSeverity(fault *ops.Error) ops.Severity {
	if errors.Is(fault, postgres.ErrNotQueried) {
		return ops.Unknown
	}
	return ops.Critical
}
