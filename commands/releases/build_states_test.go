package releases_test

import (
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

func TestDeployListNamesStateOfBuildThatCannotGoLive(t *testing.T) {
	t.Parallel()
	for state, tt := range map[vercel.BuildState]struct {
		want     string
		severity ops.Severity
	}{
		"ERROR":    {"build failed", ops.Warning},
		"BLOCKED":  {"build is blocked by Vercel", ops.Warning},
		"PAUSED":   {"build has the state “PAUSED”", ops.Warning},
		"CANCELED": {"cancelled or deleted", ops.OK},
	} {
		t.Run(string(state), func(t *testing.T) {
			s, f := NewAppProject(t)
			f.Builds[0].State = state

			short := Ask(t, newTools(s), Ana, "deploy list web").Short

			if text := short.FormatText(); !strings.Contains(text, "“Fix the checkout”: "+tt.want) {
				t.Errorf("answer =\n%s\nwant %q", text, tt.want)
			}
			if short.Severity != tt.severity {
				t.Errorf("severity = %v, want %v", short.Severity, tt.severity)
			}
		})
	}
}
