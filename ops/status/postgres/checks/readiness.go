package checks

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// ReadinessFindings judges the report, the most important finding first. It does no I/O. It returns nil if the database is down,
// because Down has the reason.
func ReadinessFindings(r postgres.ReadinessReport, now time.Time) []ops.Finding {
	if r.Down != nil {
		return nil
	}
	r.Server.Value.CommandLineSettings = r.Settings.Value.CommandLineSettings
	roles, tables := r.Roles.Value, r.Tables.Value
	return adaptFindings(r.Server.Value, slices.Concat(defectFindings(r.LatentRisks), []ops.Finding{
		CheckReading(WraparoundTopic, r.Wraparound, func(v postgres.Wraparound) ops.Finding {
			return checkWraparound(v, r.Thresholds)
		}),
		checkDurability(r.Settings),
		CheckReading(SequencesTopic, r.Sequences, func(v postgres.SequenceUsage) ops.Finding {
			return checkSequences(v, r.Server.Value.User)
		}),
		CheckReading(versionTopic, r.Server, func(v postgres.Server) ops.Finding { return checkVersion(v.Version, now) }),
		checkDbbotEncryption(r),
		CheckReading(tlsTopic, r.Settings, checkTLS),
		CheckReading(superusersTopic, r.Roles, checkSuperusers),
		CheckReading(ownRightsTopic, r.Roles, func(v postgres.LoginRoles) ops.Finding {
			return checkExcessRights(v.ReaderRole, r.Server.Value.User, r.Target.Database)
		}),
	}, rowSecurityFindings(r), []ops.Finding{
		checkCondition(openSchemasTopic, r.Roles.Fault, roles.OpenSchemas.Count == 0, "none", ops.Finding{
			Summary: "everyone can create objects in " + roles.OpenSchemas.String(),
			Why:     "Any login can create a function there that others call by mistake. First GRANT CREATE to the migration role.",
			Fix:     formatSQLForEach(roles.OpenSchemas, "REVOKE CREATE ON SCHEMA %s FROM PUBLIC;"),
		}),
		CheckReading(passwordExpiryTopic, r.Roles, checkPasswordExpiry),
		checkPasswordHashes(r.Passwords, r.Settings),
		checkCondition(invalidIndexesTopic, r.Tables.Fault, tables.InvalidIndexes.Count == 0, "none", ops.Finding{
			Summary: tables.InvalidIndexes.String(), Fix: ops.SQL(ops.Map(tables.InvalidIndexes.First, repairIndexSQL)...),
			Why: "Its build failed. No query uses it, but it slows down every write.",
		}),
		checkCondition(primaryKeysTopic, r.Tables.Fault, tables.WithoutPrimaryKey.Count == 0, "every table has one", ops.Finding{
			Summary: "missing for " + tables.WithoutPrimaryKey.String(),
			Fix:     formatSQLForEach(tables.WithoutPrimaryKey, "ALTER TABLE %s ADD PRIMARY KEY (…);"),
			Why:     "Without a key, rows cannot be identified, and logical replication cannot change them. Adding a key locks the table until it is built.",
		}),
		checkCondition(constraintsTopic, r.Tables.Fault, tables.UnvalidatedConstraints.Count == 0, "all are validated", ops.Finding{
			Summary: ops.FormatCount(tables.UnvalidatedConstraints.Count, "constraint") + " not validated for old rows", Why: "Old rows may violate them.",
			Fix: formatSQLForEach(tables.UnvalidatedConstraints, "%s;"),
		}),
		CheckReading(timeoutsTopic, r.Settings, checkTimeouts),
		CheckReading(ArchivingTopic, r.Archiver, func(postgres.Archiver) ops.Finding {
			return checkArchiving(r.Archiving, r.ReportHeader)
		}),
		CheckReading(poolerNeedTopic, r.Connections, func(v postgres.Connections) ops.Finding {
			return checkPoolerNeed(v, r.Thresholds, r.Server.Value.Pooled)
		}),
		CheckReading(statementStatisticsTopic, r.Settings, checkStatStatements),
		CheckReading(checksumsTopic, r.Settings, checkChecksums),
	}))
}

// defectFindings are the first findings of the readiness checklist.
func defectFindings(l postgres.LatentRisks) (findings []ops.Finding) {
	d := l.Defects.Value
	if d.InvalidSettingLines != nil {
		checkFiles := func(postgres.DatabaseDefects) ops.Finding { return checkSettingFiles(d.InvalidSettingLines) }
		findings = append(findings, CheckReading(settingFilesTopic, l.Defects, checkFiles))
	}
	return append(findings,
		CheckReading(WritesTopic, l.Logins, checkWritable),
		CheckReading(NewSessionsTopic, l.Logins, checkNewSessions),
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
			Fix:     joinFixes(d.DetachingPartitions),
		}),
		checkCondition(ExtensionVersionsTopic, l.Defects.Fault, d.OutdatedExtensions.Count == 0, "up to date", ops.Finding{
			Summary: d.OutdatedExtensions.String() + ": older than the files on the server",
			Why:     "Its functions may fail, or lack bug fixes.",
			Fix:     formatSQLForEach(d.OutdatedExtensions, "ALTER EXTENSION %s UPDATE;"),
		}),
		CheckReading(AutovacuumTopic, l.Autovacuum, checkAutovacuum),
		CheckReading(SubscriptionsTopic, l.Subscriptions, func(subscriptions []postgres.Subscription) ops.Finding {
			return findingFromJudge("all work", "Changes from the publisher do not arrive.", func(f *ops.Finding) {
				judgeSubscriptions(f, subscriptions)
			})
		}))
}

func checkNextPartitions(tables []postgres.MissingPartition) ops.Finding {
	if len(tables) == 0 {
		return okFinding("no table lacks one")
	}
	f := ops.Finding{Severity: ops.OK, StopsCustomers: true, Why: "Without a partition for its row, an INSERT fails."}
	var fixes []string
	for _, t := range tables {
		name := ops.PrintableName(t.Name)
		ended := ops.AgoIfKnown(t.SinceEnd, ": the newest ended ")
		switch {
		case t.SinceEnd < 0:
			addProblem(&f, ops.Warning, nil, "the newest partition of %s ends in %s", name, -t.SinceEnd)
		case t.IsCritical:
			addProblem(&f, ops.Critical, nil, "%s has no partition for new rows%s", name, ended)
		default:
			addProblem(&f, ops.Warning, nil, "%s has no partition for new rows%s", name, ended)
		}

		if t.Fix != "" {
			fixes = append(fixes, t.Fix)
		}
	}
	f.Fix = ops.SQL(fixes...)
	return f
}
