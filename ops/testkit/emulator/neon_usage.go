package emulator

import "time"

// NeonUsage is what a project has used, and what it may use. A limit of zero means none.
type NeonUsage struct {
	ComputeSeconds, TransferBytes int64
	PeriodStart, PeriodEnd        time.Time
	BranchSize, BranchSizeLimit   int64 // of the branch main
	ComputeQuota                  int64 // set by the customer, in seconds
}

// SetUsage changes the figures of the project.
func (n *Neon) SetUsage(usage NeonUsage) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.initialize()
	n.usage, n.branches[0].Size = usage, usage.BranchSize
}

// addToProject adds the fields of Project and ProjectQuota (npm @neon/sdk 6.1.2).
func (nu NeonUsage) addToProject(project map[string]any) map[string]any {
	project["compute_time_seconds"], project["data_transfer_bytes"] = nu.ComputeSeconds, nu.TransferBytes
	project["consumption_period_start"], project["consumption_period_end"] = nu.PeriodStart.UTC(), nu.PeriodEnd.UTC()
	project["branch_logical_size_limit_bytes"] = nu.BranchSizeLimit
	project["settings"] = map[string]any{"quota": map[string]any{"compute_time_seconds": nu.ComputeQuota}}
	return project
}

// RecordQuery notes a query on the branch main.
func (n *Neon) RecordQuery(at time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.initialize()
	n.branches[0].lastUsedAt = at
}

// computeState is current_state of Endpoint (npm @neon/sdk 6.1.2). A compute is suspended five minutes after its last
// query (https://neon.com/docs/introduction/compute-lifecycle).
func (n *neonBranch) computeState() string {
	if time.Since(n.lastUsedAt) < 5*time.Minute {
		return "active"
	}
	return "idle"
}
