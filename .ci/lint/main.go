// Command lint checks the rules that golangci-lint does not have: names must say something, comments may name only
// things that exist, and a new line has one idea. Run it in the root of the project, with the commit after which lines
// count as new.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
)

type sourceFile struct {
	path   string
	syntax *ast.File
	lines  *token.File
}

func (s sourceFile) isTest() bool { return strings.HasSuffix(s.path, "_test.go") }

func (s sourceFile) describeProblem(name *ast.Ident, problem string) string {
	return fmt.Sprintf("%s:%d %s %s", s.path, s.lines.Line(name.Pos()), name.Name, problem)
}

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "Usage: lint COMMIT. Lines that were added or changed since that commit count as new.")
		os.Exit(2)
	}

	problems, err := findProblems(".", os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}

	if len(problems) > 0 {
		fmt.Println(strings.Join(problems, "\n"))
		os.Exit(1)
	}
}

func findProblems(root, oldCommit string) ([]string, error) {
	files, err := parseTree(os.DirFS(root))
	if err != nil {
		return nil, err
	}

	problems := findStaleReferences(files)
	for _, file := range files {
		problems = append(problems, findVagueNames(file)...)
		problems = append(problems, findVagueTestNames(file)...)
		problems = append(problems, findMisnamedReceivers(file)...)
	}

	packed, err := findNewPackedCode(root, oldCommit, files)
	if err != nil {
		return nil, err
	}
	return append(problems, packed...), nil
}

// findNewPackedCode checks the changed files, also those of the tools in hidden folders. project has the other files.
func findNewPackedCode(root, oldCommit string, project []sourceFile) (problems []string, _ error) {
	newLines, err := readNewLines(root, oldCommit)
	if err != nil {
		return nil, err
	}

	var changed []sourceFile
	for _, name := range slices.Sorted(maps.Keys(newLines)) {
		if slices.Contains(strings.Split(name, "/"), "testdata") {
			continue
		}

		file, err := parseFile(os.DirFS(root), name)
		if err != nil {
			return nil, err
		}
		changed = append(changed, file)
	}

	structs := newStructIndex(slices.Concat(project, changed))
	for _, file := range changed {
		problems = append(problems, findPackedCode(file, newLines[file.path], structs)...)
	}
	return problems, nil
}

// parseTree reads all Go files outside hidden folders and test data.
func parseTree(tree fs.FS) (files []sourceFile, err error) {
	err = fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		isHidden := name != "." && strings.HasPrefix(name, ".")
		if entry.IsDir() && (isHidden || entry.Name() == "testdata") {
			return fs.SkipDir
		}
		if path.Ext(name) != ".go" {
			return nil
		}

		file, err := parseFile(tree, name)
		if err != nil {
			return err
		}
		files = append(files, file)
		return nil
	})
	return files, err
}

func parseFile(tree fs.FS, name string) (sourceFile, error) {
	text, err := fs.ReadFile(tree, name)
	if err != nil {
		return sourceFile{}, err
	}

	positions := token.NewFileSet()
	syntax, err := parser.ParseFile(positions, name, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return sourceFile{}, err
	}
	return sourceFile{name, syntax, positions.File(syntax.Package)}, nil
}
