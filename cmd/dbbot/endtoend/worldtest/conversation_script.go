package worldtest

import (
	"bufio"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// MatchesPattern compares a text with a pattern in which "…" stands for anything. It ignores indentation and empty
// lines.
func MatchesPattern(got, want string) bool {
	got = normalizeLines(got)
	pieces := strings.Split(normalizeLines(want), "…")
	for i := range pieces {
		pieces[i] = regexp.QuoteMeta(strings.Trim(pieces[i], " \n"))
	}
	return regexp.MustCompile(`(?s)^\s*` + strings.Join(pieces, `.*`) + `\s*$`).MatchString(got)
}

func normalizeLines(text string) string {
	lines := strings.Split(text, "\n")
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	return strings.Join(slices.DeleteFunc(lines, func(line string) bool { return line == "" }), "\n")
}

type step struct {
	Line int
	Text string
}

func ReadSteps(t *testing.T, file string) (steps []step) {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	lines := bufio.NewScanner(f)
	for n := 1; lines.Scan(); n++ {
		text := lines.Text()
		switch {
		case strings.TrimSpace(text) == "" || strings.HasPrefix(text, "#"):
		case strings.HasPrefix(text, "    ") && len(steps) > 0:
			steps[len(steps)-1].Text += "\n" + strings.TrimSpace(text)
		default:
			steps = append(steps, step{n, text})
		}
	}
	if err := lines.Err(); err != nil {
		t.Fatal(err)
	}
	return steps
}
