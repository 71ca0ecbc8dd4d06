package databases

import (
	"cmp"
	"fmt"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops/postgres"
)

// DescribeTraffic returns "55 transactions in 5 min, 25 rolled back". With little traffic, dbbot cannot judge these
// numbers, but people can.
func (s ServerStatus) DescribeTraffic() string {
	return command.MapReading(s.Status.Counters, "transactions unknown", func(c postgres.Counters) string {
		values, age, _ := selectRecentCounters(c)
		rollbacks := "none"
		if values.Rollbacks > 0 {
			rollbacks = answer.GroupThousands(values.Rollbacks)
		}

		return fmt.Sprintf("%s %s, %s rolled back", answer.FormatGroupedCount(values.Transactions(), "transaction"),
			cmp.Or(answer.AgeIfKnown(age, "in "), "in total"), rollbacks)
	})
}
