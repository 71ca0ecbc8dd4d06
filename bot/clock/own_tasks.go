package clock

import (
	"context"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// These tasks do not belong to one database.
var (
	statusesTask = problem.Task{
		Name: "statuses", Activity: "Reading the databases", Consequence: "Some databases may go unchecked",
	}
	backupAlarmsTask = problem.Task{
		Name:     "backup_alarms",
		Activity: "Storing alarms about backups", Consequence: "Alarms about backups may be missing",
	}
	copiesTask = problem.Task{
		Name: "copies", IsSecondary: true,
		Activity: "Looking for expired copies", Consequence: "Expired copies are not deleted",
	}
	alarmsTask = problem.Task{
		Name: "alarms", Activity: "Checking the databases", Consequence: "Alarms about the databases may be missing",
	}
	samplesTask  = problem.Task{Name: "samples", Activity: "Storing samples", Consequence: "Trends get no new samples"}
	requestsTask = problem.Task{
		Name: "requests", Activity: "Following up on requests", Consequence: "dbbot does not follow up on requests",
	}
	rehearsalsTask = problem.Task{
		Name: "row_rehearsals", Activity: "Rehearsing on real rows", Consequence: "Requests are not rehearsed on real rows",
	}
	messagesTask = problem.Task{
		Name: "messages", Activity: "Posting in Slack", Consequence: "dbbot's messages are delayed",
	}

	StateBackupTask = problem.Task{
		Name: "state_backup", Activity: "Backing up dbbot's own tables", Consequence: "dbbot's own tables get no backup",
	}
	RedisTask = problem.Task{
		Name: "redis", Activity: "Using Redis", Consequence: "dbbot's instances do not share their limits",
	}
	PruneTask = problem.Task{
		Name: "prune", Activity: "Deleting old records", Consequence: "dbbot's own tables keep growing",
	}
	CheckpointTask = problem.Task{
		Name: "checkpoint", Activity: "Publishing audit checkpoints", Consequence: "The audit log gets no checkpoint",
	}
)

const undeliveredHint = "If Slack works, invite dbbot to its channels: /invite @dbbot. dbbot's log has Slack's reason."

// checkMessageDelivery fails while Slack does not accept messages. People then read afterwards that messages were late,
// and the metrics show it meanwhile.
func (t *tick) checkMessageDelivery(ctx context.Context) error {
	count, err := t.state.CountPostponedMessages(ctx)
	if err != nil || count == 0 {
		return err
	}
	return &ops.Error{
		Message: "Slack has not accepted " + ops.FormatCount(count, "message") + ".",
		Hint:    undeliveredHint,
	}
}
