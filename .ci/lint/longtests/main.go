// Command longtests prints the folder and the name of each test that a plain go test may skip or shorten. So a stage
// can run these without repeating the quick ones. It reads the sources below the current folder, and follows calls by
// their names. The stage test checks that it has missed none.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"log"
	"os"
	"path"
	"slices"
	"strings"
)

// markers are the functions with which a test asks how much it should do.
var markers = []string{"SkipIfShort", "IsShortened", "WantsAllTests"}

// function is a test or one of its helpers.
type function struct {
	folder, name string
	isShared     bool            // tests of other folders can call it
	mentions     map[string]bool // all names in its body
}

func main() {
	functions, err := readFunctions(os.DirFS("."))
	if err != nil {
		log.Fatal(err)
	}
	for _, line := range listLongTests(functions) {
		fmt.Println(line)
	}
}

func readFunctions(files fs.FS) (functions []function, _ error) {
	err := fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != "." && strings.HasPrefix(entry.Name(), "."):
			return fs.SkipDir
		case path.Ext(name) != ".go" || !strings.Contains(name, "test") || strings.Contains(name, "testdata/"):
			return nil
		}

		source, err := fs.ReadFile(files, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
		if err != nil {
			return err
		}

		for _, declaration := range file.Decls {
			if declared, isFunction := declaration.(*ast.FuncDecl); isFunction {
				functions = append(functions, describeFunction(name, declared))
			}
		}
		return nil
	})
	return functions, err
}

func describeFunction(file string, declared *ast.FuncDecl) function {
	described := function{
		folder: path.Dir(file), name: declared.Name.Name, mentions: map[string]bool{},
		isShared: declared.Name.IsExported() && !strings.HasSuffix(file, "_test.go"),
	}
	ast.Inspect(declared.Body, func(node ast.Node) bool {
		switch part := node.(type) {
		case *ast.Ident:
			described.mentions[part.Name] = true
		case *ast.SelectorExpr:
			described.mentions[fmt.Sprint(part.X, ".", part.Sel)] = true
		}
		return true
	})
	return described
}

// isMarked is also true for a function that skips its test unless a variable names a program.
func (f function) isMarked() bool {
	hasMarker := slices.ContainsFunc(markers, func(name string) bool { return f.mentions[name] })
	return hasMarker || f.mentions["os.Getenv"] && f.mentions["Skip"]
}

func (f function) calls(other function) bool {
	if f.folder == other.folder {
		return f.mentions[other.name]
	}
	return other.isShared && f.mentions[path.Base(other.folder)+"."+other.name]
}

func (f function) isTest() bool {
	hasPrefix := strings.HasPrefix(f.name, "Test") || strings.HasPrefix(f.name, "Fuzz")
	return hasPrefix && !f.isShared && f.name != "TestMain"
}

func listLongTests(functions []function) (lines []string) {
	var helpers []function
	for count := 0; count != len(functions); {
		count = len(functions)
		functions = slices.DeleteFunc(functions, func(f function) bool {
			isLong := f.isMarked() || slices.ContainsFunc(helpers, f.calls)
			if isLong && f.isTest() {
				lines = append(lines, f.folder+" "+f.name)
			} else if isLong {
				helpers = append(helpers, f)
			}
			return isLong
		})
	}

	slices.Sort(lines)
	return lines
}
