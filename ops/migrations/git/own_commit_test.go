package git

import "testing"

func TestCommitOfForkIsNoOwnCommit(t *testing.T) {
	r := newTestRepository(t)
	older := r.commit("Orders", "db/1_orders.up.sql")
	newest := r.commit("Notes", "db/2_notes.up.sql")

	r.runGit("switch", "--quiet", "--create", "gifts")
	ofBranch := r.commit("Gifts", "db/3_gifts.up.sql")
	r.runGit("update-ref", "refs/pull/11/head", ofBranch)

	r.runGit("switch", "--quiet", "--detach", "main")
	ofFork := r.commit("Presents", "db/3_presents.up.sql")
	r.runGit("update-ref", "refs/pull/12/head", ofFork)
	r.runGit("switch", "--quiet", "main")

	for commit, want := range map[string]bool{older: true, newest: true, ofBranch: true, ofFork: false} {
		if got, err := r.folder("db").Repository.HasOwnCommit(t.Context(), commit); got != want || err != nil {
			t.Errorf("%s: got %t, %v, want %t", r.runGit("log", "-1", "--format=%s", commit), got, err, want)
		}
	}
}
