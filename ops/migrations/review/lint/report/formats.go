// Package report says what a branch does to migrations, and formats the linter's findings for people and for CI systems. Read branch.go first.
package report

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"
	"unicode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/text/markdown"
)

// Report is the result of `dbbot lint`, with the worst findings first.
type Report struct {
	Migrations int       `json:"migrations"` // that were checked
	Allowed    int       `json:"allowed"`    // findings that a comment in the migration allows
	Findings   []Finding `json:"findings"`

	Tried    int      `json:"tried"`               // migrations that PostgreSQL has accepted or refused
	NotTried []string `json:"not_tried,omitempty"` // sentences
	Major    int      `json:"-"`                   // of the server that has tried them

	BaseDescription string `json:"-"`
	MigrationFolder string `json:"-"` // the place of findings without a file
}

type Finding struct {
	Rule  string     `json:"rule"`
	Level lint.Level `json:"severity"`
	File  string     `json:"file,omitempty"` // relative to the root of the repository
	Line  int        `json:"line,omitempty"`
	Table string     `json:"table,omitempty"`
	What  string     `json:"what"`
	Why   string     `json:"why"`
	Safe  string     `json:"safe,omitempty"` // SQL to write instead
}

func (f Finding) formatMessage() string {
	text := strings.TrimSpace(f.What + " " + f.Why)
	if f.Safe != "" {
		text += "\nSafer:\n" + f.Safe
	}
	return text
}

// escapeControlCharacters escapes characters that control a terminal or the direction of text, except line ends and tabs.
// Other invisible characters stay, since people copy the SQL.
func escapeControlCharacters(text string) string {
	var b strings.Builder
	for _, r := range strings.ReplaceAll(text, "\r\n", "\n") {
		if r != '\n' && r != '\t' && unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp) {
			fmt.Fprintf(&b, `\u%04x`, r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// Print prints the report. If the report is a JSON document, the summary goes to errorOutput.
func (r Report) Print(output, errorOutput io.Writer, format string) error {
	var document any
	switch format {
	case "github":
		fmt.Fprint(output, r.formatGitHub())
	case "gitlab":
		document = r.formatGitLab()
	case "sarif":
		document = r.formatSARIF()
	case "json":
		document = r
	default:
		fmt.Fprint(output, r.formatText())
	}
	if document == nil {
		_, err := fmt.Fprintln(output, r.formatSummary())
		return err
	}
	fmt.Fprintln(errorOutput, r.formatSummary())
	encoder := json.NewEncoder(output)
	encoder.SetIndent("", "  ")
	return encoder.Encode(document)
}

// formatSummary counts the findings, for readers who see only the first ones.
func (r Report) formatSummary() string {
	counts := map[lint.Level]int{}
	for _, f := range r.Findings {
		counts[f.Level]++
	}
	warnings := ops.FormatCount(counts[lint.Warning], "warning")
	notes := ops.FormatCount(counts[lint.Note], "note")
	migrations := ops.FormatCount(r.Migrations, "migration")
	text := fmt.Sprintf("%d severe, %s, %s in %s%s", counts[lint.Severe], warnings, notes, migrations, r.BaseDescription)
	if r.Allowed > 0 {
		text += fmt.Sprintf("; %d allowed by the files", r.Allowed)
	}
	return r.describeReplay() + text + "."
}

func (r Report) formatText() string {
	var b strings.Builder
	for _, f := range r.Findings {
		location := escapeControlCharacters(f.File)
		if f.Line > 0 {
			location += fmt.Sprintf(":%d", f.Line)
		}
		fmt.Fprintf(&b, "%s\n", strings.TrimSpace(fmt.Sprintf("%s %s (%s)", location, f.Level, f.Rule)))
		fmt.Fprintf(&b, "    %s\n\n", strings.ReplaceAll(escapeControlCharacters(f.formatMessage()), "\n", "\n    "))
	}
	return b.String()
}

// formatGitHub formats the findings as workflow commands, which GitHub shows at the lines of a pull request: at most ten of each
// level.
func (r Report) formatGitHub() string {
	text := strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A")
	property := strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A", ":", "%3A", ",", "%2C")
	var b strings.Builder
	for _, f := range r.Findings {
		command := map[lint.Level]string{lint.Severe: "error", lint.Warning: "warning", lint.Note: "notice"}[f.Level]
		location := ""
		if f.File != "" {
			location = fmt.Sprintf("file=%s,line=%d,", property.Replace(f.File), max(1, f.Line))
		}
		message := text.Replace(escapeControlCharacters(f.formatMessage()))
		fmt.Fprintf(&b, "::%s %stitle=%s::%s\n", command, location, property.Replace(f.Rule), message)
	}
	return b.String()
}

type jsonObject map[string]any

// formatGitLab formats the findings as a code quality report. GitLab shows only the first of several findings with the same
// fingerprint, and compares branches by fingerprints. So they contain no wording, which may change with a release.
func (r Report) formatGitLab() []jsonObject {
	issues := []jsonObject{}
	occurrences := map[string]int{}
	for _, f := range r.Findings {
		identity := fmt.Sprintf("%q %q %d %q", f.Rule, f.File, f.Line, f.Table)
		occurrences[identity]++
		sum := sha256.Sum256(fmt.Appendf(nil, "%s %d", identity, occurrences[identity]))

		issues = append(issues, jsonObject{
			"description": f.formatMessage(), "check_name": f.Rule, "fingerprint": fmt.Sprintf("%x", sum[:16]),
			"severity": map[lint.Level]string{lint.Severe: "critical", lint.Warning: "major", lint.Note: "info"}[f.Level],
			"location": jsonObject{"path": cmp.Or(f.File, r.MigrationFolder), "lines": jsonObject{"begin": max(1, f.Line)}},
		})
	}
	return issues
}

// formatSARIF formats the findings as SARIF 2.1.0.
func (r Report) formatSARIF() jsonObject {
	results, rules := []jsonObject{}, []jsonObject{}
	hasRule := map[string]bool{}
	for _, f := range r.Findings {
		if !hasRule[f.Rule] { // GitHub requires a description of each rule
			hasRule[f.Rule] = true
			description := jsonObject{"text": strings.ReplaceAll(f.Rule, "-", " ")}
			rules = append(rules, jsonObject{"id": f.Rule, "shortDescription": description})
		}
		results = append(results, jsonObject{
			"ruleId": f.Rule, "message": jsonObject{"text": f.formatMessage()},
			"level": map[lint.Level]string{lint.Severe: "error", lint.Warning: "warning", lint.Note: "note"}[f.Level],
			"locations": []jsonObject{{"physicalLocation": jsonObject{
				"artifactLocation": jsonObject{"uri": (&url.URL{Path: cmp.Or(f.File, r.MigrationFolder)}).String()},
				"region":           jsonObject{"startLine": max(1, f.Line)},
			}}},
		})
	}
	return jsonObject{
		"$schema": "https://json.schemastore.org/sarif-2.1.0.json", "version": "2.1.0",
		"runs": []jsonObject{{"tool": jsonObject{"driver": jsonObject{"name": "dbbot", "rules": rules}}, "results": results}},
	}
}

// maxJobSummaryBytes leaves room for other commands of the step. GitHub accepts 1 MiB for each step.
const maxJobSummaryBytes = 500_000

// AppendJobSummary adds the report to the file that GITHUB_STEP_SUMMARY names. Unlike annotations, it has all findings.
func (r Report) AppendJobSummary(path string) error {
	blocks := []string{"### Migrations"}
	for line := range strings.SplitSeq(r.formatSummary(), "\n") {
		blocks = append(blocks, markdown.Escape(line))
	}
	for _, f := range r.Findings {
		location := f.File
		if f.Line > 0 {
			location += fmt.Sprintf(", line %d", f.Line)
		}

		text := markdown.Escape(fmt.Sprintf("%s %s (%s) %s", f.What, f.Why, f.Rule, location))
		blocks = append(blocks, markdown.SeverityMark(f.Level.ToSeverity())+"**"+string(f.Level)+":** "+text)
		if f.Safe != "" {
			blocks = append(blocks, "Safer:\n"+markdown.SQLBlock(f.Safe))
		}
	}

	file, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = file.WriteString(markdown.JoinBlocks(blocks, maxJobSummaryBytes))
	return cmp.Or(err, file.Close())
}
