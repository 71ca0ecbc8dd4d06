package databases

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// DescribeTraffic returns "0 successful statements a minute, 240 until 14:05 UTC". It has the transactions instead if
// the successes are unknown. It adds many rollbacks, which dbbot cannot judge with little traffic, but people can.
func (s ServerStatus) DescribeTraffic() string {
	if !s.Status.Failures.Successes.IsCurrent(s.Status.At) {
		return command.MapReading(s.Status.Counters, "transactions unknown", describeTransactions)
	}

	counters := s.Status.Counters.Value
	if counters.Recent == nil || counters.Recent.RollbackPercent() < postgres.MinNotableRollbackPercent {
		return s.describeSuccesses()
	}
	return s.describeSuccesses() + "; " + describeTransactions(counters)
}

// describeTransactions returns "55 transactions in 5 min, 25 rolled back".
func describeTransactions(c postgres.Counters) string {
	values, age, _ := selectRecentCounters(c)
	rollbacks := "none"
	if values.Rollbacks > 0 {
		rollbacks = answer.GroupThousands(values.Rollbacks)
	}

	return fmt.Sprintf("%s %s, %s rolled back", answer.FormatGroupedCount(values.Transactions(), "transaction"),
		cmp.Or(answer.AgeIfKnown(age, "in "), "in total"), rollbacks)
}

func (s ServerStatus) describeSuccesses() string {
	successes := s.Status.Failures.Successes
	now := answer.FormatGroupedCount(roundRate(successes.Rate), "successful statement") + " a minute"
	before := answer.GroupThousands(roundRate(successes.UsualRate))

	switch stopped := s.listStoppedClients(); {
	case successes.HasFallen():
		return now + ", " + before + " until " + s.formatPastTime(successes.UsualUntil)
	case len(stopped) > 0:
		total := addUpClients(stopped)
		return fmt.Sprintf("%s; %s by %s, %s until %s", now, answer.GroupThousands(roundRate(total.Rate)),
			nameClients(stopped), answer.GroupThousands(roundRate(total.UsualRate)), s.formatPastTime(total.UsualUntil))
	case successes.UsualRate > 0:
		return now + ", " + before + " before"
	}
	return now
}

// roundRate returns 0 only if nothing has succeeded.
func roundRate(rate float64) int64 {
	if rate == 0 {
		return 0
	}
	return max(int64(math.Round(rate)), 1)
}

// DescribeFallenSuccesses returns no caveat while statements succeed as usual. It claims no outage, because a quiet
// night looks the same.
func (s ServerStatus) DescribeFallenSuccesses() command.Caveat {
	successes := s.Status.Failures.Successes
	stopped := s.listStoppedClients()
	caveat := command.Caveat{
		Advice:      answer.PlainText("If you expect traffic, check the deployment and its DATABASE_URL."),
		Buttons:     []answer.Button{command.TimelineInfo.Button(s.Target)},
		MayBeOutage: true,
	}

	switch {
	case !successes.IsCurrent(s.Status.At):
		return command.Caveat{}
	case successes.HasFallen() && successes.Rate > 0:
		caveat.Title = s.formatFall("", successes.Rate, successes.UsualUntil)
	case successes.HasFallen():
		caveat.Title = s.formatFall("", 0, successes.LastSuccessBy)
		if successes.QueueRate > 0 {
			caveat.Title += ", apart from the job queue"
		}
	case len(stopped) > 0:
		total := addUpClients(stopped)
		caveat.Title = s.formatFall(" of "+nameClients(stopped), total.Rate, total.UsualUntil)
	default:
		return command.Caveat{}
	}
	return caveat
}

// formatFall takes the words that say whose statements are meant. They are empty for all statements.
func (s ServerStatus) formatFall(whose string, rate float64, since time.Time) string {
	placeAndTime := answer.ShortName(s.Target.Database) + " since " + s.formatPastTime(since)
	if rate == 0 {
		return "No statement" + whose + " has succeeded on " + placeAndTime
	}
	return "Far fewer statements" + whose + " have succeeded on " + placeAndTime
}

// listStoppedClients returns the job queue only if no role has stopped.
func (s ServerStatus) listStoppedClients() []problem.ClientStop {
	all := s.Status.Failures.Successes.ListStoppedClients()
	if roles := ops.Filter(all, func(c problem.ClientStop) bool { return !c.IsJobQueue }); len(roles) > 0 {
		return roles
	}
	return all
}

// addUpClients has the time at which the last one stopped.
func addUpClients(clients []problem.ClientStop) (total problem.ClientStop) {
	for _, client := range clients {
		total.Rate += client.Rate
		total.UsualRate += client.UsualRate
		if client.UsualUntil.After(total.UsualUntil) {
			total.UsualUntil = client.UsualUntil
		}
	}
	return total
}

func nameClients(clients []problem.ClientStop) string {
	if clients[0].IsJobQueue {
		return "the job queue"
	}
	names := ops.Map(clients, func(c problem.ClientStop) string { return answer.ShortName(c.Role) })
	return ops.Plural(len(names), "the role ", "the roles ") + answer.JoinFewNames(names)
}

// formatPastTime leaves out the date where the time of day is clear without it.
func (s ServerStatus) formatPastTime(moment time.Time) string {
	const maxAgeWithoutDate = 20 * time.Hour
	if s.Status.At.Sub(moment) > maxAgeWithoutDate {
		return ops.Time(moment).Verbatim()
	}
	return moment.UTC().Format("15:04 UTC")
}
