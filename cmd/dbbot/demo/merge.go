package demo

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"
)

const mergeTimeout = time.Minute

// mergeBranch merges a branch into main unless main contains it, and says which of the two happened. People may use
// git in the repository too, so it reads the state from git, and leaves their unfinished work as it is.
func (d *demoShop) mergeBranch(ctx context.Context, branch string) (outcome string, _ error) {
	d.mergeMutex.Lock()
	defer d.mergeMutex.Unlock()

	// A closed page must not kill git, which would leave its lock files.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), mergeTimeout)
	defer cancel()

	if _, err := d.runGit(ctx, "merge-base", "--is-ancestor", branch, "main"); err == nil {
		return branch + " is already merged.", nil
	}

	current, err := d.runGit(ctx, "branch", "--show-current")
	if err != nil {
		return "", err
	}
	if current != "main" {
		return "", fmt.Errorf("the repository is not on main. First run: git -C %s switch main", d.repositoryDir)
	}

	wasMerging := d.hasUnfinishedMerge(ctx)
	output, err := d.newGitCommand(ctx, "merge", "--quiet", "--no-edit", branch).CombinedOutput()
	if err == nil {
		return "Merged " + branch + ". dbbot posts its card in #orders.", nil
	}

	if !wasMerging && d.hasUnfinishedMerge(ctx) {
		if _, err := d.runGit(ctx, "merge", "--abort"); err != nil {
			return "", err
		}
		const format = "%s conflicts with main. To resolve that, run: git -C %s merge %[1]s"
		return "", fmt.Errorf(format, branch, d.repositoryDir)
	}
	return "", fmt.Errorf("git could not merge %s:\n%s", branch, cmp.Or(strings.TrimSpace(string(output)), err.Error()))
}

func (d *demoShop) hasUnfinishedMerge(ctx context.Context) bool {
	_, err := d.runGit(ctx, "rev-parse", "--quiet", "--verify", "MERGE_HEAD")
	return err == nil
}
