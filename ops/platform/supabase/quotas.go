package supabase

import (
	"context"
	"net/http"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/quota"
	"github.com/dbbot/dbbot/ops/platform/rest"
)

// readOnlyDiskPercent is the use of the disk at which Supabase makes the database read-only
// (https://supabase.com/docs/guides/platform/database-size).
const readOnlyDiskPercent = 95

// ReadQuotas returns the use of the project's disk.
func (p *Project) ReadQuotas(ctx context.Context) ([]quota.Quota, error) {
	var answer struct {
		Metrics struct {
			Size float64 `json:"fs_size_bytes"`
			Used float64 `json:"fs_used_bytes"`
		}
	}
	err := p.service.Get(ctx, p.path()+"/config/disk/util", nil, &answer)
	if rest.RefusalStatus(err) == http.StatusForbidden {
		return nil, &ops.Error{
			Message: "Supabase does not allow this token to read the use of the disk.",
			Hint:    "Create a token that can also read “Disk Config”.",
			Cause:   err,
		}
	}

	limit := int64(answer.Metrics.Size * readOnlyDiskPercent / 100)
	if err != nil || limit <= 0 {
		return nil, err
	}
	return []quota.Quota{{Provider: "Supabase", Resource: quota.Disk, Used: int64(answer.Metrics.Used), Limit: limit}}, nil
}
