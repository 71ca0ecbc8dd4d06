package git

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/rest"
)

// StatusPermission is what the token needs for commit statuses.
const StatusPermission = "Commit statuses: write"

// The states of a status.
const (
	StatusPending = "pending"
	StatusSuccess = "success"
)

// Status is a commit status at GitHub (https://docs.github.com/en/rest/commits/statuses).
type Status struct {
	Name        string `json:"context"`
	State       string `json:"state"`
	Description string `json:"description"`
	Link        string `json:"target_url,omitempty"`
}

func (r *Repository) WriteStatus(ctx context.Context, commit, name, state, description string) error {
	return r.sendStatus(ctx, commit, Status{Name: name, State: state, Description: description})
}

const (
	// maxPendingStatuses leaves room for the success, because GitHub accepts only 1,000 statuses for a commit and name.
	maxPendingStatuses = 100
	// maxCountedCommits only frees memory.
	maxCountedCommits = 10_000

	maxDescriptionRunes = 140
	visibilityTTL       = 10 * time.Minute
)

// WritePendingStatus says why a commit waits. It does nothing if the reason has already changed very often.
func (r *Repository) WritePendingStatus(ctx context.Context, commit, name, description, link string) error {
	key := commit + " " + name
	r.mu.Lock()
	count := r.pendingCounts[key]
	r.mu.Unlock()
	if count >= maxPendingStatuses {
		return nil
	}

	status := Status{Name: name, State: StatusPending, Description: description, Link: link}
	if err := r.sendStatus(ctx, commit, status); err != nil {
		return err
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pendingCounts == nil || len(r.pendingCounts) >= maxCountedCommits {
		r.pendingCounts = map[string]int{}
	}
	r.pendingCounts[key]++
	return nil
}

// FitDescription shortens a text for a status. It removes characters of four bytes, which GitHub refuses there.
func FitDescription(text string) string {
	runes := slices.DeleteFunc([]rune(text), func(r rune) bool { return utf8.RuneLen(r) == utf8.UTFMax })
	if len(runes) > maxDescriptionRunes {
		return string(runes[:maxDescriptionRunes-1]) + "…"
	}
	return string(runes)
}

type visibility struct {
	Private bool
	readAt  time.Time
}

// IsKnownPrivate reports whether GitHub has recently said that the repository is not public
// (https://docs.github.com/en/rest/repos/repos#get-a-repository).
func (r *Repository) IsKnownPrivate(ctx context.Context) bool {
	r.mu.Lock()
	last := r.visibility
	r.mu.Unlock()
	if time.Since(last.readAt) < visibilityTTL {
		return last.Private
	}

	current := visibility{readAt: time.Now()}
	if err := r.readFromGitHub(ctx, "", nil, &current); err != nil {
		current.Private = false
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.visibility = current
	return current.Private
}

func (r *Repository) sendStatus(ctx context.Context, commit string, status Status) error {
	api, err := r.newGitHubAPI(StatusPermission)
	if err != nil {
		return err
	}
	return api.SendChange(ctx, http.MethodPost, "/statuses/"+url.PathEscape(commit), nil, status)
}

// ReadStatus returns the newest status with a name, or the zero value.
func (r *Repository) ReadStatus(ctx context.Context, commit, name string) (Status, error) {
	api, err := r.newGitHubAPI(StatusPermission)
	if err != nil {
		return Status{}, err
	}

	var combined struct{ Statuses []Status }
	err = api.Get(ctx, "/commits/"+url.PathEscape(commit)+"/status", url.Values{"per_page": {"100"}}, &combined)
	status, _ := ops.Find(combined.Statuses, func(s Status) bool { return strings.EqualFold(s.Name, name) })
	return status, err
}

// TryStatusPermission sends a status without a state, which GitHub refuses in another way if the token may write.
func (r *Repository) TryStatusPermission(ctx context.Context) error {
	err := r.WriteStatus(ctx, strings.Repeat("0", sha1IDLength), "dbbot", "", "")
	if rest.RefusalStatus(err) == http.StatusUnprocessableEntity {
		return nil
	}
	return err
}

// ListRecentCommits returns a commit and its predecessors on the branch, the newest first.
func (r *Repository) ListRecentCommits(ctx context.Context, commit string, limit int) ([]string, error) {
	scratch, err := r.newScratchRepository()
	if err != nil {
		return nil, err
	}
	defer scratch.remove()

	if err := scratch.initAndFetchRevision(ctx, limit, "--filter=tree:0", revision{id: commit}); err != nil {
		return nil, err
	}
	out, err := scratch.runGit(ctx, nil, "rev-list", "--first-parent", "--max-count="+strconv.Itoa(limit), "FETCH_HEAD")
	return strings.Fields(string(out)), err
}
