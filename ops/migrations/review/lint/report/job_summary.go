package report

import (
	"fmt"
	"os"
	"strings"

	"github.com/dbbot/dbbot/ops/text/markdown"
)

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
	defer file.Close()
	_, err = file.WriteString(markdown.JoinBlocks(blocks, maxJobSummaryBytes))
	return err
}
