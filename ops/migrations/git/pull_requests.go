package git

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/platform/rest"
)

// The calls follow https://docs.github.com/en/rest/pulls/pulls, /issues/comments and
// /using-the-rest-api/best-practices-for-using-the-rest-api.

// CommentPermission is what a fine-grained token needs for comments.
const CommentPermission = "Pull requests: write"

const (
	pageSize = 100
	maxPages = 30 // GitHub lists at most 3,000 files of a pull request
	// writeInterval and minLimitDelay are what GitHub asks for: between two changes, and after a refusal because of a limit.
	writeInterval = time.Second
	minLimitDelay = time.Minute
)

type PullRequest struct {
	Number     int
	State      string
	Head, Base struct {
		SHA, Ref string
		Repo     struct { // empty if somebody has deleted the fork
			ID            int64
			Private       bool
			DefaultBranch string `json:"default_branch"`
		}
	}
}

// IsFromFork is false for all branches of the repository. Only people and apps that may push can create those.
func (p PullRequest) IsFromFork() bool {
	return p.Head.Repo.ID == 0 || p.Head.Repo.ID != p.Base.Repo.ID
}

// FindBaseBranch returns "" for everything but an open pull request at GitHub that the token may read.
func (r *Repository) FindBaseBranch(head planner.Commit) string {
	number, isPullRequest := strings.CutPrefix(head.Branch, "#")
	api, err := r.newGitHubAPI(CommentPermission)
	if !isPullRequest || err != nil {
		return ""
	}

	ctx, cancel := context.WithTimeout(context.Background(), mergerTimeout)
	defer cancel()
	var pull PullRequest
	if api.Get(ctx, "/pulls/"+url.PathEscape(number), nil, &pull) != nil || pull.State != "open" {
		return ""
	}
	return pull.Base.Ref
}

type Comment struct {
	ID   int64 // 0 if the comment does not exist yet
	Body string
	User struct{ Login, Type string }
}

// PullRequestClient reads the pull requests of a repository at GitHub, and comments on them. It is not safe for concurrent use.
type PullRequestClient struct {
	repository *Repository

	open        []PullRequest
	openETag    string
	ownLogin    string
	lastWriteAt time.Time
	limitEndsAt time.Time
	limitError  error
}

func NewPullRequestClient(r *Repository) *PullRequestClient { return &PullRequestClient{repository: r} }

// call sends nothing while a limit of GitHub applies.
func (p *PullRequestClient) call(send func(api *rest.Service) error) error {
	if time.Now().Before(p.limitEndsAt) {
		return p.limitError
	}
	api, err := p.repository.newGitHubAPI(CommentPermission)
	if err != nil {
		return err
	}

	err = send(api)
	refusal, isRefused := errors.AsType[*rest.Refusal](err)
	if !isRefused || refusal.Status != http.StatusTooManyRequests && !strings.Contains(refusal.Message, "rate limit") {
		return err
	}
	p.limitEndsAt = time.Now().Add(max(refusal.RetryAfter, minLimitDelay))
	p.limitError = &ops.Error{Message: "The token has reached GitHub's limit of requests.", Cause: ops.ErrUnavailable}
	return p.limitError
}

// ListOpen returns the hundred open pull requests that have changed last. An unchanged list does not count for GitHub's limit.
func (p *PullRequestClient) ListOpen(ctx context.Context) ([]PullRequest, error) {
	query := url.Values{"state": {"open"}, "sort": {"updated"}, "direction": {"desc"}, "per_page": {strconv.Itoa(pageSize)}}
	err := p.call(func(api *rest.Service) error {
		var open []PullRequest
		etag, isChanged, err := api.GetIfChanged(ctx, "/pulls", query, p.openETag, &open)
		if isChanged {
			p.open, p.openETag = open, etag
		}
		return err
	})
	return p.open, err
}

// findInPages returns the first matching element of a list.
func findInPages[T any](ctx context.Context, c *PullRequestClient, path string, matches func(T) bool) (_ T, found bool, err error) {
	var none T
	for page := 1; page <= maxPages; page++ {
		var elements []T
		query := url.Values{"per_page": {strconv.Itoa(pageSize)}, "page": {strconv.Itoa(page)}}
		err = c.call(func(api *rest.Service) error { return api.Get(ctx, path, query, &elements) })
		if i := slices.IndexFunc(elements, matches); i >= 0 {
			return elements[i], true, nil
		}
		if err != nil || len(elements) < pageSize {
			break
		}
	}
	return none, false, err
}

// ListChangedFiles returns paths from the root of the repository. A renamed file has two.
func (p *PullRequestClient) ListChangedFiles(ctx context.Context, number int) (paths []string, err error) {
	type changedFile struct {
		Filename string
		Previous string `json:"previous_filename"`
	}
	_, _, err = findInPages(ctx, p, fmt.Sprintf("/pulls/%d/files", number), func(file changedFile) bool {
		paths = append(paths, file.Filename)
		if file.Previous != "" {
			paths = append(paths, file.Previous)
		}
		return false
	})
	return paths, err
}

// FindOwnComment returns the comment of the token's account that begins with the marker, or the zero value. Anybody
// can copy the marker.
func (p *PullRequestClient) FindOwnComment(ctx context.Context, number int, marker string) (Comment, error) {
	if err := p.fetchOwnLogin(ctx); err != nil {
		return Comment{}, err
	}

	own, _, err := findInPages(ctx, p, fmt.Sprintf("/issues/%d/comments", number), func(comment Comment) bool {
		isOwn := comment.User.Login == p.ownLogin || p.ownLogin == appLogin && comment.User.Type == "Bot"
		return isOwn && strings.HasPrefix(comment.Body, marker)
	})
	return own, err
}

// appLogin stands for the token of a GitHub App, to which GitHub does not tell its account.
const appLogin = "an app"

func (p *PullRequestClient) fetchOwnLogin(ctx context.Context) error {
	if p.ownLogin != "" {
		return nil
	}

	var account githubAccount
	err := p.call(func(api *rest.Service) error {
		api.BaseURL = p.repository.gitHubAPIURL()
		return api.Get(ctx, "/user", nil, &account)
	})
	if rest.RefusalStatus(err) == http.StatusForbidden {
		account.Login, err = appLogin, nil
	}
	p.ownLogin = account.Login
	return err
}

// WriteComment creates a comment, or replaces the text of an existing one.
func (p *PullRequestClient) WriteComment(ctx context.Context, number int, comment Comment) error {
	method, path := http.MethodPost, fmt.Sprintf("/issues/%d/comments", number)
	if comment.ID != 0 {
		method, path = http.MethodPatch, fmt.Sprintf("/issues/comments/%d", comment.ID)
	}

	ops.Sleep(ctx, time.Until(p.lastWriteAt.Add(writeInterval)))
	defer func() { p.lastWriteAt = time.Now() }()
	return p.call(func(api *rest.Service) error {
		return api.SendChange(ctx, method, path, nil, map[string]string{"body": comment.Body})
	})
}

// TryPermission returns an error if GitHub refuses the token for pull requests. GitHub has no call that lists a token's
// permissions, so this sends a pull request without branches, which creates nothing.
func (p *PullRequestClient) TryPermission(ctx context.Context) error {
	if _, err := p.ListOpen(ctx); err != nil {
		return err
	}

	err := p.call(func(api *rest.Service) error { return api.SendChange(ctx, http.MethodPost, "/pulls", nil, struct{}{}) })
	if rest.RefusalStatus(err) == http.StatusUnprocessableEntity {
		return nil
	}
	return err
}
