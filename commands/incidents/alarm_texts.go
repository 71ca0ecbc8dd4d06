package incidents

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
)

// conditionText has the words for one condition.
type conditionText struct {
	name            string // of the rule
	headline        string // %s is the database
	pluralHeadline  string // %s is "3 databases"; empty if headline fits
	past            string // a sentence without full stop, for an alarm that has ended
	helpfulQuestion string // path of the question that helps first
}

var conditionTexts = map[alarm.Condition]conditionText{
	alarm.Unreachable: {
		name: "No answer", headline: "%s does not answer", pluralHeadline: "%s do not answer",
		past: "The database did not answer", helpfulQuestion: command.DiagnoseInfo.Path,
	},
	alarm.EndpointFailing: {
		name: "Application", headline: "The application on %s fails", pluralHeadline: "The applications on %s fail",
		past: "The application failed", helpfulQuestion: command.TimelineInfo.Path,
	},
	alarm.StatementsFailing: {
		name: "Failing statements", headline: "Statements fail on %s", past: "Statements failed", helpfulQuestion: command.StatusInfo.Path,
	},
	alarm.ConnectionsFull: {
		name: "Connections", headline: "Connections are running out on %s",
		past: "Connections were running out", helpfulQuestion: command.ConnectionsInfo.Path,
	},
	alarm.SessionsBlocked: {
		name: "Blocked sessions", headline: "Sessions are blocked on %s", past: "Sessions were blocked", helpfulQuestion: command.LocksInfo.Path,
	},
	alarm.Overloaded: {
		name: "Load", headline: "%s is overloaded", pluralHeadline: "%s are overloaded",
		past: "The database was overloaded", helpfulQuestion: command.SlowInfo.Path,
	},
	alarm.IdleInTransaction: {
		name: "Idle in transaction", headline: "A transaction was left open on %s",
		past: "A transaction was left open", helpfulQuestion: command.LocksInfo.Path,
	},
	alarm.ReplicationBehind: {
		name: "Replication", headline: "Replication falls behind on %s",
		past: "Replication was behind", helpfulQuestion: command.ReplicationInfo.Path,
	},
	alarm.DatabaseTooLarge: {
		name: "Size", headline: "%s is too large", pluralHeadline: "%s are too large",
		past: "The database was too large", helpfulQuestion: command.SizesInfo.Path,
	},
	alarm.TransactionIDsLow: {
		name: "Transaction ids", headline: "Transaction ids are running out on %s",
		past: "Transaction ids were running out", helpfulQuestion: command.VacuumInfo.Path,
	},
	alarm.MigrationUnfinished: {
		name: "Migrations", headline: "A migration is unfinished on %s",
		past: "A migration was unfinished", helpfulQuestion: command.MigrateStatusInfo.Path,
	},
	alarm.ReleaseUnmigrated: {
		name: "Live release", headline: "Live code lacks a migration on %s",
		past: "Live code lacked a migration", helpfulQuestion: command.MigratePlanInfo.Path,
	},
	alarm.LimitNear: {
		name: "Limit near", headline: "%s is close to a limit of its provider", pluralHeadline: "%s are close to a limit of their provider",
		past: "A limit of the provider was near", helpfulQuestion: command.StatusInfo.Path,
	},
	alarm.LimitReached: {
		name: "Limit reached", headline: "%s has reached a limit of its provider", pluralHeadline: "%s have reached a limit of their provider",
		past: "A limit of the provider was reached", helpfulQuestion: command.StatusInfo.Path,
	},
	alarm.TaskFailing: {
		name: "Background tasks", headline: "A background task of dbbot fails for %s",
		past: "A background task failed", helpfulQuestion: command.StatusInfo.Path,
	},
	alarm.BackupNotStarted: {
		name: "Backup due", headline: "The backup of %s is overdue", pluralHeadline: "The backups of %s are overdue",
		past: "The backup was overdue", helpfulQuestion: command.BackupScheduleInfo.Path,
	},
	alarm.BackupTooOld: {
		name: "Backup too old", headline: "%s has no recent verified backup", pluralHeadline: "%s have no recent verified backup",
		past: "There was no recent verified backup", helpfulQuestion: command.BackupListInfo.Path,
	},
	alarm.BackupUnusual: {
		name: "Unusual backup", headline: "The latest backup of %s is unusual", pluralHeadline: "The latest backups of %s are unusual",
		past: "The latest backup was unusual", helpfulQuestion: command.BackupListInfo.Path,
	},
	alarm.BackupSpaceLow: {
		name: "Disk space for backups", headline: "Disk space for backups of %s is running out",
		past: "Disk space for backups was running out", helpfulQuestion: command.BackupListInfo.Path,
	},
	alarm.BackupStoreUnreadable: {
		name: "Backup store", headline: "dbbot cannot read the backups of %s",
		past: "dbbot could not read the backups", helpfulQuestion: command.BackupListInfo.Path,
	},
}

// findConditionText also has words for a condition that a newer instance has stored during an upgrade.
func findConditionText(condition alarm.Condition) conditionText {
	return cmp.Or(conditionTexts[condition], conditionText{
		name: "Problem", headline: "There is a problem on %s", past: "There was a problem", helpfulQuestion: command.StatusInfo.Path,
	})
}

// WithoutDetails returns an observation that only says what kind of problem there is, and whom to ask for more.
func WithoutDetails(o alarm.Observation) alarm.Observation {
	status := "/db status " + command.QuoteArg(o.Database)
	short := alarm.Observation{Database: o.Database, Condition: o.Condition}
	if o.Problem != "" {
		short.Problem = "Problem with " + o.Database + ": " + strings.ToLower(findConditionText(o.Condition).name)
		short.Fix = "It is private, so only people who may read it get details: " + status
	}
	if o.Remark != "" {
		short.Remark = "see " + status
	}
	return short
}

// alarmGroup is all alarms of an incident with the same condition, for one or several databases.
type alarmGroup []alarm.Alarm

// groupAlarms groups alarms by condition, and tasks by their kind or their cause, in the order in which the conditions first appear.
func groupAlarms(alarms []alarm.Alarm) (groups []alarmGroup) {
	for _, a := range alarms {
		i := slices.IndexFunc(groups, func(group alarmGroup) bool {
			isSameTask := group[0].Task.Name == a.Task.Name && group[0].Task.App == a.Task.App
			isSameKindOfFailure := (group[0].Topic == alarm.LoginTopic) == (a.Topic == alarm.LoginTopic)
			isSameCause := group[0].Problem == a.Problem || a.Topic == alarm.LoginTopic
			return group[0].Condition == a.Condition && (isSameTask || isSameCause) && isSameKindOfFailure
		})
		if i < 0 {
			i, groups = len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], a)
	}
	return groups
}

func (ag alarmGroup) texts() conditionText {
	texts := findConditionText(ag[0].Condition)
	if len(ag) == 1 && ag[0].Task.Name != "" {
		texts.past = ag[0].Task.Activity + " failed"
	}
	if ag[0].Topic == alarm.LoginTopic && ag[0].Condition != alarm.BackupNotStarted {
		texts.headline, texts.pluralHeadline, texts.past = "dbbot cannot log in to %s", "", "dbbot could not log in"
	}
	return texts
}

func (ag alarmGroup) databases() (names []string) {
	for _, a := range ag {
		if !slices.Contains(names, a.Database) {
			names = append(names, a.Database)
		}
	}
	return names
}

// headline says what is wrong, and where.
func (ag alarmGroup) headline() string {
	hasOneCause := !slices.ContainsFunc(ag, func(a alarm.Alarm) bool { return a.Problem != ag[0].Problem })
	if ag[0].Task.Name != "" && hasOneCause {
		title, _ := answer.TitleFromSentence(answer.StoredText(ag[0].Problem))
		return title
	}
	if ag[0].Condition == alarm.ReplicationBehind && len(ag) == 1 { // it has many causes: a missing replica, lag, or a slot
		title, _ := answer.TitleFromSentence(answer.PlainText(alarmSentence(ag[0])))
		return title + " on " + answer.ShortName(ag[0].Database)
	}
	if len(ag) == 1 {
		return fmt.Sprintf(ag.texts().headline, answer.ShortName(ag[0].Database))
	}
	return fmt.Sprintf(cmp.Or(ag.texts().pluralHeadline, ag.texts().headline), command.NameDatabases(ag.databases()))
}

// describe has the figures of the first alarm. It is empty if the headline says everything.
func (ag alarmGroup) describe() string {
	var names, problem string
	if len(ag.databases()) > command.MaxNamedDatabases {
		names = "They are " + strings.Join(ops.Map(ag.databases(), answer.ShortName), ", ") + "."
	}
	sentence := alarmSentence(ag[0])
	if ag[0].Task.Name != "" {
		return answer.JoinNonEmpty(" ", names, ag.describeTasks())
	}

	isInHeadline := sentence == ag[:1].headline()+"." || strings.HasPrefix(ag.headline(), strings.TrimSuffix(sentence, ".")+" on ")
	if !isInHeadline {
		problem = sentence
	}
	if len(ag) > 1 && problem != "" && !strings.HasPrefix(problem, ag[0].Database+" ") {
		problem = answer.ShortName(ag[0].Database) + ": " + problem
	}
	return answer.JoinNonEmpty(" ", names, problem)
}

// describeTasks has the cause, unless that is the headline, and the consequences. Of many databases, it has only the first.
func (ag alarmGroup) describeTasks() string {
	var sentences []string
	if cause := alarmSentence(ag[0]); answer.StoredText(cause).String() != ag.headline()+"." {
		sentences = append(sentences, cause)
	}

	for _, a := range ag {
		if a.Database == ag[0].Database || len(ag.databases()) <= command.MaxNamedDatabases {
			sentences = append(sentences, a.Task.Consequence+".")
		}
	}
	return strings.Join(sentences, " ")
}

// alarmSentence does not capitalize a sentence that begins with the name of the database, or the error of a task.
func alarmSentence(a alarm.Alarm) string {
	sentence := strings.TrimSuffix(a.Problem, ".") + "."
	if a.Task.Name != "" || strings.HasPrefix(a.Problem, a.Database+" ") {
		return sentence
	}
	return answer.Capitalize(sentence)
}

func (ag alarmGroup) firstSeenAt() time.Time {
	return slices.MinFunc(ag, func(a, b alarm.Alarm) int { return a.FirstSeenAt.Compare(b.FirstSeenAt) }).FirstSeenAt
}

func (ag alarmGroup) beganAt() time.Time {
	beginnings := ops.Map(ag, func(a alarm.Alarm) time.Time { return cmp.Or(a.BeganAt, a.FirstSeenAt) })
	return slices.MinFunc(beginnings, time.Time.Compare)
}

// recoveredAt returns the time since when all databases of the group have been fine again.
func (ag alarmGroup) recoveredAt() time.Time {
	return *slices.MaxFunc(ag, func(a, b alarm.Alarm) int { return a.GoodSince.Compare(*b.GoodSince) }).GoodSince
}

func (ag alarmGroup) severity() ops.Severity {
	if ag[0].Condition.IsUrgent() {
		return ops.Critical
	}
	return ops.Warning
}

func (ag alarmGroup) questionButtons() []answer.Button {
	if ag[0].Condition == alarm.TaskFailing {
		return []answer.Button{command.CallButton(command.PingInfo.Call())}
	}
	return ops.Map(slices.Compact([]string{ag.texts().helpfulQuestion, command.StatusInfo.Path}), func(path string) answer.Button {
		return command.CallButton(command.FindInfo(path).DatabaseCall(ag[0].Database))
	})
}
