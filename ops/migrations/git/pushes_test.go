package git

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
)

// pushedRepository answers as "List repository activities" and "Get a commit" document (docs.github.com/en/rest).
type pushedRepository struct {
	testRepository
	tip        string
	activities []map[string]any
	authors    map[string]string
}

func (p *pushedRepository) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body any = p.activities
	if name := path.Base(r.URL.Path); name != "activity" {
		author, isKnown := p.authors[name]
		if !isKnown {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		body = map[string]any{"author": map[string]string{"login": strings.ToUpper(author)}}
	}

	if err := json.NewEncoder(w).Encode(body); err != nil {
		p.t.Error(err)
	}
}

// playStep takes a person and what they do: they make a commit, or one of GitHub's activities.
func (p *pushedRepository) playStep(step string) {
	words := strings.Fields(step)
	person := words[0]

	switch action := words[1]; action {
	case "writes":
		p.writeFile(words[2], "SELECT '"+p.tip+"';")
	case "renames":
		p.runGit("mv", words[2], words[3])
	case "joins":
		branch := p.runGit("rev-parse", "HEAD")
		p.runGit("reset", "--hard", p.tip)
		p.runGit("merge", "--no-ff", "--no-commit", branch)
	case "forbids":
		clear(p.authors)
		return
	default:
		p.recordActivity(person, action)
		return
	}

	p.runGit("add", "--all")
	p.runGit("commit", "-m", step, "--author", person+" <"+person+"@acme.example>")
	p.authors[p.runGit("rev-parse", "HEAD")] = person
}

func (p *pushedRepository) recordActivity(login, kind string) {
	before := p.tip
	p.tip = p.runGit("rev-parse", "HEAD")
	if kind != "unlisted" {
		p.activities = slices.Insert(p.activities, 0, map[string]any{
			"before": before, "after": p.tip, "activity_type": kind, "actor": map[string]string{"login": login},
		})
	}
}

func TestMergerIsWhoPushedEveryVersionOfAllDueFiles(t *testing.T) {
	testkit.SkipIfShort(t)
	const (
		leeWrites = "lee writes db/2_a.up.sql, "
		leeMerges = leeWrites + "lee pr_merge, "
	)

	for _, tt := range []struct{ name, steps, want string }{
		{"squash", leeWrites + "lee pr_merge", "lee"},
		{"rebase", leeWrites + "lee writes README, lee pr_merge", "lee"},
		{"merge commit", leeWrites + "ana joins, ana pr_merge", "ana"},
		{"applied file of another person", "ana writes db/1_old.up.sql, ana push, " + leeWrites + "lee push", "lee"},
		{"later README", leeMerges + "ana writes README, ana pr_merge", "lee"},
		{"two own files", leeMerges + "ana writes README, ana push, lee writes db/3_b.up.sql, lee push", "lee"},
		{"own edit", leeMerges + leeWrites + "lee push", "lee"},
		{"files of two people", leeMerges + "ana writes db/3_b.up.sql, ana pr_merge", ""},
		{"edit by another person", leeMerges + "ana writes db/2_a.up.sql, ana pr_merge", ""},
		{"new number", leeMerges + "ana renames db/2_a.up.sql db/3_a.up.sql, ana push", ""},
		{"ignored file", "lee writes db/2_a.sql, lee push, ana renames db/2_a.sql db/2_a.up.sql, ana push", ""},
		{"moved folder", "lee writes a/1_a.up.sql, lee writes a/2_b.up.sql, lee push, ana renames a db, ana push", ""},
		{"another author", leeWrites + "ana pr_merge", ""},
		{"merge queue", leeWrites + "ana writes README, ana merge_queue_merge", ""},
		{"force push", leeWrites + "ana writes README, ana force_push", ""},
		{"new branch", leeWrites + "ana writes README, ana branch_creation", ""},
		{"list begins too late", leeWrites + "lee unlisted, ana writes db/3_b.up.sql, ana push", ""},
		{"list has a gap", leeMerges + "ana writes db/2_a.up.sql, ana unlisted, lee writes README, lee push", ""},
		{"GitHub fails", leeMerges + "GitHub forbids", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			repository := &pushedRepository{testRepository: newTestRepository(t), authors: map[string]string{}}
			repository.tip = repository.commit("Begin", "README")
			for step := range strings.SplitSeq(tt.steps, ", ") {
				repository.playStep(step)
			}

			github := httptest.NewServer(repository)
			defer github.Close()
			folder := repository.folder("db")
			folder.Repository = New(Config{URL: repository.dir, Token: "token", GitHubAPI: github.URL})
			head := loadFolder(t, folder)
			isApplied := func(m planner.Migration) bool { return m.Version == 1 }
			due := slices.DeleteFunc(slices.Clone(head.Migrations), isApplied)

			merge, err := folder.FindMerge(t.Context(), head, due)
			if got := strings.TrimSuffix(merge.MergerEmail, "@acme.example"); got != tt.want {
				t.Errorf("merger = %q (%v), want %q", got, err, tt.want)
			}
		})
	}
}
