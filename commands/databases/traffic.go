package databases

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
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

	switch {
	case successes.HasFallen():
		return now + ", " + before + " until " + s.formatPastTime(successes.UsualUntil)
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

// DescribeFallenSuccesses returns a title, or "" while statements succeed as usual. It claims no outage, because a
// quiet night looks the same.
func (s ServerStatus) DescribeFallenSuccesses() string {
	successes := s.Status.Failures.Successes
	database := answer.ShortName(s.Target.Database)

	switch {
	case !successes.IsCurrent(s.Status.At) || !successes.HasFallen():
		return ""
	case successes.Rate == 0:
		return "No statement has succeeded on " + database + " since " + s.formatPastTime(successes.LastSuccessBy)
	}
	return "Far fewer statements have succeeded on " + database + " since " + s.formatPastTime(successes.UsualUntil)
}

// formatPastTime leaves out the date where the time of day is clear without it.
func (s ServerStatus) formatPastTime(moment time.Time) string {
	const maxAgeWithoutDate = 20 * time.Hour
	if s.Status.At.Sub(moment) > maxAgeWithoutDate {
		return ops.Time(moment).Verbatim()
	}
	return moment.UTC().Format("15:04 UTC")
}
