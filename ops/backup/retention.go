package backup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// RetentionRules say how many backups to keep: the newest ones, and the newest one of each of the last days, weeks
// (from Monday), months and years. Only periods that have a backup count, so a month without backups does not make
// older backups expire. Without Last, all backups younger than recentBackupTTL stay too.
type RetentionRules struct {
	Last, Daily, Weekly, Monthly, Yearly int
}

type RetentionDecision struct {
	ID    ID
	Stays bool
	Why   string // part of a sentence: "the last of a week"
}

// ByMigration is the value of Manifest.By for a backup that was taken before a migration, so that people can undo the
// migration.
const ByMigration = "migration"

// migrationBackupTTL is how long a backup from before a migration stays. Damage by a migration may show only at the end
// of a month.
const migrationBackupTTL = 35 * 24 * time.Hour

// recentBackupTTL is how long every backup stays. One from this morning may be the only one from before a mistake, which people
// may notice only after a weekend.
const recentBackupTTL = 3 * 24 * time.Hour

// anomalyPauseTTL is how long an unusual backup prevents the deletion of others. That leaves time to investigate, and
// deletion resumes even if no other backup follows.
const anomalyPauseTTL = 14 * 24 * time.Hour

// DecideRetention returns a decision for each backup, newest first. The rules run twice: for the verified backups, and for all
// that did not fail verification. A backup that waits for its verification therefore gets its own place and takes no
// verified backup's place.
//
// The newest verified backup and all newer ones always stay. Older backups follow the rules even while the newest ones
// fail verification, because otherwise the store would fill up when verification fails every night. All backups stay
// for a while if the newest one is unusual, and always if there are no rules.
func (r RetentionRules) DecideRetention(backups []Backup, now time.Time, zone *time.Location) []RetentionDecision {
	backups = slices.Clone(backups)
	SortNewestFirst(backups, now)
	newestPassed := slices.IndexFunc(backups, Backup.PassedVerification)
	newestVerified := slices.IndexFunc(backups, Backup.IsVerified)
	verified := slices.DeleteFunc(slices.Clone(backups), func(b Backup) bool { return !b.PassedVerification() })
	notFailed := slices.DeleteFunc(slices.Clone(backups), Backup.FailedVerification)
	verifiedReasons := r.reasonsToKeep(verified, zone)
	notFailedReasons := r.reasonsToKeep(notFailed, zone)
	clockReasons := r.reasonsToKeepIfClocksDisagree(notFailed)
	completeReasons := reasonsToKeepAsComplete(verified, notFailed)
	pause := r.reasonToPauseDeletion(backups, notFailed, now)
	decisions := make([]RetentionDecision, len(backups))
	for i, b := range backups {
		asNewest := reasonToKeepAsNewest(b, i, newestPassed, newestVerified)
		byRules := cmp.Or(verifiedReasons[b.ID], notFailedReasons[b.ID])
		reason := cmp.Or(retentionExemptionReason(b, now), asNewest, byRules, clockReasons[b.ID], pause,
			r.reasonToKeepAsRecent(b, now), completeReasons[b.ID])
		switch {
		case reason != "":
			decisions[i] = RetentionDecision{ID: b.ID, Stays: true, Why: reason}
		case b.FailedVerification():
			decisions[i] = RetentionDecision{ID: b.ID, Why: "it failed verification, and a newer backup is verified"}
		default:
			decisions[i] = RetentionDecision{ID: b.ID, Why: "no retention rule keeps it"}
		}
	}
	return decisions
}

// FailedVerification reports whether the last verification found a problem. It is false for a backup that was never
// verified.
func (b Backup) FailedVerification() bool {
	return b.LastVerification != nil && len(b.LastVerification.Problems) > 0
}

// retentionExemptionReason returns why the backup stays whatever the rules say, or nothing if the rules apply.
func retentionExemptionReason(b Backup, now time.Time) string {
	switch {
	case b.IsKeptWithoutLimit():
		return "someone keeps it"
	case b.KeepReason != nil && !b.KeepReason.HasExpired(now):
		day := b.KeepReason.Until.UTC().Format(time.DateOnly)
		return "until " + day + ", because " + ops.RedactedExcerpt(b.KeepReason.Why)
	case len(b.ActiveLeases(now)) > 0:
		return "in use by " + ops.PrintableName(b.ActiveLeases(now)[0].By)
	case b.By == ByMigration && now.Sub(b.Started) < migrationBackupTTL:
		return "taken before a migration, for 35 days"
	}
	return ""
}

func (r RetentionRules) reasonToKeepAsRecent(b Backup, now time.Time) string {
	if r.Last > 0 || now.Sub(b.Started) >= recentBackupTTL {
		return ""
	}
	return "younger than 3 days"
}

func (b Backup) ActiveLeases(now time.Time) []Lease {
	return slices.DeleteFunc(slices.Clone(b.Leases), func(lease Lease) bool { return !lease.Until.After(now) })
}

// reasonToKeepAsNewest returns why the backup at index stays if it is the newest verified backup, or at least as new as the newest one
// that passed a check. An index of -1 means that there is none.
func reasonToKeepAsNewest(b Backup, index, newestPassed, newestVerified int) string {
	switch {
	case newestPassed < 0:
		return "no backup is verified yet"
	case index == newestVerified && b.IsOnlyRead():
		return "the latest backup that was read"
	case index == newestVerified:
		return "the latest verified backup"
	case index == newestPassed:
		return "the latest backup that passed a check"
	case index < newestPassed:
		return "no newer backup is verified"
	}
	return ""
}

// reasonsToKeepAsComplete protects the newest backup of each list that has the rows of all tables.
func reasonsToKeepAsComplete(lists ...[]Backup) map[ID]string {
	reasons := map[ID]string{}
	for _, backups := range lists {
		if complete, exists := ops.Find(backups, func(b Backup) bool { return !b.OmitsRows() }); exists {
			reasons[complete.ID] = "the last with the rows of all tables"
		}
	}
	return reasons
}

// reasonsToKeepIfClocksDisagree protects the backups that may have been taken last although they are not sorted first. The order is
// then only the result of a vote, and two clocks on one machine are wrong together. backups are newest first.
func (r RetentionRules) reasonsToKeepIfClocksDisagree(backups []Backup) map[ID]string {
	reasons := map[ID]string{}
	if next := max(r.Last, 1); next < len(backups) && DescribeWrongClock(backups) != "" {
		reasons[backups[next].ID] = "one more of the last, because a clock was wrong"
	}
	if i := findLastInWriteAheadLog(backups); i > 0 {
		reasons[backups[i].ID] = "the last by the server's write-ahead log"
	}
	return reasons
}

// reasonToPauseDeletion returns why no backup may be deleted now, or nothing if the rules apply. Both lists are newest first.
func (r RetentionRules) reasonToPauseDeletion(backups, notFailed []Backup, now time.Time) string {
	if r == (RetentionRules{}) {
		return "no retention rules are set"
	}
	if IsStoreSharedByInstallations(backups) {
		return "another installation uses the same folder, so dbbot deletes nothing"
	}
	isRecent := len(notFailed) > 0 && now.Sub(notFailed[0].Started) < anomalyPauseTTL
	if isRecent && len(DescribeAnomalies(notFailed[0], notFailed[1:])) > 0 {
		return "the latest backup is unusual, so dbbot deletes nothing"
	}
	return ""
}

// periodRule keeps the newest backup of each of the last count periods.
type periodRule struct {
	count      int
	why        string
	periodName func(time.Time) string // returns the period of a time; nil: each backup is a period of its own
}

// reasonsToKeep returns the backups that a rule keeps, with the reason. backups are newest first. The rules run again
// for only the regular backups (by the schedule, or by a script at a terminal), so that backups by hand or before a
// migration take no place from them.
func (r RetentionRules) reasonsToKeep(backups []Backup, zone *time.Location) map[ID]string {
	reasons := r.applyPeriodRules(backups, zone)
	for _, makers := range [][]string{{"schedule", "terminal"}, {"schedule"}} {
		regular := slices.DeleteFunc(slices.Clone(backups), func(b Backup) bool { return !slices.Contains(makers, b.By) })
		maps.Copy(reasons, r.applyPeriodRules(regular, zone))
	}
	return reasons
}

func (r RetentionRules) applyPeriodRules(backups []Backup, zone *time.Location) (keepReasons map[ID]string) {
	reasons := map[ID]string{}
	for _, rule := range []periodRule{
		{r.Last, "one of the last", nil},
		{r.Daily, "the last of a day", func(t time.Time) string { return t.Format(time.DateOnly) }},
		{r.Weekly, "the last of a week", func(t time.Time) string { year, week := t.ISOWeek(); return fmt.Sprint(year, " ", week) }},
		{r.Monthly, "the last of a month", func(t time.Time) string { return t.Format("2006-01") }},
		{r.Yearly, "the last of a year", func(t time.Time) string { return t.Format("2006") }},
	} {
		seen := map[string]bool{}
		for _, b := range backups {
			if len(seen) >= rule.count {
				break
			}
			period := string(b.ID)
			if rule.periodName != nil {
				period = rule.periodName(b.Started.In(zone))
			}
			if seen[period] {
				continue
			}
			seen[period] = true
			reasons[b.ID] = cmp.Or(reasons[b.ID], rule.why)
		}
	}
	return reasons
}
