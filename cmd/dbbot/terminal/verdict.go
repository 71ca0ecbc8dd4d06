package terminal

import (
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// FormatVerdict writes the last lines of a long output: its result, and what to do next.
func FormatVerdict(severity ops.Severity, sentence string, nextSteps ...string) string {
	line := "Verdict: "
	if severity != ops.NoSeverity {
		line += severity.String() + ". "
	}
	line += ops.Printable(strings.TrimSuffix(sentence, "."), MaxLineLength) + "."

	if len(nextSteps) == 0 {
		return line
	}
	return line + "\n" + FormatNextSteps(nextSteps...)
}

// FormatNextSteps writes one line for each step.
func FormatNextSteps(steps ...string) string {
	return "Next: " + strings.Join(steps, "\n      ")
}
