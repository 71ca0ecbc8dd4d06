package git

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/rest"
)

// DefaultTokenVariable has the token, unless the configuration names another variable.
const DefaultTokenVariable = "GIT_TOKEN"

// TokenSource says how people replace the token.
func (c Config) TokenSource() ops.TokenSource {
	source := ops.TokenSource{
		Variable:      cmp.Or(c.TokenVariable, DefaultTokenVariable),
		IsAskedByInit: !c.Advisor.UsesVariables,
	}
	if link := c.FormatNewTokenLink(); link != "" {
		source.Origin = "Create it at " + link + " and select the repository. An organization may have to approve it."
	}
	return source
}

// newTokenDays is within the limit of GitHub's form, and within an organization's default limit. Both are 366.
const newTokenDays = "365"

// FormatNewTokenLink returns the address of GitHub's form for a token, filled in for all features of dbbot. No
// parameter selects a repository ("Managing your personal access tokens" at docs.github.com). It returns "" for a
// repository at another host.
func (c Config) FormatNewTokenLink() string {
	host, path := c.hostAndPath()
	owner, _, hasOwner := strings.Cut(path, "/")
	if !strings.EqualFold(host, "github.com") || !hasOwner {
		return ""
	}
	return "https://github.com/settings/personal-access-tokens/new?name=dbbot&target_name=" + url.QueryEscape(owner) +
		"&expires_in=" + newTokenDays + "&contents=read&statuses=write&pull_requests=write"
}

// FetchesWithToken reports whether git needs the token. Otherwise, at most GitHub's API does.
func (r *Repository) FetchesWithToken() bool {
	return r.Token != "" && strings.HasPrefix(r.URL, "https://")
}

// HostName returns "GitHub" if the repository is known to be there, and otherwise its host.
func (r *Repository) HostName() string {
	if r.GitHubName() != "" {
		return "GitHub"
	}
	host, _ := r.hostAndPath()
	return ops.PrintableName(host)
}

// TryToken asks the host for the repository. expiresAt is zero if the token does not expire, or if the host does not
// tell.
func (r *Repository) TryToken(ctx context.Context) (expiresAt time.Time, _ error) {
	expiresAt, err := r.readTokenExpiry(ctx)
	if r.GitHubName() != "" {
		return expiresAt, err
	}

	// The address of the API was only a guess, so its errors say nothing about the token.
	scratch, err := r.newScratchRepository()
	if err != nil {
		return expiresAt, err
	}
	defer scratch.remove()

	_, err = scratch.runGit(ctx, nil, "ls-remote", "origin", "HEAD")
	return expiresAt, err
}

func (r *Repository) readTokenExpiry(ctx context.Context) (time.Time, error) {
	api, err := r.newGitHubAPI(readPermission)
	if err != nil {
		return time.Time{}, err
	}

	header, err := api.GetHeader(ctx, "")
	if err != nil {
		return time.Time{}, err
	}
	return parseTokenExpiry(header), nil
}

// expiryLayouts are the two forms of GitHub's header (https://github.com/google/go-github/pull/2650).
var expiryLayouts = []string{"2006-01-02 15:04:05 UTC", "2006-01-02 15:04:05 -0700"}

// minTokenLifetime excludes the present time, which GitHub has sent in place of the expiry
// (https://github.com/google/go-github/issues/3708).
const minTokenLifetime = 5 * time.Minute

// parseTokenExpiry returns the zero time unless the header of GitHub's answer has an expiry in the future.
func parseTokenExpiry(header http.Header) time.Time {
	now, err := http.ParseTime(header.Get("Date"))
	if err != nil {
		now = time.Now()
	}

	for _, layout := range expiryLayouts {
		expiresAt, err := time.Parse(layout, header.Get("GitHub-Authentication-Token-Expiration"))
		if err == nil && expiresAt.Sub(now) > minTokenLifetime {
			return expiresAt.UTC()
		}
	}
	return time.Time{}
}

// explainRefusedToken quotes the host's reason, which git prints after "remote:".
func (r *Repository) explainRefusedToken(gitOutput []string, cause error) error {
	const prefix = "remote:"
	line, _ := ops.Find(gitOutput, func(line string) bool { return strings.HasPrefix(line, prefix) })
	quote := rest.QuoteReason(r.HostName(), strings.TrimPrefix(line, prefix))

	return &ops.Error{
		Message: fmt.Sprintf(refusedTokenText, r.String()),
		Hint:    strings.TrimSpace(quote + " " + r.TokenSource().AdviseReplacement()),
		Cause:   rest.MarkTokenRefused(cause),
	}
}
