package main

import (
	"go/ast"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/analysis"
)

// fileCycles keeps each file of commands readable without the files that use it.
var fileCycles = &analysis.Analyzer{
	Name: "filecycles",
	Doc:  "reports files of a package in commands that depend on each other",
	Run:  reportFileCycles,
}

func reportFileCycles(pass *analysis.Pass) (any, error) {
	if !slices.Contains(strings.Split(pass.Pkg.Path(), "/"), "commands") {
		return nil, nil
	}
	usedFiles := map[string][]string{}
	firstUses := map[[2]string]*ast.Ident{}
	for name, object := range pass.TypesInfo.Uses {
		from, to := filepath.Base(pass.Fset.Position(name.Pos()).Filename), filepath.Base(pass.Fset.Position(object.Pos()).Filename)
		if object.Pkg() != pass.Pkg || from == to || strings.HasSuffix(from, "_test.go") {
			continue
		}
		first := firstUses[[2]string{from, to}]
		if first == nil {
			usedFiles[from] = append(usedFiles[from], to)
		}
		if first == nil || name.Pos() < first.Pos() {
			firstUses[[2]string{from, to}] = name
		}
	}
	cycle := findCycle(usedFiles)
	for i := 1; i < len(cycle); i++ {
		name := firstUses[[2]string{cycle[i-1], cycle[i]}]
		pass.Reportf(name.Pos(), "%s of %s is part of the cycle %s", name.Name, cycle[i], strings.Join(cycle, " → "))
	}
	return nil, nil
}

// findCycle returns a path that ends where it begins, or nil.
func findCycle(usedFiles map[string][]string) []string {
	isVisited := map[string]bool{}
	var visit func(path, files []string) []string
	visit = func(path, files []string) []string {
		for _, file := range slices.Sorted(slices.Values(files)) {
			if start := slices.Index(path, file); start >= 0 {
				return append(path[start:], file)
			}
			if isVisited[file] {
				continue
			}
			isVisited[file] = true
			if cycle := visit(append(path, file), usedFiles[file]); cycle != nil {
				return cycle
			}
		}
		return nil
	}
	return visit(nil, slices.Collect(maps.Keys(usedFiles)))
}
