package version

import (
	"runtime/debug"
	"testing"
)

func TestVersionHasNumberAndCommitIfKnown(t *testing.T) {
	t.Parallel()
	commit := debug.BuildSetting{Key: "vcs.revision", Value: "0123456789abcdef"}
	modified := debug.BuildSetting{Key: "vcs.modified", Value: "true"}
	module := debug.Module{Version: "v0.0.0-20260101000000-0123456789ab"}

	for want, build := range map[string]debug.BuildInfo{
		"1.2.3":                             {Main: debug.Module{Version: "(devel)"}},
		"1.2.3 (0123456789ab)":              {Main: module, Settings: []debug.BuildSetting{commit}},
		"1.2.3 (0123456789ab with changes)": {Settings: []debug.BuildSetting{commit, modified}},
		"1.2.3 (" + module.Version + ")":    {Main: module},
	} {
		if got := formatVersion("1.2.3", &build); got != want {
			t.Errorf("version = %q, want %q", got, want)
		}
	}
}
