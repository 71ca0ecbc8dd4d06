package neon

import (
	"cmp"
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/quota"
	"github.com/dbbot/dbbot/ops/platform/rest"
)

// The API does not report these allowances of the free plan (https://neon.com/faqs/free-plan-limits-and-quotas).
const (
	freeComputeSeconds = 100 * 60 * 60
	freeTransferBytes  = 5_000_000_000
)

// consumption is what a project has used in its billing period, or how much it may use. A limit of zero means none.
type consumption struct {
	ComputeSeconds int64 `json:"compute_time_seconds"`
	ActiveSeconds  int64 `json:"active_time_seconds"`
	TransferBytes  int64 `json:"data_transfer_bytes"`
	WrittenBytes   int64 `json:"written_data_bytes"`
}

type projectUsage struct {
	project
	consumption
	PeriodStart     rest.RFC3339Time `json:"consumption_period_start"`
	PeriodEnd       rest.RFC3339Time `json:"consumption_period_end"`
	BranchSizeLimit int64            `json:"branch_logical_size_limit_bytes"`
	Settings        struct {
		Quota struct {
			consumption
			BranchSize int64 `json:"logical_size_bytes"`
		}
	}
}

// ReadQuotas returns the limits of the plan, or those that the customer has set if they are lower. Neon's figures can be an
// hour old.
func (b *Branch) ReadQuotas(ctx context.Context) ([]quota.Quota, error) {
	var answer struct{ Project projectUsage }
	var live branch
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error { return b.explainNotFound(b.service.Get(groupCtx, b.projectPath, nil, &answer)) })
	group.Go(func() (err error) { _, live, err = b.listBranchesAndFindLive(groupCtx); return err })
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return answer.Project.listQuotas(live), nil
}

func (pu projectUsage) listQuotas(live branch) []quota.Quota {
	own := pu.Settings.Quota
	var plan consumption
	if pu.planName() == freePlan {
		plan = consumption{ComputeSeconds: freeComputeSeconds, TransferBytes: freeTransferBytes}
	}

	perPeriod := func(resource quota.Resource, used, limit int64) quota.Quota {
		return quota.Quota{
			Provider: "Neon", Resource: resource, Used: used, Limit: limit,
			PeriodStart: pu.PeriodStart.Time, PeriodEnd: pu.PeriodEnd.Time,
		}
	}
	all := []quota.Quota{
		{Provider: "Neon", Resource: quota.Storage, Used: live.Size, Limit: chooseLowerLimit(pu.BranchSizeLimit, own.BranchSize)},
		perPeriod(quota.ComputeTime, pu.ComputeSeconds, chooseLowerLimit(plan.ComputeSeconds, own.ComputeSeconds)),
		perPeriod(quota.Transfer, pu.TransferBytes, chooseLowerLimit(plan.TransferBytes, own.TransferBytes)),
		perPeriod(quota.ActiveTime, pu.ActiveSeconds, own.ActiveSeconds),
		perPeriod(quota.WrittenData, pu.WrittenBytes, own.WrittenBytes),
	}
	return ops.Filter(all, func(q quota.Quota) bool { return q.Limit > 0 })
}

// chooseLowerLimit ignores a limit of zero.
func chooseLowerLimit(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }
