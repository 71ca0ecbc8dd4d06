package incidents

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/problems"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// WithoutDetails returns an observation that only says what kind of problem there is, and whom to ask for more.
func WithoutDetails(o problem.Problem) problem.Problem {
	status := "/db status " + command.QuoteArg(o.Database)
	short := problem.Problem{Database: o.Database, Kind: o.Kind, Variant: o.Variant, LossFoundAt: o.LossFoundAt}
	if o.Summary != "" {
		short.Summary = "Problem with " + o.Database + ": " + strings.ToLower(o.Kind.Definition().Name)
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
			isSameKindOfFailure := (group[0].Topic == problem.LoginTopic) == (a.Topic == problem.LoginTopic)
			isSameCause := group[0].Summary == a.Summary || a.Topic == problem.LoginTopic
			isSameTopic := group[0].Topic == a.Topic || !a.Kind.Definition().IsPerTopic
			isSameKind := group[0].Kind == a.Kind && group[0].Variant == a.Variant
			return isSameKind && (isSameTask || isSameCause) && isSameKindOfFailure && isSameTopic
		})
		if i < 0 {
			i, groups = len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], a)
	}
	return groups
}

func (ag alarmGroup) texts() problem.Definition {
	texts := ag[0].Definition()
	if len(ag) == 1 && ag[0].Task.Name != "" {
		texts.Past = ag[0].Task.Activity + " failed"
	}
	if ag[0].Topic == problem.LoginTopic && ag[0].Kind != problem.BackupNotStarted {
		texts.Headline, texts.PluralHeadline, texts.Past = "dbbot cannot log in to %s", "", "dbbot could not log in"
	}
	return texts
}

func (ag alarmGroup) databases() (names []string) {
	for _, a := range ag {
		names = ops.AppendNew(names, a.Database)
	}
	return names
}

// headline says what is wrong, and where.
func (ag alarmGroup) headline() string {
	hasOneCause := !slices.ContainsFunc(ag, func(a alarm.Alarm) bool { return a.Summary != ag[0].Summary })
	if ag[0].Task.Name != "" && hasOneCause {
		title, _ := answer.TitleFromSentence(answer.StoredText(ag[0].Summary))
		return title
	}
	// replication has many causes: a missing replica, lag, or a slot
	if ag[0].Kind == problem.ReplicationBehind && len(ag) == 1 || ag[0].Kind.Definition().IsPerTopic {
		title, _ := answer.TitleFromSentence(answer.PlainText(problems.FormatSummary(ag[0].Problem)))
		return title + " on " + command.NameDatabases(ag.databases())
	}
	if len(ag) == 1 {
		return fmt.Sprintf(ag.texts().Headline, answer.ShortName(ag[0].Database))
	}
	return fmt.Sprintf(cmp.Or(ag.texts().PluralHeadline, ag.texts().Headline), command.NameDatabases(ag.databases()))
}

// describe has the figures of the first alarm. It is empty if the headline says everything.
func (ag alarmGroup) describe() string {
	var names, problem string
	if len(ag.databases()) > command.MaxNamedDatabases {
		names = "They are " + strings.Join(ops.Map(ag.databases(), answer.ShortName), ", ") + "."
	}
	sentence := problems.FormatSummary(ag[0].Problem)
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
	if cause := problems.FormatSummary(ag[0].Problem); answer.StoredText(cause).String() != ag.headline()+"." {
		sentences = append(sentences, cause)
	}

	for _, a := range ag {
		if a.Database == ag[0].Database || len(ag.databases()) <= command.MaxNamedDatabases {
			sentences = append(sentences, a.Task.Consequence+".")
		}
	}
	return strings.Join(sentences, " ")
}

func (ag alarmGroup) firstSeenAt() time.Time {
	return slices.MinFunc(ag, func(a, b alarm.Alarm) int { return a.FirstSeenAt.Compare(b.FirstSeenAt) }).FirstSeenAt
}

func (ag alarmGroup) beganAt() time.Time {
	beginnings := ops.Map(ag, func(a alarm.Alarm) time.Time { return cmp.Or(a.Since, a.FirstSeenAt) })
	return slices.MinFunc(beginnings, time.Time.Compare)
}

// recoveredAt returns the time since when all databases of the group have been fine again.
func (ag alarmGroup) recoveredAt() time.Time {
	return *slices.MaxFunc(ag, func(a, b alarm.Alarm) int { return a.GoodSince.Compare(*b.GoodSince) }).GoodSince
}

func (ag alarmGroup) severity() ops.Severity {
	return slices.Max(ops.Map(ag, alarm.Alarm.Severity))
}

func (ag alarmGroup) questionButtons() []answer.Button {
	if ag[0].Kind == problem.TaskFailing {
		return []answer.Button{command.CallButton(command.PingInfo.Call())}
	}
	paths := slices.Compact([]string{ag.texts().Question, command.StatusInfo.Path})
	return ops.Map(paths, func(path string) answer.Button {
		return command.CallButton(command.FindInfo(path).DatabaseCall(ag[0].Database))
	})
}
