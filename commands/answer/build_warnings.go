package answer

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
)

// BuildWarning says that the code of a requested migration cannot go live.
type BuildWarning struct {
	App      string
	Sentence string
}

// BuildWarnings has at most one warning for each application.
type BuildWarnings []BuildWarning

// Apps returns the names of the applications.
func (b BuildWarnings) Apps() []string {
	return ops.Map(b, func(w BuildWarning) string { return w.App })
}

// AreAllAbout reports whether no warning is about another application than these.
func (b BuildWarnings) AreAllAbout(apps []string) bool {
	return !slices.ContainsFunc(b, func(w BuildWarning) bool { return !slices.Contains(apps, w.App) })
}

// FormatText returns the warnings and the advice, or "" if there are none.
func (b BuildWarnings) FormatText() string {
	if len(b) == 0 {
		return ""
	}

	const advice = "Run this migration only if the live code works with it, or if the build needs it."
	sentences := ops.Map(b, func(w BuildWarning) string { return w.Sentence })
	return JoinNonEmpty(" ", append(sentences, advice)...)
}
