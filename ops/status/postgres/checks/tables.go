package checks

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

const (
	deadRowsWarningPercent = 20.0   // per cent of the table's rows; the default of autovacuum_vacuum_scale_factor, at which autovacuum should have run
	minDeadRows            = 10_000 // with fewer dead rows the share is not judged; dbbot's own choice
)

const halfDetachedWhy = "Queries of the whole table miss its rows, and no other partition can be detached."

// TableFindings lists the problems of a table, each with its fix. It does no I/O.
func TableFindings(t postgres.TableLookup) (findings []ops.Finding) {
	properties := t.Table
	if properties == nil || properties.Kind == postgres.PlainView || properties.Kind == postgres.ForeignTable {
		return nil
	}
	warn := func(topic ops.Topic, fix ops.Text, why, summary string, args ...any) {
		findings = append(findings, ops.Finding{
			Topic: topic, Severity: ops.Warning,
			Summary: fmt.Sprintf(summary, args...), Why: why, Fix: fix,
		})
	}
	if properties.Locked {
		warn(LockedTopic, nil, "Reads and writes of this table wait.",
			"a session holds or waits for a lock that blocks reads and writes")
	}
	if properties.IsDetaching {
		finalize := ops.SQL("ALTER TABLE " + properties.PartitionOf + " DETACH PARTITION " + properties.Name + " FINALIZE")
		warn(PartitionsTopic, finalize, halfDetachedWhy, "only partly detached from %s", ops.PrintableName(properties.PartitionOf))
	}
	for _, i := range t.Indexes {
		if !i.Valid && !i.Building && properties.Kind != postgres.PartitionedTable {
			warn(invalidIndexTopic, ops.SQL(repairIndexSQL(i.Name)), "No query uses it, but it slows down every write.",
				"the build of %s failed", i.Name)
		}
	}
	hasPrimaryKey := slices.ContainsFunc(t.Indexes, func(i postgres.TableIndex) bool { return i.Primary })
	if !hasPrimaryKey && properties.Kind != postgres.MaterializedView {
		warn(noPrimaryKeyTopic, nil, "Its rows cannot be identified, and logical replication cannot change them.",
			"no column identifies a row")
	}
	for _, name := range t.UnvalidatedConstraints {
		warn(unvalidatedConstraintTopic, ops.SQL(fmt.Sprintf("ALTER TABLE %s VALIDATE CONSTRAINT %s;", properties.Name, name)),
			"Old rows may violate it.", "%s applies only to new rows", name)
	}
	deadPercent := ops.Percent(t.Activity.DeadRows, t.Activity.LiveRows+t.Activity.DeadRows)
	if t.Activity.DeadRows >= minDeadRows && deadPercent >= deadRowsWarningPercent {
		warn(DeadRowsTopic, ops.SQL("VACUUM (ANALYZE) "+properties.Name+";"), "They use disk space and slow down reads.",
			"%.0f%% of its rows are dead", deadPercent)
	}
	wasAnalyzed := t.Activity.SinceAnalyze > 0 || t.Activity.SinceAutoanalyze > 0
	if !wasAnalyzed && t.Activity.LiveRows >= minNotableRows {
		warn(neverAnalysedTopic, ops.SQL("ANALYZE "+properties.Name+";"), "Without statistics the planner guesses.",
			"it has no statistics")
	}
	for _, parameter := range properties.StorageParameters {
		name, value, _ := strings.Cut(parameter, "=")
		if name == "autovacuum_enabled" && isFalse(value) {
			warn(AutovacuumTopic, ops.SQL(fmt.Sprintf("ALTER TABLE %s RESET (autovacuum_enabled);", properties.Name)),
				"Dead rows stay until the table's transaction ids run out.", "disabled for this table")
		}
	}
	if properties.RowSecurity && properties.Policies == 0 {
		warn(noPolicyTopic, nil, "Everyone except its owner sees an empty table.", "enabled without a policy")
	}
	return findings
}

// isFalse reports whether PostgreSQL reads a value as false. It accepts every abbreviation of "false" and "no".
func isFalse(value string) bool {
	value = strings.ToLower(value)
	return value == "0" || value == "off" || value != "" && (strings.HasPrefix("false", value) || strings.HasPrefix("no", value))
}
