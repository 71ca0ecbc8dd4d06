package git

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// revision is a commit of the repository. ref is empty if a person named a commit. name is for people.
type revision struct{ ref, id, name string }

// refOrID returns the name to fetch. The ref comes first, since servers with an old protocol do not send commits by id.
func (r revision) refOrID() string { return cmp.Or(r.ref, r.id) }

var (
	commitID = lazyregexp.New(`^[0-9a-f]{4,64}$`)
	// copiedRevision matches a branch or a commit with the text around it that people copy, too, such as the web address.
	copiedRevision = lazyregexp.New(`^(?:https?://[^?#]*?/(?:(?:tree|branch|commits?)/|compare/[^?#]*?\.{2,3})|` +
		`refs/heads/|(?:remotes/)?origin/)([^?#]+).*$`)
	// pullRequest matches the number of a pull request in all usual forms: #12, !12, PR-12, acme/shop#12, its web address or
	// just the number.
	pullRequest = lazyregexp.New(`(?i)^(?:[\w./-]*[#!]|[pm]r-?|(?:refs/|https?://[^?#]*/)` +
		`(?:pull|merge[_-]requests|pull-requests)/)?([0-9]{1,9})(?:[/?#].*)?$`)
)

// The lengths of a complete commit id. Git 3.0 creates repositories with SHA-256.
const (
	sha1IDLength   = 40
	sha256IDLength = 64
)

// resolveRevision finds a branch, a tag, a pull request or a commit. For an empty name, it finds the configured branch.
func (s scratchRepository) resolveRevision(ctx context.Context, revisionName string) (revision, error) {
	name := copiedRevision.ReplaceAllString(cmp.Or(revisionName, s.Branch), "$1")
	isCompleteID := len(name) == sha1IDLength || len(name) == sha256IDLength
	if isCompleteID && commitID.MatchString(name) {
		return revision{id: name}, nil
	}
	refs := []string{"refs/heads/" + name, "refs/tags/" + name}
	pullRequestMatch := pullRequest.FindStringSubmatch(name)
	if pullRequestMatch != nil {
		n := pullRequestMatch[1]
		refs = append(refs, "refs/pull/"+n+"/head", "refs/merge-requests/"+n+"/head", "refs/pull-requests/"+n+"/from")
	}
	ids, err := s.listRemoteRefs(ctx, append(refs, "HEAD")...)
	if err != nil {
		return revision{}, err
	}
	if name == "" {
		name = strings.TrimPrefix(ids["ref: HEAD"], "refs/heads/")
		return revision{ref: "HEAD", id: ids["HEAD"], name: name}, nil
	}
	for i, ref := range refs {
		if id := ids[ref]; id != "" {
			if i > 1 {
				name = "#" + pullRequestMatch[1]
			}
			return revision{ref, id, name}, nil
		}
	}
	if revisionName == "" {
		return revision{}, &ops.Error{
			Message: s.String() + " has no branch " + ops.PrintableName(name) + ".",
			Hint:    "If it was deleted or renamed, set migrations.git.branch.",
		}
	}
	return s.findSimilarRevision(ctx, name)
}

// listRemoteRefs returns the commit ids of the refs with these names, or of all refs if there are no names. The key "ref: HEAD" has
// the name of the default branch.
func (s scratchRepository) listRemoteRefs(ctx context.Context, names ...string) (idsByRef map[string]string, _ error) {
	out, err := s.runGit(ctx, nil, append([]string{"ls-remote", "--quiet", "--symref", "origin"}, names...)...)
	ids := map[string]string{}
	for line := range strings.Lines(string(out)) {
		id, ref, _ := strings.Cut(strings.TrimSpace(line), "\t")
		if target, isSymbolic := strings.CutPrefix(id, "ref: "); isSymbolic {
			id, ref = target, "ref: "+ref
		}
		ids[ref] = id
	}
	return ids, err
}

// findSimilarRevision finds a branch whose name has other capitals, since phones change them, or a commit whose id begins with
// the name. The commit must be the newest of a branch or pull request, or belong to the configured branch.
func (s scratchRepository) findSimilarRevision(ctx context.Context, name string) (revision, error) {
	tips, err := s.listRemoteRefs(ctx)
	if err != nil {
		return revision{}, err
	}
	for ref, id := range tips {
		if strings.EqualFold(ref, "refs/heads/"+name) {
			return revision{ref, id, strings.TrimPrefix(ref, "refs/heads/")}, nil
		}
	}
	idPrefix := strings.ToLower(name)
	if !commitID.MatchString(idPrefix) {
		message := s.String() + " has no branch or pull request " + ops.PrintableName(name) + "."
		hint := "Was it deleted or renamed? For a fork, name its pull request, for example #12."
		return revision{}, &ops.Error{Message: message, Hint: hint}
	}
	matches := func(id string) bool { return strings.HasPrefix(id, idPrefix) }
	ids := slices.Collect(maps.Values(tips))
	if i := slices.IndexFunc(ids, matches); i >= 0 {
		return revision{id: ids[i]}, nil
	}
	branch := revision{ref: cmp.Or(s.Branch, "HEAD"), id: cmp.Or(tips["refs/heads/"+s.Branch], tips["HEAD"])}
	id, err := s.findAncestor(ctx, branch, matches)
	if id != "" || err != nil {
		return revision{id: id}, err
	}
	message := s.String() + " has no commit " + ops.PrintableName(idPrefix) + "."
	return revision{}, &ops.Error{Message: message, Hint: "A force push may have removed it. Name a branch or a pull request."}
}

// searchDepths are the numbers of generations in which findAncestor searches, one after the other. The first is small, because a
// server without filters, such as Bitbucket Cloud, sends all files of these commits.
var searchDepths = []int{50, 2000}

// findAncestor returns the newest matching commit among a commit and its ancestors, or an empty string.
func (s scratchRepository) findAncestor(ctx context.Context, start revision, matches func(id string) bool) (string, error) {
	for _, depth := range searchDepths {
		if err := s.initAndFetchRevision(ctx, depth, "--filter=tree:0", start); err != nil {
			return "", err
		}
		out, err := s.runGit(ctx, nil, "rev-list", "FETCH_HEAD")
		if err != nil {
			return "", err
		}
		ids := strings.Fields(string(out))
		if i := slices.IndexFunc(ids, matches); i >= 0 {
			return ids[i], nil
		}
		if len(ids) < depth {
			return "", nil // this is the whole history
		}
	}
	return "", nil
}

// HasRecentAncestor returns false for ancestors that are older than searchDepths, as for commits that a force push removed.
func (r *Repository) HasRecentAncestor(ctx context.Context, commit, ancestor string) (bool, error) {
	scratch, err := r.newScratchRepository()
	if err != nil {
		return false, err
	}
	defer scratch.remove()
	found, err := scratch.findAncestor(ctx, revision{id: commit}, func(id string) bool { return id == ancestor })
	return found != "", err
}

// FindCommonAncestor takes complete ids. It returns "" if the commits have no ancestor in common within searchDepths.
func (r *Repository) FindCommonAncestor(commit, other string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
	defer cancel()
	scratch, err := r.newScratchRepository()
	if err != nil {
		return "", err
	}
	defer scratch.remove()

	for _, depth := range searchDepths {
		if err := scratch.initAndFetchRevision(ctx, depth, "--filter=tree:0", revision{id: commit}, other); err != nil {
			return "", err
		}
		id, err := scratch.runGit(ctx, nil, "merge-base", commit, other) // it fails if there is none
		if err == nil || ctx.Err() != nil {
			return strings.TrimSpace(string(id)), err
		}
	}
	return "", nil
}
