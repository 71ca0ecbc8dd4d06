package git

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
)

// testRepository is a repository to which people push.
type testRepository struct {
	t   *testing.T
	dir string
}

func newTestRepository(t *testing.T) testRepository {
	t.Helper()
	t.Setenv("CACHE_DIRECTORY", t.TempDir())
	r := testRepository{t, filepath.Join(t.TempDir(), "shop")}
	r.runGit("init", "--quiet", "--initial-branch=main", r.dir)
	return r
}

func (t testRepository) runGit(args ...string) string {
	t.t.Helper()
	cmd := exec.Command("git", args...)
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_AUTHOR_NAME=Ada", "GIT_AUTHOR_EMAIL=ada@acme.example", "GIT_COMMITTER_NAME=Ada", "GIT_COMMITTER_EMAIL=ada@acme.example")
	if info, err := os.Stat(t.dir); err == nil && info.IsDir() {
		cmd.Dir = t.dir
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.t.Fatalf("git %v: %v\n%s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}

func (t testRepository) commit(subject string, files ...string) string {
	t.t.Helper()
	for _, name := range files {
		t.writeFile(name, "SELECT '"+name+"';\n")
	}
	t.runGit("add", "--all")
	t.runGit("commit", "--quiet", "--allow-empty", "-m", subject)
	return t.runGit("rev-parse", "HEAD")
}

func (t testRepository) writeFile(name, text string) {
	t.t.Helper()
	path := filepath.Join(t.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.t.Fatal(err)
	}
}

func (t testRepository) folder(dir string) planner.Folder {
	return planner.Folder{Tool: planner.GolangMigrate, Dir: dir, Repository: New(Config{URL: t.dir})}
}

func loadFolder(t *testing.T, f planner.Folder) planner.MigrationSet {
	t.Helper()
	set, err := f.Load()
	if err != nil {
		t.Fatalf("%+v %v", err, ops.ErrorMessageWithHint(err, ""))
	}
	return set
}

func joinMigrationNames(set planner.MigrationSet) string {
	return strings.Join(planner.Names(set.Migrations), " ")
}

func TestGitLoadFollowsBranchHeadAndDetectsForcePush(t *testing.T) {
	testkit.SkipIfShort(t)
	r := newTestRepository(t)
	r.commit("Orders", "db/1_orders.up.sql", "db/1_orders.down.sql", "web/page.js")
	folder := r.folder("db/")
	set := loadFolder(t, folder)
	if got := set.Commit; joinMigrationNames(set) != "1_orders" || got.Subject != "Orders" || got.Author != "Ada" || got.Email != "ada@acme.example" || got.Branch != "main" || got.UnreachableReason != "" {
		t.Fatalf("got %v at %+v, want 1_orders at Ada's commit on main", joinMigrationNames(set), got)
	}
	if sql, want := string(set.Migrations[0].Up.SQL), "SELECT 'db/1_orders.up.sql';\n"; sql != want {
		t.Errorf("got %q, want %q", sql, want)
	}
	id := r.commit("Notes", "db/2_notes.up.sql")
	if set = loadFolder(t, folder); joinMigrationNames(set) != "1_orders 2_notes" || set.Commit.ID != id {
		t.Errorf("after a merge: got %v at %+v, want both migrations at the new commit", joinMigrationNames(set), set.Commit)
	}
	if set.Commit.ForcePushed {
		t.Error("ForcePushed = true, want false")
	}
	r.runGit("reset", "--quiet", "--hard", "HEAD~1")
	r.commit("Gifts", "db/2_gifts.up.sql")
	if set = loadFolder(t, folder); joinMigrationNames(set) != "1_orders 2_gifts" || !set.Commit.ForcePushed {
		t.Errorf("after a force push: got %v at %+v, want 2_gifts and ForcePushed", joinMigrationNames(set), set.Commit)
	}
	r.runGit("branch", "--move", "trunk")
	config := Config{URL: r.dir, Branch: "main"}
	if _, _, err := New(config).ReadFolderOrLastKnown("db", "", 0); err == nil || !strings.Contains(err.Error(), "has no branch main.") {
		t.Errorf("after the branch was renamed: %v, want an error about the missing branch", err)
	}
	left, err := filepath.Glob(filepath.Join(os.Getenv("CACHE_DIRECTORY"), "git", "*"))
	if err != nil || len(left) != 1 {
		t.Errorf("cache files = %v, %v, want one", left, err)
	}
}

func TestUnreachableRepositoryFallsBackToCacheWithItsAge(t *testing.T) {
	r := newTestRepository(t)
	id := r.commit("Orders", "db/1_orders.up.sql")
	loadFolder(t, r.folder("db"))
	if err := os.Rename(r.dir, r.dir+" away"); err != nil {
		t.Fatal(err)
	}
	folder := r.folder("db") // as another process has it
	old := time.Now().Add(-3 * time.Hour).Truncate(time.Second)
	cacheFile := New(Config{URL: r.dir}).cacheFile("db")
	if err := os.Chtimes(cacheFile, old, old); err != nil {
		t.Fatal(err)
	}
	set := loadFolder(t, folder)
	if got := set.Commit; got.ID != id || got.UnreachableReason == "" || !got.ConfirmedAt.Equal(old) || joinMigrationNames(set) != "1_orders" {
		t.Errorf("got %+v, want the cached commit with its age and the reason", got)
	}
	if err := os.WriteFile(cacheFile, []byte("half of it"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := folder.Load(); err == nil {
		t.Error("loading with a broken cache succeeded, want an error")
	}
}

func TestRevisionResolvesBranchesCommitsPullRequestsAndURLs(t *testing.T) {
	testkit.SkipIfShort(t)
	r := newTestRepository(t)
	first := r.commit("Orders", "db/1_orders.up.sql")
	main := r.commit("Notes", "db/2_notes.up.sql")
	r.runGit("switch", "--quiet", "-c", "feature/gifts")
	gifts := r.commit("Gifts", "db/3_gifts.up.sql")
	r.runGit("update-ref", "refs/pull/12/head", gifts)
	r.runGit("switch", "--quiet", "main")
	for at, want := range map[string]string{
		"": main, "main": main, "feature/gifts": gifts, "#12": gifts, "https://github.com/acme/shop/pull/12/files": gifts,
		gifts: gifts, strings.ToUpper(gifts[:7]): gifts, first[:8]: first,
		"12": gifts, "PR-12": gifts, "!12": gifts, "acme/shop#12": gifts,
		"https://gitlab.com/acme/shop/-/merge_requests/12/diffs": gifts,
		"Feature/gifts": gifts, "origin/feature/gifts": gifts, "refs/heads/main": main, "refs/pull/12/head": gifts,
		"https://github.com/acme/shop/pull/12/commits":               gifts,
		"https://github.com/acme/shop/tree/feature/gifts?tab=readme": gifts,
		"https://bitbucket.org/acme/shop/branch/main":                main,
		"https://github.com/acme/shop/compare/main...feature/gifts":  gifts,
		"https://github.com/acme/shop/pull/13/commits/" + first:      first,
	} {
		folder := r.folder("db")
		folder.Revision = at
		if set := loadFolder(t, folder); set.Commit.ID != want {
			t.Errorf("%q: got %+v, want %s", at, set.Commit, want)
		}
	}
	for at, want := range map[string]string{
		"feature/*": "has no branch or pull request", "#13": "has no branch or pull request #13",
		"13":      "has no branch or pull request 13",
		"0000000": "has no commit 0000000", strings.Repeat("1", 40): "no longer has this commit",
		"--upload-pack=touch": "has no branch",
	} {
		folder := r.folder("db")
		folder.Revision = at
		if _, err := folder.Load(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", at, err, want)
		}
	}
}

func TestSubmodulesLinksAndLFSPointersAreReportedAsFaults(t *testing.T) {
	r := newTestRepository(t)
	r.commit("Orders", "db/1_orders.up.sql")
	r.writeFile("db/2_large.up.sql", "version https://git-lfs.github.com/spec/v1\noid sha256:0\nsize 1\n")
	if err := os.Symlink("/etc/passwd", filepath.Join(r.dir, "db/3_link.up.sql")); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("db", filepath.Join(r.dir, "linked")); err != nil {
		t.Fatal(err)
	}
	r.runGit("update-index", "--add", "--cacheinfo", "160000,"+r.runGit("rev-parse", "HEAD")+",db/other")
	r.runGit("update-index", "--add", "--cacheinfo", "160000,"+r.runGit("rev-parse", "HEAD")+",below/other")
	r.runGit("add", "db/2_large.up.sql", "db/3_link.up.sql", "linked")
	r.runGit("commit", "--quiet", "-m", "Odd")
	faults := strings.Join(loadFolder(t, r.folder("db")).Faults, " ")
	for _, want := range []string{"other is a submodule", "2_large.up.sql cannot be read: it is a Git LFS pointer", "3_link.up.sql cannot be read: dbbot does not follow links"} {
		if !strings.Contains(faults, want) {
			t.Errorf("got %q, want %q", faults, want)
		}
	}
	for dir, want := range map[string]string{
		"below/other/migrations": "below/other is a submodule of", "linked": "linked is a symbolic link in", "nowhere/at/all": "has no folder nowhere/at/all",
	} {
		if _, err := r.folder(dir).Load(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", dir, err, want)
		}
	}
	if set := loadFolder(t, r.folder(".")); len(set.Migrations) != 0 {
		t.Errorf("got %v, want no migrations", joinMigrationNames(set))
	}
}

func TestRepositoryURLIsValidatedAndGivesNameAndCommitLink(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"https://github.com/acme/shop.git": "", "git@github.com:acme/shop.git": "", "ssh://git@host/acme/shop": "", "file:///srv/shop": "", "/srv/shop": "",
		"https://ada:hunter2@github.com/acme/shop": "contains a secret", "https://ghp_x@github.com/acme/shop": "contains a secret", "ssh://git:x@host/shop": "contains a secret",
		"http://github.com/acme/shop": "is not the address of a repository", "shop": "is not the address of a repository", "ext::sh -c x": "is not the address of a repository",
		"--upload-pack=x": "is not the address of a repository",
	} {
		if got, _ := CheckRepositoryURL(address); got != want {
			t.Errorf("%s: got %q, want %q", address, got, want)
		}
	}
	for address, want := range map[string]string{
		"git@github.com:acme/shop.git": "acme/shop https://github.com/acme/shop/commit/1f0c", "https://bitbucket.org/acme/shop": "acme/shop https://bitbucket.org/acme/shop/commits/1f0c", "/srv/shop": "/srv/shop ",
		"https://git.acme.example:8443/shop.git": "shop https://git.acme.example:8443/shop/commit/1f0c", "ssh://git@git.acme.example:22/shop": "shop https://git.acme.example/shop/commit/1f0c",
	} {
		r := New(Config{URL: address})
		if got := r.String() + " " + r.commitURL("1f0c"); got != want {
			t.Errorf("%s: got %q, want %q", address, got, want)
		}
	}
}

func TestFindMigrationsInCheckoutUsesOriginWithoutPassword(t *testing.T) {
	r := newTestRepository(t)
	r.commit("Orders", "prisma/migrations/1_orders/migration.sql", "web/page.js")
	if got, err := FindMigrationsInCheckout(r.dir); err != nil || len(got) != 1 || got[0].Repository != nil || !filepath.IsAbs(got[0].Dir) {
		t.Errorf("without a remote: got %+v, want one local folder", got)
	}
	r.runGit("remote", "add", "origin", "https://ada:hunter2@github.com/acme/shop.git")
	found, err := FindMigrationsInCheckout(filepath.Join(r.dir, "web"))
	if err != nil || len(found) != 1 {
		t.Fatalf("got %+v, %v, want one folder", found, err)
	}
	got := found[0]
	if got.Repository == nil || got.Repository.Address() != "https://github.com/acme/shop.git" || got.Dir != "prisma/migrations" || got.Tool != planner.Prisma {
		t.Errorf("got %+v, want Prisma's folder and the address without the password", got)
	}
}

// Git 3.0 creates repositories with SHA-256, and has both formats.
func TestGitLoadSupportsSHA256Repositories(t *testing.T) {
	r := newTestRepository(t)
	r.dir = filepath.Join(t.TempDir(), "shop")
	r.runGit("init", "--quiet", "--initial-branch=main", "--object-format=sha256", r.dir)
	first := r.commit("Orders", "db/1_orders.up.sql")
	r.commit("Notes", "db/2_notes.up.sql")
	folder := r.folder("db")
	if set := loadFolder(t, folder); joinMigrationNames(set) != "1_orders 2_notes" || len(set.Commit.ID) != sha256IDLength {
		t.Errorf("got %v at %+v, want both migrations at a SHA-256 commit", joinMigrationNames(set), set.Commit)
	}
	for _, revision := range []string{first, first[:8]} {
		folder.Revision = revision
		if set := loadFolder(t, folder); joinMigrationNames(set) != "1_orders" || set.Commit.ID != first {
			t.Errorf("%s: got %v at %+v, want 1_orders at the first commit", revision, joinMigrationNames(set), set.Commit)
		}
	}
}

// Some servers ignore filters and send all files of each commit, so dbbot searches few commits first.
func TestGitLoadAndAncestorSearchWorkWithoutServerFilters(t *testing.T) {
	testkit.SkipIfShort(t)
	r := newTestRepository(t)
	r.runGit("config", "uploadpack.allowFilter", "false")
	first := r.commit("Orders", "db/1_orders.up.sql")
	for range searchDepths[0] {
		r.commit("Empty")
	}
	folder := r.folder("db")
	loadFolder(t, folder)
	last := r.commit("Notes", "db/2_notes.up.sql")
	if set := loadFolder(t, folder); joinMigrationNames(set) != "1_orders 2_notes" || set.Commit.ForcePushed {
		t.Errorf("got %v at %+v, want both migrations without a force push", joinMigrationNames(set), set.Commit)
	}
	if found, err := folder.Repository.HasRecentAncestor(t.Context(), last, first); !found || err != nil {
		t.Errorf("first commit is an ancestor = %v, %v, want true", found, err)
	}
	if found, err := folder.Repository.HasRecentAncestor(t.Context(), first, last); found || err != nil {
		t.Errorf("later commit is an ancestor = %v, %v, want false", found, err)
	}
}

// A server may not have the time to send the history. Then dbbot still reads the newest migrations.
func TestGitLoadSucceedsIfFetchingHistoryFails(t *testing.T) {
	r := newTestRepository(t)
	r.commit("Orders", "db/1_orders.up.sql")
	folder := r.folder("db")
	loadFolder(t, folder)
	r.commit("Notes", "db/2_notes.up.sql")
	realGit, err := exec.LookPath("git")
	if err != nil {
		t.Fatal(err)
	}
	bin := t.TempDir()
	script := "#!/bin/sh\ncase \"$*\" in *--filter=tree:0*) exit 128;; esac\nexec " + realGit + " \"$@\"\n"
	if err := os.WriteFile(filepath.Join(bin, "git"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	if set := loadFolder(t, folder); joinMigrationNames(set) != "1_orders 2_notes" || set.Commit.ForcePushed || set.Commit.UnreachableReason != "" {
		t.Errorf("got %v at %+v, want both migrations without a force push", joinMigrationNames(set), set.Commit)
	}
}

func TestSlowFetchIsAwaitedUnlessCallerLimitsItsWait(t *testing.T) {
	r := newTestRepository(t)
	r.commit("Orders", "db/1_orders.up.sql")
	folder := r.folder("db")
	loadFolder(t, folder)
	r.commit("Notes", "db/2_notes.up.sql")

	realGit, err := exec.LookPath("git")
	testkit.FailOnError(t, err)
	bin := t.TempDir()
	script := "#!/bin/sh\nuntil [ -e " + bin + "/open ]; do sleep 0.01; done\nexec " + realGit + " \"$@\"\n"
	testkit.FailOnError(t, os.WriteFile(filepath.Join(bin, "git"), []byte(script), 0o700))
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))

	impatient := folder
	impatient.MaxFetchWait = time.Millisecond
	if set := loadFolder(t, impatient); joinMigrationNames(set) != "1_orders" || set.Commit.UnreachableReason == "" {
		t.Errorf("got %v at %+v, want the last known folder and a reason", joinMigrationNames(set), set.Commit)
	}

	testkit.FailOnError(t, os.WriteFile(filepath.Join(bin, "open"), nil, 0o600))
	if set := loadFolder(t, folder); joinMigrationNames(set) != "1_orders 2_notes" || set.Commit.UnreachableReason != "" {
		t.Errorf("got %v at %+v, want both migrations", joinMigrationNames(set), set.Commit)
	}
}
