package git

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestSubjectOfMergeIsTitleOfItsPullRequest(t *testing.T) {
	const (
		github    = "Merge pull request #12 from acme/notes"
		gitlab    = "Merge branch 'notes' into 'main'"
		bitbucket = "Merged in notes (pull request #12)"
	)
	for _, tt := range []struct{ subject, body, want string }{
		{github, "Add notes", "Add notes (#12)"},
		{github, "Add notes\r\n\r\nThey are for gifts.", "Add notes (#12)"},
		{github, "Charge $1 for $title", "Charge $1 for $title (#12)"},
		{gitlab, "Add notes\n\nSee merge request acme/shop!12", "Add notes (!12)"},
		{gitlab, "Add notes\n\nCloses #3\n\nSee merge request acme/web/shop!12", "Add notes (!12)"},
		{bitbucket, "Add notes\n\nApproved-by: Lee", "Add notes (#12)"},

		{"Add notes (#12)", "* Add the column\n\n* Fix the test", "Add notes (#12)"},
		{github, "", github},
		{gitlab, "See merge request acme/shop!12", gitlab},
		{"Merge branch 'notes'", "Conflicts:\n\tdb/1.sql", "Merge branch 'notes'"},
		{`Revert "` + github + `"`, "This reverts commit 1a2b3c4.", `Revert "` + github + `"`},
	} {
		if got := chooseSubject(tt.subject, tt.body); got != tt.want {
			t.Errorf("%q, %q: got %q, want %q", tt.subject, tt.body, got, tt.want)
		}
	}
}

func TestGitLoadReadsTitleOfPullRequestWithoutSecrets(t *testing.T) {
	testkit.SkipIfShort(t)
	r := newTestRepository(t)
	const withSecret = "Use postgres://a:hunter2@db"
	for message, want := range map[string]string{
		"Merge pull request #12 from acme/notes\n\nAdd notes":   "Add notes (#12)",
		"Merge pull request #13 from acme/url\n\n" + withSecret: ops.Redact(withSecret) + " (#13)",
		"Add notes (#14)\n\n* Add the column":                   "Add notes (#14)",
	} {
		r.commit(message, "db/1_orders.up.sql")
		if got := loadFolder(t, r.folder("db")).Commit.Subject; got != want || strings.Contains(got, "hunter2") {
			t.Errorf("%q: got %q, want %q", message, got, want)
		}
	}
}
