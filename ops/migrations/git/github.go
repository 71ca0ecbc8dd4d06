package git

import (
	"cmp"
	"context"
	"net/url"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/platform/rest"
)

// findGitHubAPIURL returns "" for a folder and for the hosts of other services. Any other host may be a GitHub
// Enterprise Server.
func findGitHubAPIURL(host string) string {
	switch {
	case host == "", host == "bitbucket.org", strings.Contains(host, "gitlab"):
		return ""
	case host == "github.com", strings.HasSuffix(host, ".ghe.com"):
		return "https://api." + host
	}
	return "https://" + host + "/api/v3"
}

func (r *Repository) gitHubAPIURL() string {
	host, _ := r.hostAndPath()
	return cmp.Or(strings.TrimRight(r.GitHubAPI, "/"), findGitHubAPIURL(host))
}

// newGitHubAPI returns the part of GitHub's API that is about the repository. permission is what the caller needs.
func (r *Repository) newGitHubAPI(permission string) (*rest.Service, error) {
	_, path := r.hostAndPath()
	apiURL := r.gitHubAPIURL()
	hint := "dbbot's operator gives " + r.TokenSource().Variable + " the permission “" + permission + "” for " +
		r.String() + "."

	switch {
	case apiURL == "":
		return nil, &ops.Error{Message: r.String() + " is not at GitHub."}
	case r.Token == "":
		return nil, &ops.Error{Message: "dbbot has no token for GitHub.", Hint: hint}
	}
	return &rest.Service{
		Name:        "GitHub",
		BaseURL:     apiURL + "/repos/" + path,
		Token:       r.Token,
		TokenHint:   hint,
		TokenSource: r.TokenSource(),
	}, nil
}

const (
	mergerTimeout  = 5 * time.Second
	readPermission = "Contents: read"
)

type githubAccount struct{ Login string }

func (r *Repository) readFromGitHub(ctx context.Context, path string, query url.Values, result any) error {
	api, err := r.newGitHubAPI(readPermission)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, mergerTimeout)
	defer cancel()
	return api.Get(ctx, path, query, result)
}

// FindMerger asks GitHub who put a commit on its branch. The error says why that is unknown.
func (r *Repository) FindMerger(ctx context.Context, c planner.Commit) (planner.Push, error) {
	pushes, err := r.readPushes(ctx, c)
	if err != nil {
		return planner.Push{}, err
	}
	return pushes[0], nil
}

// ListPushes implements planner.Repository. It is no error to work without GitHub or without a token.
func (r *Repository) ListPushes(ctx context.Context, head planner.Commit) ([]planner.Push, error) {
	if r.gitHubAPIURL() == "" || r.Token == "" {
		return nil, nil
	}
	return r.readPushes(ctx, head)
}

// readPushes returns at least the push of head. GitHub lists the last 30, the newest first
// (https://docs.github.com/en/rest/repos/repos#list-repository-activities).
func (r *Repository) readPushes(ctx context.Context, head planner.Commit) ([]planner.Push, error) {
	var activities []struct {
		Before string
		After  string
		Type   string `json:"activity_type"`
		Actor  githubAccount
	}
	query := url.Values{"ref": {"refs/heads/" + head.Branch}}
	if err := r.readFromGitHub(ctx, "/activity", query, &activities); err != nil {
		return nil, err
	}

	var pushes []planner.Push
	for _, activity := range activities {
		if len(pushes) == 0 && activity.After != head.ID {
			continue
		}

		push := planner.Push{
			After:      activity.After,
			Login:      ops.PrintableName(activity.Actor.Login),
			IsPersonal: activity.Type == "push" || activity.Type == "pr_merge",
		}
		if activity.Type != "branch_creation" {
			push.Before = activity.Before
		}
		pushes = append(pushes, push)
	}

	if len(pushes) == 0 || pushes[0].Login == "" {
		return nil, &ops.Error{Message: "GitHub does not list who put this commit on the branch."}
	}
	return pushes, nil
}

// FindAuthorLogin implements planner.Repository.
func (r *Repository) FindAuthorLogin(ctx context.Context, commit string) (string, error) {
	var found struct{ Author githubAccount }
	err := r.readFromGitHub(ctx, "/commits/"+url.PathEscape(commit), nil, &found)
	return found.Author.Login, err
}

// GitHubName returns "acme/shop" for a repository with a token that is at github.com or has GitHubAPI, and otherwise "".
func (r *Repository) GitHubName() string {
	host, path := r.hostAndPath()
	if host != "github.com" && r.GitHubAPI == "" || r.Token == "" {
		return ""
	}
	return path
}
