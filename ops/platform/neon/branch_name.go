package neon

import (
	"context"

	"github.com/dbbot/dbbot/ops"
)

// FindBranchName returns the name of the branch with this id. Without an id, it is the branch whose compute has the configured host.
func (b *Branch) FindBranchName(ctx context.Context, id string) (string, error) {
	branches, err := b.listBranches(ctx)
	if err != nil {
		return "", b.explainNotFound(err)
	}

	if id == "" {
		computes, err := b.listComputes(ctx)
		if err != nil {
			return "", err
		}
		own, _ := ops.Find(computes, func(c compute) bool { return string(c.Host) == b.host })
		id = string(own.BranchID)
	}

	found, exists := ops.Find(branches, func(br branch) bool { return string(br.ID) == id })
	if !exists {
		return "", &ops.Error{Message: "No branch of this project has the database.", Hint: "Check the project's id."}
	}
	return string(found.Name), nil
}
