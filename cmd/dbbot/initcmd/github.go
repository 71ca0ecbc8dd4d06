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
	isOn                       func(config.Database) bool
	tryPermission              func(context.Context, *gitrepo.Repository) error
}

var (
	pullRequestComments = gitHubFeature{
		title: "Comments", setting: "comments", permission: gitrepo.CommentPermission,
		isOn: func(d config.Database) bool { return d.Migrations.Git.Comments },
		tryPermission: func(ctx context.Context, r *gitrepo.Repository) error {
			return gitrepo.NewPullRequestClient(r).TryPermission(ctx)
		},
	}
	commitStatuses = gitHubFeature{
		title: "Commit statuses", setting: "statuses", permission: gitrepo.StatusPermission,
		isOn:          config.Database.WritesCommitStatuses,
		tryPermission: func(ctx context.Context, r *gitrepo.Repository) error { return r.TryStatusPermission(ctx) },
	}
)

func (s *setupRun) hasBuildsThatWait() bool {
	return slices.ContainsFunc(s.cfg.Apps, func(a config.App) bool {
		return a.Release == config.ReleaseAfterMigrations
	})
}

// listGitHubRepositories returns each repository once, unless isSkipped is true for one of its databases.
func (s *setupRun) listGitHubRepositories(isSkipped func(config.Database) bool) (found []*gitrepo.Repository) {
	isDone := map[string]bool{}
	for _, d := range s.cfg.Databases {
		if d.Migrations != nil && d.Migrations.Git != nil && isSkipped(d) {
			isDone[d.Migrations.Git.URL] = true
		}
	}

	folders := services.MigrationFolders(s.cfg)
	for _, d := range s.cfg.Databases {
		repository, isInGit := folders[d.Name].Repository.(*gitrepo.Repository)
		if isInGit && repository.GitHubName() != "" && !isDone[repository.URL] {
			isDone[repository.URL] = true
			found = append(found, repository)
		}
	}
	return found
}

func (s *setupRun) lacksGitHubFeature(feature gitHubFeature) bool {
	return len(s.listGitHubRepositories(feature.isOn)) > 0
}

func (s *setupRun) addGitHubFeature(ctx context.Context, feature gitHubFeature) error {
	if len(s.listGitHubRepositories(func(config.Database) bool { return false })) == 0 {
		return terminal.NewUsageError("--"+feature.setting+" needs migrations in a repository at GitHub.",
			"Add them with --repository.")
	}

	for _, repository := range s.listGitHubRepositories(feature.isOn) {
		if err := s.turnOnGitHubFeature(ctx, feature, repository); err != nil {
			return err
		}
		fmt.Fprintf(s.process.Stderr, "%s are on for %s.\n", feature.title, repository)
	}
	return nil
}

// turnOnGitHubFeature asks for a token if dbbot has read the repository without one.
func (s *setupRun) turnOnGitHubFeature(
	ctx context.Context, feature gitHubFeature, repository *gitrepo.Repository,
) error {
	var typedToken ops.Secret
	if repository.Token == "" {
		question := "A GitHub token with " + feature.permission + " (Enter: later)"
		typedToken = s.prompt.onlyAtTerminal().readSecret(question)
		settings := repository.Config
		settings.Token = typedToken
		repository = gitrepo.New(settings)
	}

	if err := feature.tryPermission(ctx, repository); err != nil {
		return &ops.Error{
			Message: feature.title + " stay off. " + ops.ErrorMessage(err, "GitHub did not answer."),
			Hint:    "Give the token the permission " + feature.permission + ", and try again.", Cause: err,
		}
	}
	s.keepSecret(gitTokenVariable, typedToken)

	var paths []string
	for _, d := range s.cfg.Databases {
		if d.Migrations != nil && d.Migrations.Git != nil && d.Migrations.Git.URL == repository.URL {
			paths = append(paths, s.databasePath(d)+".migrations.git."+feature.setting)
		}
	}
	return s.writeSettings("true", paths...)
}
