package main

import (
	"go/ast"
	"strings"

	"golang.org/x/tools/go/analysis"
)

// minTestNameWords is enough for a subject and what the test expects of it.
const minTestNameWords = 3

// vagueSubjects begin a test's name without naming what it tests.
var vagueSubjects = wordSet("a an the it its they what whatever who whoever whose")

// testNames rejects names of tests that are only a topic, such as TestLocks, or have no subject, such as TestItFails.
var testNames = &analysis.Analyzer{
	Name: "testnames",
	Doc:  "reports tests whose name does not say what they test and what they expect",
	Run:  reportTestNames,
}

func reportTestNames(pass *analysis.Pass) (any, error) {
	for _, file := range pass.Files {
		if !strings.HasSuffix(pass.Fset.Position(file.Package).Filename, "_test.go") {
			continue
		}
		for _, declaration := range file.Decls {
			function, ok := declaration.(*ast.FuncDecl)
			if ok && function.Recv == nil && isVagueTestName(function.Name.Name) {
				pass.Reportf(function.Pos(), "%s must begin with what it tests, and say what it expects", function.Name)
			}
		}
	}
	return nil, nil
}

func isVagueTestName(name string) bool {
	sentence, isTest := strings.CutPrefix(name, "Test")
	if !isTest || name == "TestMain" {
		return false
	}

	words := splitName(sentence)
	return len(words) < minTestNameWords || vagueSubjects[words[0]]
}
