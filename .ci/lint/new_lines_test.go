package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// oldSource has packed code in line 4.
const oldSource = "package a\n\nfunc run() {\n\ta, b := 1, 2\n\tprintln(a)\n\tprintln(b)\n}\n"

type repository struct {
	t    *testing.T
	root string
}

// newRepository returns a repository whose only commit has old.go, and that commit.
func newRepository(t *testing.T) (repository, string) {
	r := repository{t, t.TempDir()}
	r.runGit("init")
	r.writeFile("old.go", oldSource)
	r.commitAll()
	return r, r.runGit("rev-parse", "HEAD")
}

func (r repository) runGit(args ...string) string {
	r.t.Helper()
	settings := []string{"-C", r.root, "-c", "user.name=Test", "-c", "user.email=test@example.com"}
	git := exec.Command("git", append(settings, args...)...)
	git.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull)

	output, err := git.CombinedOutput()
	if err != nil {
		r.t.Fatalf("git %v: %v: %s", args, err, output)
	}
	return strings.TrimSpace(string(output))
}

func (r repository) writeFile(name, text string) {
	r.t.Helper()
	path := filepath.Join(r.root, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		r.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

func (r repository) commitAll() {
	r.t.Helper()
	r.runGit("add", "--all")
	r.runGit("commit", "--message", "Change files")
}

// expectProblemsAt takes places such as "old.go:4".
func (r repository) expectProblemsAt(oldCommit string, places ...string) {
	r.t.Helper()
	var want []string
	for _, place := range places {
		want = append(want, place+" "+packedAssignmentProblem)
	}

	got, err := findProblems(r.root, oldCommit)
	if err != nil {
		r.t.Fatal(err)
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("got %q, want %q", got, want)
	}
}

func TestOnlyChangedLinesOfAnOldFileAreChecked(t *testing.T) {
	r, oldCommit := newRepository(t)
	r.expectProblemsAt(oldCommit)

	r.writeFile("old.go", strings.Replace(oldSource, "println(b)", "a, b = 3, 4", 1))
	r.expectProblemsAt(oldCommit, "old.go:6")

	r.commitAll()
	r.expectProblemsAt(oldCommit, "old.go:6")
}

func TestUntrackedFilesAreCheckedAndStayUntracked(t *testing.T) {
	r, oldCommit := newRepository(t)
	r.writeFile(".gitignore", "ignored.go\n")
	for _, name := range []string{".ci/tool.go", "a_test.go", "größe 2.go", "ignored.go", "testdata/a.go"} {
		r.writeFile(name, oldSource)
	}
	status := r.runGit("status", "--short")

	r.expectProblemsAt(oldCommit, ".ci/tool.go:4", "a_test.go:4", "größe 2.go:4")

	if got := r.runGit("status", "--short"); got != status {
		t.Errorf("got the status %q, want %q", got, status)
	}
}

func TestRenamedFileKeepsItsOldLines(t *testing.T) {
	r, oldCommit := newRepository(t)
	if err := os.Remove(filepath.Join(r.root, "old.go")); err != nil {
		t.Fatal(err)
	}
	r.writeFile("moved/new.go", oldSource+"\nvar c, d = 3, 4\n")
	r.expectProblemsAt(oldCommit, "moved/new.go:9")

	r.commitAll()
	r.expectProblemsAt(oldCommit, "moved/new.go:9")
}

func TestShallowCloneNeedsOnlyTheOldCommit(t *testing.T) {
	origin, oldCommit := newRepository(t)
	origin.writeFile("new.go", "package a\n\nvar c, d = 3, 4\n")
	origin.commitAll()
	clone := repository{t, t.TempDir()}
	clone.runGit("clone", "--depth", "1", "file://"+origin.root, ".")

	if _, err := findProblems(clone.root, oldCommit); err == nil {
		t.Error("without the old commit: got no error")
	}

	clone.runGit("fetch", "--depth", "1", "origin", oldCommit)
	clone.expectProblemsAt(oldCommit, "new.go:3")
}

func TestCodeThatLooksLikeADiffHeaderIsOnlyALine(t *testing.T) {
	r, oldCommit := newRepository(t)
	r.writeFile("new.go", "package a\n\nconst diff = `\n++ other.go\n@@ -1 +90 @@\n`\n\nvar c, d = 3, 4\n")
	r.expectProblemsAt(oldCommit, "new.go:8")
}
