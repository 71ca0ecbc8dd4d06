package lint

import "testing"

func TestFindingHasKindOfItsRuleUnlessItsFactsDiffer(t *testing.T) {
	for name, tt := range map[string]struct {
		finding Finding
		want    HarmKind
	}{
		"changed default":     {Finding{Rule: DefaultRule, Level: Warning}, BreaksOlderCode},
		"rule of a rehearsal": {Finding{Rule: BrokenCodeRule, Level: Warning}, BreaksQueries},
		"column with values":  {Finding{Rule: "drop-column", Level: Severe, LosesData: true}, LosesData},
		"empty column":        {Finding{Rule: "drop-column", Level: Warning}, BreaksOlderCode},
		"empty table":         {Finding{Rule: "truncate", Level: Warning}, OtherHarm},
		"backfill":            {Finding{Rule: "change-without-where", Level: Warning, IsAboutLock: true}, Blocks},
		"refusal":             {Finding{Rule: "does-not-fit", Level: Severe}, Fails},
		"ignored refusal":     {Finding{Rule: "does-not-fit", Level: Warning}, OtherHarm},
		"new grant":           {Finding{Rule: "grants", Level: Warning}, ChangesAccess},
		"allowed grant":       {Finding{Rule: "grants", Level: Warning, AllowReason: "intended"}, OtherHarm},
		"useless comment":     {Finding{Rule: "allow", Level: Warning}, OtherHarm},
	} {
		t.Run(name, func(t *testing.T) {
			if got := tt.finding.HarmKind(); got != tt.want {
				t.Errorf("kind = %d, want %d", got, tt.want)
			}
		})
	}
}
