package lint

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/pg/script"
)

var update = flag.Bool("update", false, "write the golden files anew")

// ruleExample has statements for which a rule has a finding, and similar ones for which it has none. "---" separates the files
// of a migration.
type ruleExample struct {
	rule     string
	reported []string
	accepted []string
}

var examples = slices.Concat(
	waitExamples, textExamples, lossExamples, rowExamples, indexExamples, constraintExamples, columnExamples,
	tableExamples, transactionExamples, toolExamples, liveCodeExamples, offendingRowExamples, schemaConflictExamples,
	deferredExamples, rightsExamples, accessExamples, policyExamples, functionExamples, triggerExamples,
	nameExamples,
)

func TestEveryLintRuleReportsBadExamplesAndAcceptsGoodOnes(t *testing.T) {
	for _, e := range examples {
		if e.rule == "seen-in-rehearsal" {
			continue // it needs a rehearsal: see trace_test.go
		}
		t.Run(e.rule, func(t *testing.T) {
			for _, sql := range e.reported {
				if len(findingsOfRule(e.rule, checkFiles(sampleFacts(), strings.Split(sql, "---")...))) == 0 {
					t.Errorf("got no finding for %s, want one; other findings:\n%s", sql, formatFindings(checkFiles(sampleFacts(), sql)))
				}
			}
			for _, sql := range e.accepted {
				if found := findingsOfRule(e.rule, checkFiles(sampleFacts(), strings.Split(sql, "---")...)); len(found) > 0 {
					t.Errorf("want no finding for %s, got\n%s", sql, formatFindings(found))
				}
			}
		})
	}
}

func TestEveryLintRuleHasExamples(t *testing.T) {
	for _, name := range append(ruleNames(), access.RuleNames()...) {
		i := slices.IndexFunc(examples, func(e ruleExample) bool { return e.rule == name })
		if name == "seen-in-rehearsal" {
			continue
		}
		if i < 0 || len(examples[i].reported) == 0 || len(examples[i].accepted) == 0 {
			t.Errorf("%s: got no examples, want some with and without findings", name)
		}
	}
	if names := ruleNames(); len(slices.Compact(slices.Sorted(slices.Values(names)))) != len(names) {
		t.Errorf("rule names = %v, want no duplicates", names)
	}
}

// ruleNames has one name for the adjacent parts of a rule.
func ruleNames() []string {
	var all []string
	for _, r := range rules {
		all = append(all, r.name)
	}
	return slices.Compact(all)
}

// TestLintRuleMessagesMatchGoldenFile logs the findings of every rule for its first example, for people to read.
func TestLintRuleMessagesMatchGoldenFile(t *testing.T) {
	var b strings.Builder
	for _, e := range examples {
		fmt.Fprintf(&b, "== %s\n%s\n", e.rule, strings.TrimSpace(e.reported[0]))
		b.WriteString(formatFindings(findingsOfRule(e.rule, checkFiles(sampleFacts(), strings.Split(e.reported[0], "---")...))) + "\n")
	}
	assertGolden(t, "rules.golden", b.String())
}

func assertGolden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	have, expected := strings.Split(got, "\n"), strings.Split(string(want), "\n")
	for i := range max(len(have), len(expected)) {
		if i >= len(have) || i >= len(expected) || have[i] != expected[i] {
			t.Fatalf("%s differs from line %d on, want it equal: run with -update and read the difference", path, i+1)
		}
	}
}

// TestSaferSQLSuggestedByLintParses checks that PostgreSQL's parser accepts the advice, unless it is a comment.
func TestSaferSQLSuggestedByLintParses(t *testing.T) {
	for _, e := range examples {
		for _, sql := range e.reported {
			for _, f := range findingsOfRule(e.rule, checkFiles(sampleFacts(), strings.Split(sql, "---")...)) {
				if strings.Contains(f.SaferSQL, "…") {
					continue
				}
				if s := script.Parse([]byte(f.SaferSQL)); s.ParseError != "" || s.RefusalReason != "" {
					t.Errorf("%s: got %s%s, want valid SQL:\n%s", e.rule, s.ParseError, s.RefusalReason, f.SaferSQL)
				}
			}
		}
	}
}

// The rules check statements in a DO block, as Drizzle and many people write them, like other statements. If the block ran
// before, there are no findings.
func TestLintRulesApplyToStatementsInsideDoBlocks(t *testing.T) {
	for _, e := range slices.Concat(lossExamples, constraintExamples, columnExamples, tableExamples, offendingRowExamples) {
		for _, sql := range e.reported {
			if strings.Contains(sql, ";") || strings.Contains(sql, "---") || strings.Contains(sql, "CONCURRENTLY") || len(findingsOfRule("does-not-fit", checkFiles(sampleFacts(), sql))) > 0 {
				continue
			}
			for _, block := range []string{
				"DO $$ BEGIN\n%s;\nEXCEPTION WHEN duplicate_object THEN null; END $$",
				"DO $$ BEGIN IF NOT EXISTS (SELECT FROM pg_constraint WHERE conname = 'c') THEN %s; END IF; END $$",
			} {
				if all := checkFiles(sampleFacts(), fmt.Sprintf(block, sql)); len(findingsOfRule(e.rule, all)) == 0 || len(findingsOfRule("unseen-code", all)) > 0 {
					t.Errorf("want %s and no unseen-code for %s, got %s", e.rule, fmt.Sprintf(block, sql), formatFindings(all))
				}
			}
		}
	}
	for _, again := range []string{
		"DO $$ BEGIN ALTER TABLE big ADD CONSTRAINT big_customer_fkey FOREIGN KEY (customer) REFERENCES customers; EXCEPTION WHEN duplicate_object THEN null; END $$",
		"DO $$ BEGIN CREATE TYPE mood AS ENUM ('a'); EXCEPTION WHEN duplicate_object THEN null; END $$",
		"DO $$ BEGIN IF EXISTS (SELECT FROM information_schema.columns WHERE column_name = 'gone') THEN ALTER TABLE big RENAME gone TO kept; END IF; END $$",
	} {
		if all := checkFiles(sampleFacts(), again); len(all) > 0 {
			t.Errorf("%s: got %s, want no findings", again, formatFindings(all))
		}
	}
}
