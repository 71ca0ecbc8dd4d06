package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// packedCodeStart has four lines, so the code of a test begins in line 5.
const packedCodeStart = "package a\ntype pair struct{ a, b int }\ntype list []int\nfunc run() {\n"

func findPackedCodeInBody(t *testing.T, body string, newLines lineSet) []string {
	t.Helper()
	files := parseSources(t, map[string]string{"a.go": packedCodeStart + body + "\n}"})
	return findPackedCode(files[0], newLines, newStructIndex(files))
}

func TestPackedCodeIsReportedOnceWithItsLine(t *testing.T) {
	allLines := lineSet{5: true, 6: true, 7: true, 8: true}
	for _, test := range []struct {
		name, body, problem string
		line                int
	}{
		{"named fields", "_ = pair{\na: 1, b: 2,\n}", packedFieldsProblem, 6},
		{"fields after the brace", "_ = other{a: 1, b: 2, c: 3,\nd: 4}", packedFieldsProblem, 5},
		{"field after a long one", "_ = other{\na: func() {\n}, b: 2,\n}", packedFieldsProblem, 7},
		{"fields without names", "_ = pair{\n1, 2,\n}", packedFieldsProblem, 6},
		{"row of a table", "_ = []struct{ a, b int }{{\n1, 2,\n}}", packedFieldsProblem, 6},
		{"pointer in a map", "_ = map[int]*pair{1: {\n1, 2,\n}}", packedFieldsProblem, 6},
		{"entries of a map", "_ = map[int]int{\n1: 1, 2: 2,\n}", packedFieldsProblem, 6},
		{"assignment", "a, b = x, y", packedAssignmentProblem, 5},
		{"short declaration", "if a, b := x, y; a < b {}", packedAssignmentProblem, 5},
		{"declaration", "var a, b = x, y", packedAssignmentProblem, 5},
		{"half a swap", "a, b = b, a+b", packedAssignmentProblem, 5},
		{"and before or", "_ = a && b || c", mixedConditionProblem, 5},
		{"and after or", "_ = a || b && c || d && e", mixedConditionProblem, 5},
		{"inside brackets", "_ = a && (b || c && d)", mixedConditionProblem, 5},
	} {
		t.Run(test.name, func(t *testing.T) {
			want := []string{fmt.Sprintf("a.go:%d %s", test.line, test.problem)}
			if got := findPackedCodeInBody(t, test.body, allLines); !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
			if got := findPackedCodeInBody(t, test.body, lineSet{4: true}); len(got) > 0 {
				t.Errorf("in old lines: got %q, want no problem", got)
			}
		})
	}
}

func TestPlainCodeIsAccepted(t *testing.T) {
	allLines := lineSet{5: true, 6: true, 7: true, 8: true}
	for name, body := range map[string]string{
		"literal on one line":   "_ = pair{a: 1, b: 2}",
		"one field on a line":   "_ = pair{\na: 1,\nb: 2,\n}",
		"rows on one line each": "_ = []pair{\n{a: 1, b: 2}, {3, 4},\n}",
		"list":                  "_ = []int{\n1, 2,\n}",
		"named list":            "_ = list{\n1, 2,\n}",
		"results of a call":     "a, b := split()",
		"swap":                  "s[i], s[j] = s[j], s[i]",
		"rotation":              "a, b, c = b, c, a",
		"brackets":              "_ = (a && b) || !(c && d) || has(e && f)",
		"or inside and":         "_ = a && (b || c)",
	} {
		t.Run(name, func(t *testing.T) {
			if got := findPackedCodeInBody(t, body, allLines); len(got) > 0 {
				t.Errorf("got %q, want no problem", got)
			}
		})
	}
}

func TestNewFieldDoesNotMakeItsOldLiteralNew(t *testing.T) {
	got := findPackedCodeInBody(t, "_ = other{\na: 1, b: 2,\nc: 3,\n}", lineSet{7: true})
	if len(got) > 0 {
		t.Errorf("got %q, want no problem", got)
	}
}

func TestNewOperandOfAnOldConditionNeedsBrackets(t *testing.T) {
	got := findPackedCodeInBody(t, "_ = a ||\nb && c", lineSet{6: true})
	if want := "a.go:6 " + mixedConditionProblem; strings.Join(got, "\n") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
