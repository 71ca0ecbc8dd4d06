package initcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	gitrepo "github.com/dbbot/dbbot/ops/migrate/git"
)

// gitHubFeature is a setting under git that needs another permission of the token.
type gitHubFeature struct {
	title, setting, permission string
	questionFormat             string // with the repository's name
	isDecided                  func(config.Database) bool
	tryPermission              func(*gitrepo.Repository) error
}

func (s *setupRun) offerPullRequestComments(ctx context.Context) error {
	s.offerGitHubFeature(gitHubFeature{
		title: "Comments", setting: "comments", permission: gitrepo.CommentPermission,
		questionFormat: "Comment on pull requests of %s that change migrations?",
		isDecided:      func(d config.Database) bool { return d.Migrations.Git.Comments },
		tryPermission:  func(r *gitrepo.Repository) error { return gitrepo.NewPullRequestClient(r).TryPermission(ctx) },
	})
	return nil
}

// offerCommitStatuses does not ask teams whose releases wait at Vercel.
func (s *setupRun) offerCommitStatuses(ctx context.Context) error {
	s.offerGitHubFeature(gitHubFeature{
		title: "Commit statuses", setting: "statuses", permission: gitrepo.StatusPermission,
		questionFormat: "Write a status on commits of %s, so that deployments can wait for their migrations?",
		isDecided: func(d config.Database) bool {
			waitsAtVercel := func(a config.App) bool { return a.Database == d.Name && a.Release == config.ReleaseAfterMigrations }
			return d.WritesCommitStatuses() || slices.ContainsFunc(s.cfg.Apps, waitsAtVercel)
		},
		tryPermission: func(r *gitrepo.Repository) error { return r.TryStatusPermission(ctx) },
	})
	return nil
}

// offerGitHubFeature asks once for each repository at GitHub. dbbot works without the feature, so init goes on after an error.
func (s *setupRun) offerGitHubFeature(feature gitHubFeature) {
	isDecided := map[string]bool{}
	for _, d := range s.cfg.Databases {
		if d.Migrations != nil && d.Migrations.Git != nil && feature.isDecided(d) {
			isDecided[d.Migrations.Git.URL] = true
		}
	}

	folders := services.MigrationFolders(s.cfg)
	for _, d := range s.cfg.Databases {
		repository, isInGit := folders[d.Name].Repository.(*gitrepo.Repository)
		if !isInGit || repository.GitHubName() == "" || isDecided[repository.URL] {
			continue
		}

		isDecided[repository.URL] = true
		question := fmt.Sprintf(feature.questionFormat, repository) + " The token needs " + feature.permission + "."
		if s.prompt.onlyAtTerminal().askNoYes(question) {
			terminal.PrintError(s.process.Stderr, s.turnOnGitHubFeature(feature, repository))
		}
	}
}

func (s *setupRun) turnOnGitHubFeature(feature gitHubFeature, repository *gitrepo.Repository) error {
	if err := feature.tryPermission(repository); err != nil {
		return &ops.Error{
			Message: feature.title + " stay off. " + ops.ErrorMessage(err, "GitHub did not answer."),
			Hint:    "Give the token the permission " + feature.permission + ", and run dbbot init again.", Cause: err,
		}
	}

	var paths []string
	for _, d := range s.cfg.Databases {
		if d.Migrations != nil && d.Migrations.Git != nil && d.Migrations.Git.URL == repository.URL {
			paths = append(paths, s.databasePath(d)+".migrations.git."+feature.setting)
		}
	}
	return s.writeSettings("true", paths...)
}
