package problem

import "github.com/dbbot/dbbot/ops"

// TaskFailing means that a background task of dbbot keeps failing.
var TaskFailing = declare(Definition{
	Kind:         "task",
	Rank:         200,
	Urgency:      CanWait,
	IsAboutDbbot: true,
	Name:         "Background tasks",
	Headline:     "A background task of dbbot fails for %s",
	Past:         "A background task failed",
	Rule:         "a task of dbbot, such as releasing builds, fails for ten checks",
	Section:      ops.Topic{ID: "background_tasks", Title: "Background tasks"},
	Question:     "status",
})

// BackupTaskName is the name of the task that schedules and checks backups.
const BackupTaskName = "backups"

// Task is a piece of dbbot's own regular work.
type Task struct {
	Name     string // the kind of work, in metrics and in the stored state
	Database string `json:",omitempty"` // empty if the work is for dbbot itself
	App      string `json:",omitempty"`
	Activity string // the subject of a sentence: "Releasing web"
	// Consequence says what a failure means: "No release of web can go live".
	Consequence string
	// IsSecondary means that the task needs the same services as other tasks of its database. It raises no alarm while
	// one of those fails, so that one cause is one alarm.
	IsSecondary bool `json:",omitempty"`
}

func (t Task) IsSame(other Task) bool {
	return t.Name == other.Name && t.Database == other.Database && t.App == other.App
}
