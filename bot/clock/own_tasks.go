package clock

import (
	"context"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
)

// These tasks do not belong to one database.
var (
	statusesTask = alarm.Task{
		Name: "statuses", Activity: "Reading the databases", Consequence: "Some databases may go unchecked",
	}
	backupAlarmsTask = alarm.Task{
		Name:     "backup_alarms",
		Activity: "Storing alarms about backups", Consequence: "Alarms about backups may be missing",
	}
	copiesTask = alarm.Task{
		Name: "copies", IsSecondary: true,
		Activity: "Looking for expired copies", Consequence: "Expired copies are not deleted",
	}
	alarmsTask = alarm.Task{
		Name: "alarms", Activity: "Checking the databases", Consequence: "Alarms about the databases may be missing",
	}
	samplesTask  = alarm.Task{Name: "samples", Activity: "Storing samples", Consequence: "Trends get no new samples"}
	requestsTask = alarm.Task{
		Name: "requests", Activity: "Following up on requests", Consequence: "dbbot does not follow up on requests",
	}
	rehearsalsTask = alarm.Task{
		Name: "row_rehearsals", Activity: "Rehearsing on real rows", Consequence: "Requests are not rehearsed on real rows",
	}
	messagesTask = alarm.Task{Name: "messages", Activity: "Posting in Slack", Consequence: "dbbot's messages are delayed"}

	StateBackupTask = alarm.Task{
		Name: "state_backup", Activity: "Backing up dbbot's own tables", Consequence: "dbbot's own tables get no backup",
	}
	RedisTask      = alarm.Task{Name: "redis", Activity: "Using Redis", Consequence: "dbbot's instances do not share their limits"}
	PruneTask      = alarm.Task{Name: "prune", Activity: "Deleting old records", Consequence: "dbbot's own tables keep growing"}
	CheckpointTask = alarm.Task{
		Name: "checkpoint", Activity: "Publishing audit checkpoints", Consequence: "The audit log gets no checkpoint",
	}
)

// checkMessageDelivery fails while Slack does not accept messages. People then read afterwards that messages were late,
// and the metrics show it meanwhile.
func (t *tick) checkMessageDelivery(ctx context.Context) error {
	count, err := t.state.CountPostponedMessages(ctx)
	if err != nil || count == 0 {
		return err
	}
	return &ops.Error{
		Message: "Slack has not accepted " + ops.FormatCount(count, "message") + ".",
		Hint:    "If Slack works, invite dbbot to its channels: /invite @dbbot. dbbot's log has Slack's reason.",
	}
}
