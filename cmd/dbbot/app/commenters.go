package app

import (
	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/clock"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// newCommentTasks returns one for each repository, so that a pull request gets one comment about all databases.
func newCommentTasks(cfg config.Config, tools migrations.Tools) (tasks []clock.Task) {
	byRepository := map[string]*migrations.Commenter{}
	for _, d := range cfg.Databases {
		repository, isInGit := tools.Databases[d.Name].Migrations.Repository.(*git.Repository)
		if !isInGit || !d.Migrations.Git.Comments {
			continue
		}

		commenter := byRepository[repository.String()]
		if commenter == nil {
			commenter = &migrations.Commenter{Tools: tools, GitHub: git.NewPullRequestClient(repository)}
			byRepository[repository.String()] = commenter
			tasks = append(tasks, clock.Task{Run: commenter.UpdateComments, Task: problem.Task{
				Name: "pull_requests", Database: d.Name,
				Activity: "Commenting on pull requests for " + d.Name, Consequence: "Pull requests get no comment about " + d.Name,
			}, Timeout: bot.AnswerTimeout})
		}
		commenter.Databases = append(commenter.Databases, migrations.BranchDatabase{Target: d.Target(), Branch: repository.Branch})
	}
	return tasks
}
