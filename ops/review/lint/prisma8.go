package lint

import "strings"

// withoutConcurrentAdvice replaces advice that Prisma 8 cannot follow, since it runs a migration in one transaction.
func (j *judgedStatement) withoutConcurrentAdvice(f Finding) Finding {
	file := j.file.Step.File()
	isRefresh := j.Node.GetRefreshMatViewStmt() != nil // works in a transaction
	if file == nil || !file.IsOfPrisma8 || isRefresh || !strings.Contains(f.Why+f.SaferSQL, "CONCURRENTLY") {
		return f
	}

	f.Why, f.SaferSQL = "Prisma 8 runs a migration in one transaction, so it cannot avoid the lock. Run it when traffic is low.", ""
	return f
}
