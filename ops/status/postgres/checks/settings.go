package checks

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

// SettingsFindings judges unsafe settings, and changes that have not taken effect yet.
func SettingsFindings(s postgres.SettingsReport) []ops.Finding {
	s.Server.Value.CommandLineSettings = s.Safety.Value.CommandLineSettings
	v, fault := s.Settings.Value, s.Settings.Fault
	return adaptFindings(s.Server.Value, []ops.Finding{
		checkDurability(s.Safety),
		CheckReading(AutovacuumTopic, s.Autovacuum, checkAutovacuum),
		CheckReading(settingFilesTopic, s.Files, checkSettingFiles),
		CheckReading(restartTopic, s.Settings, checkPendingRestart),
		CheckReading(reloadTopic, s.Files, checkPendingReload),
		CheckReading(tlsTopic, s.Safety, checkTLS),
		checkPasswordHashes(postgres.Reading[postgres.NameList]{Fault: ask.NotReadError()}, s.Safety),
		CheckReading(timeoutsTopic, s.Safety, checkTimeouts),
		checkCondition(commitsTopic, fault, v.Find("synchronous_commit").Value != "off", "a commit waits for the disk", ops.Finding{
			Summary: "synchronous_commit is off", Why: "A crash loses the last commits.",
			Fix: changeSettingSQL(v, "synchronous_commit", "on"),
		}),
		checkCondition(WALTopic, fault, v.Find("wal_level").Value != "minimal", "enough for replicas and an archive", ops.Finding{
			Summary: "wal_level is minimal", Why: "Replicas and WAL archiving are impossible.",
			Fix: alterSystemAndRestart("wal_level = replica"),
		}),
		CheckReading(ArchivingTopic, s.Archiver, func(postgres.Archiver) ops.Finding {
			return checkArchiving(s.Archiving, s.ReportHeader)
		}),
		CheckReading(memoryTopic, s.Settings, func(v postgres.Settings) ops.Finding { return checkSharedBuffers(v, s.Size) }),
		checkCondition(activityTopic, fault, v.Find("track_activities").Value != "off", "activity is visible", ops.Finding{
			Summary: "track_activities is off", Why: "In an incident, nobody can see the queries.",
			Fix: changeSettingSQL(v, "track_activities", "on"),
		}),
		CheckReading(logTopic, s.Settings, func(v postgres.Settings) ops.Finding {
			return checkLog(v, s.Safety.Value.HasStatStatements)
		}),
	})
}

// changeSettingSQL returns the statement that changes a setting. If the current value was set for the database, the statement removes it
// there.
func changeSettingSQL(s postgres.Settings, name, value string) ops.Text {
	if s.Find(name).Source == "database" {
		return ops.SQL("ALTER DATABASE " + s.Database + " RESET " + name + ";")
	}
	return AlterSystem(name + " = " + value)
}

func alterSystemAndRestart(setting string) ops.Text {
	return ops.Textf("%v\nThen restart the server.", ops.SQL(alterSystemPrefix+setting))
}

func checkLog(s postgres.Settings, countsStatements bool) ops.Finding {
	switch {
	case s.Find("log_lock_waits").Value == "off":
		return ops.Finding{
			Severity: ops.Warning, Summary: "waits for locks are not logged", Why: "Afterwards, nobody can find out who blocked the others.",
			Fix: changeSettingSQL(s, "log_lock_waits", "on"),
		}
	case s.Find("log_min_duration_statement").Value == "-1" && !countsStatements:
		return ops.Finding{
			Severity: ops.Warning, Summary: "slow statements are neither logged nor counted", Why: "Nobody can see which statements take the most time.",
			Fix: changeSettingSQL(s, "log_min_duration_statement", "'1s'"),
		}
	}
	return okFinding("waits for locks are logged")
}

const (
	defaultSharedBuffers = 128 << 20 // shared_buffers as initdb sets it
	outgrownCacheFactor  = 8         // a database of this many times the cache needs a larger one; dbbot's own choice
)

func checkSharedBuffers(s postgres.Settings, size postgres.Reading[postgres.Size]) ops.Finding {
	sharedBuffers := s.Find("shared_buffers")
	cacheSize, workMem := sharedBuffers.FormatValue(), s.Find("work_mem").FormatValue()
	cacheBytes, isKnown := sharedBuffers.Quantity()
	isLargeEnough := cacheBytes > defaultSharedBuffers || float64(size.Value.Bytes) < outgrownCacheFactor*cacheBytes
	if !isKnown || size.Fault != nil || isLargeEnough {
		return okFinding("shared_buffers is %s, work_mem %s", cacheSize, workMem)
	}
	return ops.Finding{
		Severity: ops.Warning, Summary: fmt.Sprintf("shared_buffers is %s for a database of %s", cacheSize, size.Value.Bytes),
		Why: "This is the default. A quarter of the machine's memory is usual. work_mem is " + workMem + " for each sort.",
		Fix: alterSystemAndRestart("shared_buffers = '…'"),
	}
}

func checkPendingRestart(s postgres.Settings) ops.Finding {
	waiting := ops.Filter(s.Settings, func(setting postgres.Setting) bool { return setting.PendingRestart })
	if len(waiting) == 0 {
		return okFinding("no changes are waiting")
	}
	names := strings.Join(ops.Map(waiting, func(setting postgres.Setting) string { return setting.Name }), ", ")

	return ops.Finding{
		Severity: ops.Warning,
		Summary:  names + " changed, but PostgreSQL uses the old value until it restarts",
		Why:      "The new value applies after the next restart.", Fix: ops.Words("Restart the server when it suits you."),
	}
}

func checkSettingFiles(lines []postgres.SettingLine) ops.Finding {
	for _, line := range lines {
		if line.Error == nil {
			continue
		}
		file := ops.Printable(line.File, maxNameLength)
		problem := strings.TrimSpace(ops.Printable(line.Name, maxNameLength) + " " + ops.Redact(*line.Error))
		return ops.Finding{
			Severity: ops.Critical, Summary: fmt.Sprintf("%s, line %d: %s", file, line.Line, problem),
			Why: "With this line, PostgreSQL ignores the whole file, and does not start again.",
			Fix: ops.Textf("Fix the line, then:\n%v", ops.SQL(reloadSQL)),
		}
	}
	return okFinding("no errors")
}

func checkPendingReload(lines []postgres.SettingLine) ops.Finding {
	waiting := ops.Filter(lines, postgres.SettingLine.DiffersFromServer)
	if len(waiting) == 0 {
		return okFinding("no changes are waiting")
	}
	return ops.Finding{
		Severity: ops.Warning,
		Summary:  strings.Join(ops.Map(waiting, func(line postgres.SettingLine) string { return line.Name }), ", ") + " differs from its file",
		Why:      "The file has changed, but the server has not read it yet.", Fix: ops.SQL(reloadSQL),
	}
}

func checkDurability(s postgres.Reading[postgres.SafetySettings]) ops.Finding {
	return checkCondition(durabilityTopic, s.Fault, s.Value.Durable, "fsync and full_page_writes are on", ops.Finding{
		Severity: ops.Critical,
		Summary:  "fsync or full_page_writes is off",
		Why:      "After a power failure, the database may be unreadable.",
		Fix: ops.Textf("%v\nThen run sync on its machine, to save what was written before.",
			AlterSystem("fsync = on", "full_page_writes = on")),
	})
}

// checkChecksums reports damage that the server has found, and settings that hide damage.
func checkChecksums(s postgres.SafetySettings) ops.Finding {
	const findDamageFix = "Keep your old backups. Then find the damaged tables with pg_amcheck, and restore them from a backup."
	switch failures := s.ChecksumFailures; {
	case failures.Count > 0:
		databases := postgres.NameList{Count: len(failures.Databases), First: failures.Databases}
		return ops.Finding{
			Severity: ops.Critical, StopsCustomers: true,
			Summary: fmt.Sprintf("%s in %s%s", ops.FormatCount(failures.Count, "damaged page"), databases,
				ops.AgoIfKnown(failures.SinceLast, ", the last ")),
			Why: "A disk or memory fault has damaged data. Queries that read it fail.", Fix: ops.Words(findDamageFix),
		}
	case s.ZeroesDamagedPages:
		return ops.Finding{
			Severity: ops.Critical, Summary: "zero_damaged_pages is on",
			Why: "PostgreSQL deletes the rows of damaged pages without an error.", Fix: AlterSystem("zero_damaged_pages = off"),
		}
	case s.Checksums:
		return okFinding("on, no failures counted")
	}
	return ops.Finding{
		Severity: ops.Warning, Summary: "off", Why: "Without checksums, disk damage is found too late or never.",
		Fix: ops.Words("Stop the server, run pg_checksums --enable, which reads every file, and start the server."),
	}
}

func checkStatStatements(s postgres.SafetySettings) ops.Finding {
	f := ops.Finding{
		Severity: ops.Warning, Why: "Without it, nobody can see which statements take the most time.",
		Fix: ops.SQL("CREATE EXTENSION pg_stat_statements;"),
	}
	switch {
	case s.HasStatStatements && s.LoadsStatStatements:
		return okFinding("pg_stat_statements is on")
	case s.LoadsStatStatements:
		f.Summary = "pg_stat_statements is loaded, but not created in this database"
	default:
		f.Summary = "pg_stat_statements is not loaded"
		f.Fix = ops.Textf("Add pg_stat_statements to shared_preload_libraries, and restart the server.\n%v", f.Fix)
	}
	return f
}

// checkTimeouts checks that the roles that work in this database have timeouts. A timeout for the whole server would also end
// backups, which may take hours. lock_timeout is not checked: it matters only for schema changes, dbbot's migrations set their own,
// and statement_timeout ends all others.
func checkTimeouts(s postgres.SafetySettings) ops.Finding {
	var fixes []string
	hiddenTimeout := ""
	timeoutsByRoles := map[string][]string{} // the missing timeouts, by the names of the roles that lack them
	for _, t := range s.Timeouts {
		if t.HiddenRoles > 0 {
			hiddenTimeout = t.Name
		}
		if t.RolesWithout.Count > 0 {
			roles := t.RolesWithout.String()
			timeoutsByRoles[roles] = append(timeoutsByRoles[roles], timeoutSubjects[t.Name])
		}
		for _, role := range t.RolesWithout.First {
			fixes = append(fixes, fmt.Sprintf("ALTER ROLE %s IN DATABASE %s SET %s = '%s';", role, s.Database, t.Name, suggestedTimeouts[t.Name]))
		}
	}
	var missing []string
	for _, roles := range slices.Sorted(maps.Keys(timeoutsByRoles)) {
		missing = append(missing, "none for "+strings.Join(timeoutsByRoles[roles], " and ")+" of "+roles)
	}
	switch {
	case len(missing) > 0:
		return ops.Finding{
			Severity: ops.Warning, Summary: strings.Join(missing, ", "), Fix: ops.SQL(fixes...),
			Why: "One forgotten transaction or endless query can block everyone. Start longer jobs with SET statement_timeout = 0.",
		}
	case hiddenTimeout != "":
		return ops.Finding{
			Severity: ops.Unknown, Summary: "dbbot has a " + hiddenTimeout + " of its own, which hides the server's",
			Fix: ops.Words("Remove it from dbbot's url and role. dbbot limits its own queries anyway."),
		}
	}
	return okFinding("set for all roles here")
}

var timeoutSubjects = map[string]string{"statement_timeout": "statements", "idle_in_transaction_session_timeout": "idle transactions"}

// suggestedTimeouts are reasonable first values. They are dbbot's own choice.
var suggestedTimeouts = map[string]string{"statement_timeout": "60s", "idle_in_transaction_session_timeout": "60s"}
