// Command lint checks the rules that golangci-lint does not have: names must say something, and comments may name only
// things that exist. Run it in the root of the project.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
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
	files, err := parseTree(os.DirFS("."))
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}

	problems := findStaleReferences(files)
	for _, file := range files {
		problems = append(problems, findVagueNames(file)...)
		problems = append(problems, findVagueTestNames(file)...)
		problems = append(problems, findMisnamedReceivers(file)...)
	}

	if len(problems) > 0 {
		fmt.Println(strings.Join(problems, "\n"))
		os.Exit(1)
	}
}

// parseTree reads all Go files outside hidden folders and test data.
func parseTree(tree fs.FS) (files []sourceFile, err error) {
	positions := token.NewFileSet()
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

		text, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		syntax, err := parser.ParseFile(positions, name, text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, sourceFile{name, syntax, positions.File(syntax.Package)})
		return nil
	})
	return files, err
}
