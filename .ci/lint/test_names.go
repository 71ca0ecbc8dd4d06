package main

import (
	"go/ast"
	"strings"
)

// minTestNameWords is enough for a subject and what the test expects of it.
const minTestNameWords = 3

// vagueSubjects begin a test's name without naming what it tests.
var vagueSubjects = wordSet("a an the it its they what whatever who whoever whose")

// findVagueTestNames reports names that are only a topic, such as TestLocks, or have no subject, such as TestItFails.
func findVagueTestNames(file sourceFile) (problems []string) {
	const problem = "must begin with what it tests, and say what it expects"
	if !file.isTest() {
		return nil
	}

	for _, declaration := range file.syntax.Decls {
		function, ok := declaration.(*ast.FuncDecl)
		if ok && function.Recv == nil && isVagueTestName(function.Name.Name) {
			problems = append(problems, file.describeProblem(function.Name, problem))
		}
	}
	return problems
}

func isVagueTestName(name string) bool {
	sentence, isTest := strings.CutPrefix(name, "Test")
	if !isTest || name == "TestMain" {
		return false
	}

	words := splitName(sentence)
	return len(words) < minTestNameWords || vagueSubjects[words[0]]
}
