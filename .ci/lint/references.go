package main

import (
	"fmt"
	"go/ast"
	"regexp"
	"strings"
)

var (
	qualifiedName = regexp.MustCompile(`(?:^|[^\w./])([a-z]+)\.([A-Z]\w*)`)                       // ops.ErrUnavailable
	mixedCaseName = regexp.MustCompile(`\b(?:[a-z]{2,}|Err|Test)(?:[A-Z][a-z0-9]+|[A-Z]{2,})+\b`) // renewLease
	identifier    = regexp.MustCompile(`\w+`)
)

// nameIndex has the names that a comment may use.
type nameIndex struct {
	declared map[string]map[string]bool // by package name
	words    map[string]bool            // all identifiers, and all words of string literals
}

// findStaleReferences reports comments that name a declaration which does not exist, usually after a renaming.
func findStaleReferences(files []sourceFile) (problems []string) {
	index := newNameIndex(files)
	for _, file := range files {
		for _, group := range file.syntax.Comments {
			for _, comment := range group.List {
				for _, name := range index.findUnknownNames(comment.Text) {
					line := file.lines.Line(comment.Pos())
					problems = append(problems, fmt.Sprintf("%s:%d names %s, which does not exist", file.path, line, name))
				}
			}
		}
		problems = append(problems, findMisnamedFunctions(file)...)
	}
	return problems
}

func newNameIndex(files []sourceFile) nameIndex {
	index := nameIndex{declared: map[string]map[string]bool{}, words: map[string]bool{"pgSQL": true}} // of PL/pgSQL
	for _, file := range files {
		packageName := file.syntax.Name.Name
		if index.declared[packageName] == nil {
			index.declared[packageName] = map[string]bool{}
		}
		ast.Inspect(file.syntax, func(node ast.Node) bool {
			index.addNode(packageName, node)
			return true
		})
	}
	return index
}

func (n nameIndex) addNode(packageName string, node ast.Node) {
	switch node := node.(type) {
	case *ast.FuncDecl:
		n.declared[packageName][node.Name.Name] = true
	case *ast.TypeSpec:
		n.declared[packageName][node.Name.Name] = true
	case *ast.ValueSpec:
		for _, name := range node.Names {
			n.declared[packageName][name.Name] = true
		}
	case *ast.SelectorExpr: // a variable or a library can have the name of one of our packages
		if qualifier, ok := node.X.(*ast.Ident); ok {
			n.words[qualifier.Name+"."+node.Sel.Name] = true
		}
	case *ast.Ident:
		n.words[node.Name] = true
	case *ast.BasicLit:
		for _, word := range identifier.FindAllString(node.Value, -1) {
			n.words[word] = true
		}
	}
}

// findUnknownNames skips text in back-ticks, which is how a comment names things of other programs.
func (n nameIndex) findUnknownNames(comment string) (unknown []string) {
	for i, text := range strings.Split(comment, "`") {
		if isQuoted := i%2 == 1; isQuoted {
			continue
		}

		for _, match := range qualifiedName.FindAllStringSubmatch(text, -1) {
			declared, isOurPackage := n.declared[match[1]]
			name := match[1] + "." + match[2]
			if isOurPackage && !declared[match[2]] && !n.words[name] {
				unknown = append(unknown, name)
			}
		}
		for _, name := range mixedCaseName.FindAllString(text, -1) {
			if !n.words[name] && !strings.Contains(text, "."+name) {
				unknown = append(unknown, name)
			}
		}
	}
	return unknown
}

// findMisnamedFunctions reports comments that describe a function under another name: "tend renews the lease".
func findMisnamedFunctions(file sourceFile) (problems []string) {
	for _, declaration := range file.syntax.Decls {
		function, ok := declaration.(*ast.FuncDecl)
		if !ok || function.Doc == nil || file.isTest() {
			continue
		}

		subject := identifier.FindString(function.Doc.Text())
		if subject != "" && subject != function.Name.Name {
			line := file.lines.Line(function.Doc.Pos())
			problems = append(problems, fmt.Sprintf("%s:%d begins with %s, not with %s", file.path, line, subject, function.Name))
		}
	}
	return problems
}
