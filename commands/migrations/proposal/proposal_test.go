package proposal

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func TestVerdictIsTheWorstOfHarmsGapsAndWayBack(t *testing.T) {
	unknown := []Note{{Level: ops.Unknown}}
	warning := []Note{{Level: ops.Warning}}
	critical := []Note{{Level: ops.Critical}}

	for name, tt := range map[string]struct {
		proposal Proposal
		want     ops.Severity
	}{
		"nothing":                  {Proposal{}, ops.OK},
		"a harm":                   {Proposal{Harms: NewHarms(warning...)}, ops.Warning},
		"a gap":                    {Proposal{Gaps: unknown}, ops.Unknown},
		"a gap that hides nothing": {Proposal{Gaps: []Note{{}}}, ops.OK},
		"a harm and a gap":         {Proposal{Harms: NewHarms(warning...), Gaps: unknown}, ops.Warning},
		"no copy":                  {Proposal{WayBack: WayBack{Notes: critical}}, ops.Critical},
		"an old backup":            {Proposal{WayBack: WayBack{Details: critical}}, ops.OK},
		"changes":                  {Proposal{Changes: Changes{Notes: warning}}, ops.OK},
		"evidence":                 {Proposal{Evidence: warning}, ops.OK},
	} {
		if got := tt.proposal.Verdict(); got != tt.want {
			t.Errorf("%s: got %s, want %s", name, got, tt.want)
		}
	}
}
