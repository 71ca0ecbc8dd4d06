// Package version knows the version of this program.
package version

import (
	"cmp"
	"runtime/debug"
	"strings"
)

// Release is the version of a package build, or empty. Only main sets it, before anything else runs.
var Release string

// String returns the release, else the module's version, else the commit from which the program was built.
func String() string {
	if Release != "" {
		return Release
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "(unknown)"
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	revision := settings["vcs.revision"]
	const shortCommitLength = 12
	commit := revision[:min(shortCommitLength, len(revision))]
	if settings["vcs.modified"] == "true" {
		commit += " with changes"
	}
	// go build uses (devel) if the module has no version.
	return cmp.Or(strings.TrimPrefix(info.Main.Version, "(devel)"), commit, "(development)")
}
