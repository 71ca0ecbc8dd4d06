// Package version knows the version of this program.
package version

import (
	"cmp"
	"runtime/debug"
	"strings"
)

// Number is the version of this source. The script .package/version reads this line.
const Number = "0.21.0"

// Release replaces Number in a build that was given its own version. Only main sets it, before anything else runs.
var Release string

// String returns the version, and the commit if the build knows it: 0.8.0 (28f10298c4d1).
func String() string {
	build, isKnown := debug.ReadBuildInfo()
	if !isKnown {
		build = &debug.BuildInfo{}
	}
	return formatVersion(cmp.Or(Release, Number), build)
}

func formatVersion(number string, build *debug.BuildInfo) string {
	// After go install, only the module's version names the commit or its tag.
	source := cmp.Or(describeCommit(build), strings.TrimPrefix(build.Main.Version, "(devel)"))
	if source == "" {
		return number
	}
	return number + " (" + source + ")"
}

// describeCommit returns "" for a build without git.
func describeCommit(build *debug.BuildInfo) string {
	settings := map[string]string{}
	for _, s := range build.Settings {
		settings[s.Key] = s.Value
	}

	const shortCommitLength = 12
	revision := settings["vcs.revision"]
	commit := revision[:min(shortCommitLength, len(revision))]
	if commit != "" && settings["vcs.modified"] == "true" {
		commit += " with changes"
	}
	return commit
}
