// Package wording has the words that all messages about migrations share: versions, commits, and SQL with its
// errors and times.
package wording

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/definition"
	"github.com/dbbot/dbbot/ops/pg/script"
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

const (
	// MaxShownSQLBytes limits the SQL that a plan shows, because the request must stay small enough to be stored. If
	// others must approve the plan, they must be able to read everything, so dbbot refuses larger files.
	MaxShownSQLBytes = 2 << 20
	// MaxSQLRunes limits SQL inside a sentence.
	MaxSQLRunes    = 300
	shortSumLength = 12 // characters of a checksum, to compare by eye
)

// RedactFileSQL is the SQL of a file without passwords. It shows at most bytesLeft bytes and subtracts them.
func RedactFileSQL(file *planner.File, bytesLeft *int) answer.Code {
	sum := file.Sum[:min(len(file.Sum), shortSumLength)]
	code := answer.Code{Title: fmt.Sprintf("%s, sum %s", ops.Printable(file.Path, answer.MaxNameRunes), sum)}
	sql := strings.TrimLeft(file.GetShownSQL(), "\n") // a down section keeps its line numbers
	if len(sql) > *bytesLeft {
		sql = strings.ToValidUTF8(sql[:*bytesLeft], "")
		code.Title += fmt.Sprintf(": the first %s of %s", ops.Bytes(len(sql)), ops.Bytes(len(file.SQL)))
	}
	*bytesLeft -= len(sql)
	code.Text = cmp.Or(strings.TrimRight(script.Redact(sql), " \t\r\n"), "-- nothing")
	return code
}

func MaskDefinition(sql string) string { return definition.NewMask(nil).ApplyToStatement(sql) }

// ShowSQL hides the secrets in a part of a generated file. Others hide them themselves.
func ShowSQL(file *planner.File, sql string) string {
	if file.IsGenerated {
		return MaskDefinition(sql)
	}
	return sql
}

// These limit the beginning of SQL that is too long for a message.
const (
	maxExcerptLines = 10
	maxExcerptRunes = 600
)

// AddReadableSQL adds all of the SQL if a message has room for it, and otherwise its beginning. In that case approvers
// get the rest before they can approve: see requests.PlanIfTruncatedOnCard.
func AddReadableSQL(short *answer.View, sql string) {
	if CodeFitsMessage(answer.Code{Text: sql}) {
		short.AddCode("", sql)
		return
	}

	lines := strings.SplitN(sql, "\n", maxExcerptLines+1)
	excerpt := []rune(strings.Join(lines[:min(len(lines), maxExcerptLines)], "\n"))
	title := "The beginning of " + ops.FormatCount(strings.Count(sql, "\n")+1, "line")
	short.AddCode(title, string(excerpt[:min(len(excerpt), maxExcerptRunes)])+"\n…")
}

// CodeFitsMessage reports whether a message has room for all of the code together.
func CodeFitsMessage(pieces ...answer.Code) bool {
	parts := ops.Map(pieces, func(code answer.Code) answer.Part { return answer.Part{Code: &code} })
	return requests.FitsMessage(answer.View{Parts: parts})
}

func LineNumberSuffix(line int) string {
	if line == 0 {
		return ""
	}
	return fmt.Sprintf(", line %d", line)
}

func FormatServerError(message, code string) string {
	return strings.TrimSpace(strings.TrimSuffix(message, ".") + answer.SQLStateInBrackets(code))
}

// FormatApproximateDuration rounds a time, since the estimate is not exact.
func FormatApproximateDuration(d time.Duration) string {
	switch {
	case d < time.Second:
		return "less than a second"
	case d < 90*time.Second:
		return "about " + ops.FormatCount(int(math.Round(d.Seconds())), "second")
	case d < 90*time.Minute:
		return "about " + ops.FormatCount(int(math.Round(d.Minutes())), "minute")
	}
	return "about " + ops.FormatCount(int(math.Round(d.Hours())), "hour")
}

// DescribeResumption says at which statement a failed migration continues.
func DescribeResumption(file script.Script, applied int) string {
	total := len(file.Statements)
	count := ops.FormatCount(total, "statement")
	switch applied {
	case total:
		return "it failed after all " + count + ": only the migration history is corrected"
	case 0:
		return "it failed in its first statement and starts there again: " + count +
			", one by one, outside a transaction"
	}
	return fmt.Sprintf("it failed and continues at statement %d of %d, line %d. Earlier statements do not run again",
		applied+1, total, file.Statements[applied].Line)
}
