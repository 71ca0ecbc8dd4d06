package git

import (
	"cmp"
	"context"
	"strings"
)

// HasOwnCommit reports whether somebody who can push has put a commit into the repository: it is the newest of a branch or a
// tag, or belongs to the configured branch. The repository also has the commits of forks, but only as pull requests.
func (r *Repository) HasOwnCommit(ctx context.Context, commit string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	scratch, err := r.newScratchRepository()
	if err != nil {
		return false, err
	}
	defer scratch.remove()

	tips, err := scratch.listRemoteRefs(ctx)
	if err != nil {
		return false, err
	}
	for ref, id := range tips {
		if id == commit && (strings.HasPrefix(ref, "refs/heads/") || strings.HasPrefix(ref, "refs/tags/")) {
			return true, nil
		}
	}

	branch := revision{ref: cmp.Or(r.Branch, "HEAD"), id: cmp.Or(tips["refs/heads/"+r.Branch], tips["HEAD"])}
	found, err := scratch.findAncestor(ctx, branch, func(id string) bool { return id == commit })
	return found != "", err
}
