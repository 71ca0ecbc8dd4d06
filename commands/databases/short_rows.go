package databases

import (
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// maxShortRows is how many sessions, clients or tables a short answer lists.
const maxShortRows = 5

func firstRows[T any](rows []T) []T { return rows[:min(len(rows), maxShortRows)] }

func hasTopic(topic ops.Topic) func(command.Problem) bool {
	return func(p command.Problem) bool { return p.Topic == topic }
}

func formatCountIfAny(n int, one string) string {
	if n == 0 {
		return ""
	}
	return ops.FormatCount(n, one)
}
