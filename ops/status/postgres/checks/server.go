package checks

import (
	"fmt"
	"strconv"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// How long a crash is critical, and how long a status warns about it. The values are dbbot's own choice.
const (
	crashCriticalPeriod = ops.Duration(10 * time.Minute)
	crashWarningPeriod  = ops.Duration(24 * time.Hour)
)

// HasCrashed reports whether a crash has ended all sessions lately.
func HasCrashed(s postgres.Server) bool { return s.SinceCrash > 0 && s.SinceCrash < crashWarningPeriod }

func judgeServer(f *ops.Finding, s postgres.Server, t postgres.Thresholds) {
	switch {
	case HasCrashed(s):
		fix := "Check the server's log for the cause, often a lack of memory."
		if s.EmptiedTables.Count > 0 {
			fix += " The crash emptied the unlogged " + ops.Plural(s.EmptiedTables.Count, "table ", "tables ") + s.EmptiedTables.String() + "."
		}

		severity := ops.Warning
		if s.SinceCrash < crashCriticalPeriod {
			severity = ops.Critical
		}
		addProblem(f, severity, ops.Words(fix), "PostgreSQL crashed and recovered %s ago, which ended all sessions",
			s.SinceCrash)
	case time.Duration(s.Uptime) < t.RestartWarning:
		addProblem(f, ops.Warning, ops.Words("If nobody restarted the server, check its log."), "started %s ago", s.Uptime)
	}
	if n := postgres.MajorVersion(s.Version); n < postgres.OldestVersion {
		addProblem(f, ops.Warning, nil, "dbbot is not tested with PostgreSQL %d, only with %d to %d", n, postgres.OldestVersion,
			postgres.NewestVersion)
	}
}

// judgeSize compares the size with size_bad and with Neon's limit. PostgreSQL cannot tell how much space is left on a disk.
func judgeSize(f *ops.Finding, s postgres.Size, t postgres.Thresholds) {
	if t.SizeCritical > 0 && int64(s.Bytes) >= t.SizeCritical {
		addProblem(f, ops.Critical, ops.Words("Delete data, or raise size_bad."),
			"the database has %s, and its limit is %s", s.Bytes, ops.Bytes(t.SizeCritical))
	}
	addProblemIfAbove(f, ops.Percent(int64(s.BranchBytes), int64(s.BranchLimit)), usageWarningPercent, usageCriticalPercent,
		ops.Words("Drop or truncate unused tables, or choose a larger plan in Neon's console."),
		"%s of Neon's limit of %s are used. At the limit, every INSERT fails", s.BranchBytes, s.BranchLimit)
}

func judgeCheckpoints(f *ops.Finding, c postgres.Checkpoints, t postgres.Thresholds) {
	countedCheckpoints := c.Timed + c.Requested - c.RequestedByCommand
	if countedCheckpoints >= t.CheckpointsMin && c.RequestedPercent() >= t.CheckpointsWarning {
		addProblem(f, ops.Warning, ops.Words("Raise max_wal_size."),
			"%.0f%% of the checkpoints came early, because of much WAL", c.RequestedPercent())
	}
}

// releasesKnownAsOf is the date of the list below. Each answer shows it, because an old dbbot does not know the newest
// releases.
const releasesKnownAsOf = "December 2026"

// majorRelease is a major version, with its newest minor release and the day on which its support ends.
type majorRelease struct {
	newestMinor int
	supportEnd  time.Time
}

// releases are the major versions. The ends of support are from postgresql.org/support/versioning. The minor releases are
// those of 12 November 2026, when all major versions up to 18 got one (18 had skipped one), and 19.0.
var releases = map[int]majorRelease{
	10: {23, utcDate(2022, time.November, 10)},
	11: {22, utcDate(2023, time.November, 9)},
	12: {22, utcDate(2024, time.November, 21)},
	13: {23, utcDate(2025, time.November, 13)},
	14: {25, utcDate(2026, time.November, 12)},
	15: {20, utcDate(2027, time.November, 11)},
	16: {16, utcDate(2028, time.November, 9)},
	17: {12, utcDate(2029, time.November, 8)},
	18: {7, utcDate(2030, time.November, 14)},
	19: {0, utcDate(2031, time.November, 13)},
}

func utcDate(year int, month time.Month, day int) time.Time {
	return time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
}

// upgradeNoticePeriod is how long before the end of support dbbot advises to upgrade. The value is dbbot's own choice.
const upgradeNoticePeriod = 183 * 24 * time.Hour

// versionNumber matches "15.18", or a test version such as "19rc1", which has no minor number.
var versionNumber = lazyregexp.New(`^\d+(?:\.(\d+)|beta\d+|rc\d+)`)

// checkVersion compares a version such as "15.18 (Debian …)" with the known releases.
func checkVersion(version string, now time.Time) ops.Finding {
	const upgradeFix = "Plan the upgrade to a newer major version: pg_upgrade, or a dump and a restore."
	f := ops.Finding{Topic: versionTopic, Severity: ops.OK}
	major := postgres.MajorVersion(version)
	match := versionNumber.FindStringSubmatch(version)
	release, isKnown := releases[major]
	if !isKnown || match == nil {
		f.Severity = ops.Unknown
		f.Summary = fmt.Sprintf("PostgreSQL %s is newer than dbbot's list of %s", ops.PrintableName(version), releasesKnownAsOf)
		f.Fix = ops.Words("Check https://www.postgresql.org/support/versioning/, and update dbbot.")
		return f
	}
	minor, _ := strconv.Atoi(match[1]) // fails only for a test version
	name, isTestVersion := "PostgreSQL "+match[0], match[1] == ""
	supportEnd := release.supportEnd.Format("January 2006")
	f.Summary = name + ", supported until " + supportEnd
	switch {
	case now.After(release.supportEnd):
		f.Severity, f.Summary = ops.Critical, name+" has had no support since "+supportEnd
		f.Fix = ops.Words(upgradeFix)
		f.Why = "New bugs and security holes are no longer fixed in this version."
	case isTestVersion:
		f.Severity, f.Summary = ops.Warning, name+" is a test version"
		f.Why = "Betas and release candidates are not meant for production."
		f.Fix = ops.Textf("Upgrade to the newest %d.x. This may need pg_upgrade, or a dump and a restore.", major)
	case minor < release.newestMinor:
		f.Severity = ops.Warning
		f.Summary = fmt.Sprintf("%s is old: %d.%d is available (%s)", name, major, release.newestMinor, releasesKnownAsOf)
		f.Why = "Minor releases only fix bugs, such as security holes and data loss."
		f.Fix = ops.Textf("Install the newest %d.x and restart the server. No dump is needed.", major)
	case now.Add(upgradeNoticePeriod).After(release.supportEnd):
		f.Severity, f.Fix = ops.Warning, ops.Words(upgradeFix)
		f.Why = "After that, security holes are no longer fixed."
	default:
		f.Summary += ", the newest of " + releasesKnownAsOf
	}
	return f
}
