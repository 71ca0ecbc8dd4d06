package approval

import (
	"encoding/json"

	"github.com/dbbot/dbbot/ops"
)

// PlanFacts are what decisions need to know about any plan. They do not depend on its layout. They are stored in the
// JSON of PlanView, because the audit record protects that against changes (OriginalDigest), in all versions of dbbot.
type PlanFacts struct {
	Severity     ops.Severity      `json:"Verdict"`
	ValueQueries []ops.CommandCall // the queries for the values that change
	Scope        ops.ChangeScope   // empty in requests of older versions
}

// ReadPlanFacts returns the zero value if the request has none.
func (r Request) ReadPlanFacts() (facts PlanFacts) {
	if err := json.Unmarshal(r.PlanView, &facts); err != nil {
		return PlanFacts{}
	}
	return facts
}
