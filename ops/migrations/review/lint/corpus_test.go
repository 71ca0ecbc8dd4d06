package lint

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// TestDifferencesFromSquawkOnCorpusAreExplained compares the rules with those of squawk on the two histories of testdata/corpus. The README there
// names their sources. Both tools work without a database here, so dbbot assumes that a table that the file does not create has
// rows.
func TestDifferencesFromSquawkOnCorpusAreExplained(t *testing.T) {
	program, err := exec.LookPath(os.Getenv("SQUAWK"))
	if err != nil {
		t.Skip("squawk is not installed")
	}
	var names []string
	for _, pattern := range []string{"golang/*.sql", "prisma/*/migration.sql"} {
		found, _ := filepath.Glob("testdata/corpus/" + pattern) // the only error is a bad pattern
		names = append(names, found...)
	}
	if len(names) < 60 {
		t.Fatalf("got %d files, want at least 60", len(names))
	}
	theirs := runSquawk(t, program, names)
	var b strings.Builder
	for _, name := range names {
		sql, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		p := parseStep(string(sql))
		if p.Script.ParseError+p.Script.RefusalReason != "" {
			t.Errorf("%s: got %s%s, want the file to parse", name, p.Script.ParseError, p.Script.RefusalReason)
		}
		for _, line := range listDifferences(t, findingRules(Check([]ParsedStep{p}, schema.Facts{})), theirs[name]) {
			if differenceReasons[line] == "" {
				t.Errorf("%s: got the difference %s, want a reason for it", name, line)
			}
			fmt.Fprintf(&b, "%s: %s (%s)\n", strings.TrimPrefix(name, "testdata/corpus/"), line, differenceReasons[line])
		}
	}
	assertGolden(t, "corpus.golden", b.String())
}
