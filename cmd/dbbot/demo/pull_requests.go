package demo

import (
	"context"
	"crypto/rand"
	"fmt"
	"html"
	"io"
	"net/http"
	"strings"

	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

// pullRequestPage shows the comments that dbbot writes at an emulated GitHub. The pull requests open when somebody first
// visits the page, so that their rehearsals do not delay the start of the demo.
type pullRequestPage struct {
	shop      *demoShop
	gitHub    *emulator.GitHub
	commenter *migrations.Commenter
}

var openPullRequests = []shopCommit{giftNotes, fewerStates}

func (d *Demo) startPullRequestPage(tools migrations.Tools, target ops.Target) error {
	if d.shop.repositoryDir == "" {
		return nil
	}

	gitHub := &emulator.GitHub{Token: rand.Text(), Repository: "acme/shop"}
	api, err := d.serveOnFreePort(gitHub)
	if err != nil {
		return err
	}

	repository := git.New(git.Config{URL: api + "/acme/shop.git", Token: ops.Secret(gitHub.Token), GitHubAPI: api})
	commenter := &migrations.Commenter{
		Tools: tools, GitHub: git.NewPullRequestClient(repository), Databases: []migrations.BranchDatabase{{Target: target}},
	}
	d.pullRequestsURL, err = d.serveOnFreePort(pullRequestPage{d.shop, gitHub, commenter})
	return err
}

func (p pullRequestPage) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := p.openAndComment(r.Context()); err != nil {
		http.Error(w, ops.ErrorMessageWithHint(err, "dbbot could not comment."), http.StatusServiceUnavailable)
		return
	}

	page := pullRequestsHeader
	for _, comment := range p.gitHub.Comments() {
		page += renderPullRequest(openPullRequests[comment.Number-1].subject, comment.Body)
	}
	_, _ = io.WriteString(w, page) // the client may have gone
}

func (p pullRequestPage) openAndComment(ctx context.Context) error {
	for i, c := range openPullRequests {
		p.gitHub.PushPullRequest(emulator.PullRequest{
			Number: i + 1, Author: c.author, Commit: p.shop.commitIDs[c.name], Base: "main", Files: []string{"migrations/" + c.migrations},
		})
	}
	return p.commenter.UpdateComments(ctx)
}

const pullRequestsHeader = `<!doctype html><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>Pull requests of acme/shop</title>
<style>
body { font: 15px/1.5 system-ui, sans-serif; max-width: 50em; margin: 1em auto; padding: 0 1em; overflow-wrap: anywhere }
article { border: 1px solid #ccd; border-radius: 6px; padding: 0 1em; white-space: pre-line }
code, pre { background: #f2f3f5; white-space: pre-wrap }
</style>
<h1>Pull requests of acme/shop</h1><p>GitHub is emulated. The comments are those that dbbot has written there.</p>
`

// markdownRules cover the Markdown of dbbot's comments. They apply to text that is already escaped for HTML.
var markdownRules = []struct {
	pattern *lazyregexp.Regexp
	html    string
}{
	{lazyregexp.New(`^&lt;!--.*\n`), ""},
	{lazyregexp.New("(?s)\n*```sql\n(.*?)```\n*"), "<pre>$1</pre>"},
	{lazyregexp.New("`([^`\n]+)`"), "<code>$1</code>"},
	{lazyregexp.New(`(?m)^### (.*)\n+`), "<h3>$1</h3>"},
	{lazyregexp.New(`&lt;sub&gt;(.*)&lt;/sub&gt;`), "<small>$1</small>"},
}

func renderPullRequest(subject, markdown string) string {
	comment := html.EscapeString(strings.TrimSpace(markdown))
	for _, rule := range markdownRules {
		comment = rule.pattern.ReplaceAllString(comment, rule.html)
	}
	return fmt.Sprintf("<h2>%s</h2><article>%s</article>", html.EscapeString(subject), comment)
}
