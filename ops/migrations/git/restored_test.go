package git

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
)

// commitWords commits the files "name=content", and deletes those without content.
func (t testRepository) commitWords(words string) string {
	for word := range strings.FieldsSeq(words) {
		if name, content, _ := strings.Cut(word, "="); content == "" {
			t.runGit("rm", "--quiet", name)
		} else {
			t.writeFile(name, content)
		}
	}
	return t.commit("Step")
}

func TestFileIsRestoredAloneUnlessItsCodeIsExactlyBack(t *testing.T) {
	testkit.SkipIfShort(t)
	const revert, restore = "db/2= a=old b=old c=", "db/2=drop"
	for name, tt := range map[string]struct {
		commits []string
		want    string
	}{
		"only the file":            {[]string{revert, restore}, "2"},
		"hotfixes around it":       {[]string{revert, "x=1", "", restore, "y=1"}, "2"},
		"a hotfix in its code":     {[]string{revert, restore + " a=fixed"}, "2"},
		"a revert in two steps":    {[]string{"a=old", "db/2=", restore}, "2"},
		"a hotfix in most files":   {[]string{revert, restore, "a=fixed b=fixed"}, "2"},
		"a hotfix in its one file": {[]string{"db/2= a=old", restore, "a=fixed"}, "2"},
		"corrected code later":     {[]string{revert, "x=1 y=1 z=1", restore, "a=fixed c=new"}, "2"},
		"reverted a second time":   {[]string{revert, restore + " a=new b=new c=new", "a=old b=old c="}, "2"},

		"not restored":         {commits: []string{revert}},
		"with its code":        {commits: []string{revert, restore + " a=new b=new c=new"}},
		"its code comes later": {commits: []string{revert, "x=1 y=1 z=1", restore, "a=new b=new c=new"}},
		"deleted by mistake":   {commits: []string{"db/2=", restore}},
		"renamed and back":     {commits: []string{"db/2= db/3=drop x=1", restore + " db/3="}},
	} {
		r := newTestRepository(t)
		base := r.commitWords("db/1=create db/2=drop a=new b=new c=new")
		for _, words := range tt.commits {
			r.runGit("switch", "--force-create", "feature")
			r.commitWords(words)
			r.runGit("switch", "main")
			r.runGit("merge", "--no-ff", "--no-edit", "feature")
		}

		head := r.runGit("rev-parse", "HEAD")
		got, err := New(Config{URL: r.dir}).ListFilesRestoredAlone(t.Context(), "./db/", base, head)
		if strings.Join(got, " ") != tt.want || err != nil {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, tt.want)
		}
	}
}
