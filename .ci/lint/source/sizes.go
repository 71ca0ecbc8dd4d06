package main

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	maxColumns      = 160 // outside tests; the aim is 120
	maxFileLines    = 400
	maxPackageLines = 6500 // without tests
	tabColumns      = 4
)

func checkSizes(files []sourceFile) (problems []string) {
	packageLines := map[string]int{}
	for _, file := range files {
		lineCount := strings.Count(file.text, "\n")
		if lineCount > maxFileLines {
			problems = append(problems, fmt.Sprintf("%s has %d lines, more than %d", file.path, lineCount, maxFileLines))
		}
		if !file.isTest() {
			packageLines[path.Dir(file.path)] += lineCount
			problems = append(problems, findLongLines(file)...)
		}
	}

	for _, dir := range slices.Sorted(maps.Keys(packageLines)) {
		if count := packageLines[dir]; count > maxPackageLines {
			problems = append(problems, fmt.Sprintf("%s has %d lines without tests, more than %d", dir, count, maxPackageLines))
		}
	}
	return problems
}

func findLongLines(file sourceFile) (problems []string) {
	for i, line := range strings.Split(file.text, "\n") {
		columns := utf8.RuneCountInString(line) + strings.Count(line, "\t")*(tabColumns-1)
		if columns > maxColumns {
			problems = append(problems, fmt.Sprintf("%s:%d has %d columns, more than %d", file.path, i+1, columns, maxColumns))
		}
	}
	return problems
}
