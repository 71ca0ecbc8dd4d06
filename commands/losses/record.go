package losses

import (
	"slices"

	"github.com/dbbot/dbbot/ops/loss"
	"github.com/dbbot/dbbot/ops/postgres/checks"
	"github.com/dbbot/dbbot/ops/problem"
	"github.com/dbbot/dbbot/ops/task"
)

// Records has a record for each database, by its name in the configuration.
var Records = task.Kind[Record]{Name: "losses", Version: 1}

// Record is what the next check compares with.
type Record struct {
	// Source changes when the configuration names another database or migration tool.
	Source   string             `json:"source"`
	Contents loss.Contents      `json:"contents"`
	Roles    []checks.KnownRole `json:"roles,omitempty"`
}

// Accept makes the next check take what this problem has lost as intended.
func (r *Record) Accept(intended problem.Problem) {
	switch intended.Kind {
	case problem.DataWiped:
		r.Contents = r.Contents.Accept(intended.LossFoundAt)
	case problem.PrivilegeLost:
		r.Roles = slices.Clone(r.Roles)
		for i, role := range r.Roles {
			r.Roles[i].IsAccepted = role.HasLoss()
		}
	}
}
