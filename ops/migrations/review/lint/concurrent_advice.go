package lint

import "strings"

// adaptConcurrentAdvice is for tools that run a migration in one transaction, always or by default.
func (j *judgedStatement) adaptConcurrentAdvice(f Finding) Finding {
	file := j.file.Step.File()
	isRefresh := j.Node.GetRefreshMatViewStmt() != nil // works in a transaction
	if file == nil || isRefresh || !strings.Contains(f.SaferSQL, "CONCURRENTLY") {
		return f
	}

	advice := j.schema.Tool.Definition().Advice.NoTransaction
	if advice != "" && !j.IsFollowedByCommit {
		f.Why = strings.TrimSpace(f.Why + " CONCURRENTLY " + advice)
	}
	if !file.IsOfPrisma8 {
		return f
	}

	f.SaferSQL = ""
	f.Why = "Prisma 8 runs a migration in one transaction, so it cannot avoid the lock. Run it when traffic is low."
	return f
}
