// Package wording has the words that all messages about migrations share: versions and commits (names.go), and SQL
// with its errors and times (sql.go).
package wording

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// NameVersion returns the name of the migration that leads to a version, or the version itself if the folder lacks it.
func NameVersion(set planner.MigrationSet, version string) string {
	hasVersion := func(m planner.Migration) bool { return set.Tool.Definition().RecordedVersion(m) == version }
	if i := slices.IndexFunc(set.Migrations, hasVersion); i >= 0 {
		return answer.ShortName(set.Migrations[i].Name)
	}
	return answer.VersionText(version)
}

// DescribeRecordedVersion is for the details, which have the number of a version if the tool itself shows that.
func DescribeRecordedVersion(set planner.MigrationSet, version string) string {
	if set.Tool.Definition().UsesNames {
		return NameVersion(set, version)
	}
	return answer.VersionText(version)
}

// VersionSpan is NameVersion inside a sentence.
func VersionSpan(set planner.MigrationSet, version string) answer.Span {
	if version == "" {
		return answer.Span{Text: NameVersion(set, version)}
	}
	return answer.LiteralSpan(NameVersion(set, version))
}

// FormatNameRange names one or two migrations, or the first and the last of more.
func FormatNameRange(names []string) string {
	first := answer.ShortName(names[0])
	last := answer.ShortName(names[len(names)-1])
	switch len(names) {
	case 1:
		return first
	case 2:
		return first + " and " + last
	}
	return first + " to " + last
}

// CommitLink returns the short id of a commit, as a link if the repository has a web page. It returns nil for nil.
func CommitLink(c *planner.Commit) answer.Text {
	switch {
	case c == nil:
		return nil
	case c.URL != "":
		return answer.Text{{Kind: answer.Link, Text: c.ShortID(), URL: c.URL}}
	}
	return answer.Text{answer.LiteralSpan(c.ShortID())}
}

// DescribeCommitDoubts says why the files may not be those that people expect. It returns nil if there is no reason.
func DescribeCommitDoubts(c *planner.Commit) (doubts answer.Text) {
	if c == nil {
		return nil
	}

	if c.ForcePushed {
		doubts = answer.PlainText("A force push removed earlier commits from the branch.")
	}
	if c.UnreachableReason != "" {
		outdated := answer.Textf("%s This uses %v.", c.UnreachableReason, DescribeCommitAge(c))
		doubts = answer.JoinTexts(" ", doubts, outdated)
	}
	return doubts
}

// DescribeCommit names the commit of a folder, as a sentence that follows another one. It returns nil if the folder is
// on dbbot's machine.
func DescribeCommit(c *planner.Commit) answer.Text {
	if c == nil {
		return nil
	}

	origin := answer.Textf(" From %v %s by %s.", CommitLink(c), answer.InCurlyQuotes(c.Subject), c.Author)
	return answer.JoinTexts(" ", origin, DescribeCommitDoubts(c))
}

// DescribeCommitAge says since when the branch may have had newer commits.
func DescribeCommitAge(c *planner.Commit) answer.Text {
	return answer.Textf("commit %v, which dbbot read %s ago (%v)",
		CommitLink(c), answer.FormatElapsed(time.Now(), c.ConfirmedAt), answer.MomentSpan(c.ConfirmedAt))
}
