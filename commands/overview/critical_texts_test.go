package overview_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// findingPackages are the packages whose findings can be critical.
var findingPackages = []string{
	"..", "../../ops/status/postgres", "../../ops/status/redis", "../../ops/status/endpoint",
	"../../ops/platform/restorepoint",
	"../../ops/status/postgres/explain", "../../ops/status/postgres/diagnose", "../../ops/status/postgres/backends",
}

// severityFunctions are the functions that make a finding worse, with the index of the argument that describes the problem.
var severityFunctions = map[string]int{"addProblem": 3, "addProblemIfAbove": 5, "addProblemIfOlder": 5, "say": 1, "setFinding": 1, "raiseSeverity": 2}

// criticalText has the constant parts of the text about a critical problem. If the statement that sets the severity has no text, pieces
// are all texts of the function, and any of them is enough.
type criticalText struct {
	pieces     []string
	matchesAny bool
}

func (c criticalText) appearsIn(text string) bool {
	output := func(piece string) bool { return strings.Contains(text, piece) }
	return slices.ContainsFunc(c.pieces, output) && (c.matchesAny || !slices.ContainsFunc(c.pieces, func(piece string) bool { return !output(piece) }))
}

// criticalSentences returns the texts of all critical problems, by their place in the source.
func criticalSentences(t *testing.T) map[string]criticalText {
	t.Helper()
	all := map[string]criticalText{}
	for _, dir := range findingPackages {
		files, err := filepath.Glob(dir + "/*.go")
		if err != nil || len(files) == 0 {
			t.Fatal(dir, err)
		}
		for _, path := range files {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			places := token.NewFileSet()
			file, err := parser.ParseFile(places, path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for _, d := range file.Decls {
				if f, is := d.(*ast.FuncDecl); is && usesFinding(f.Type) {
					for at, output := range findCriticalTexts(f) {
						if len(output.pieces) > 0 { // addProblemIfAbove and addProblemIfOlder only forward the texts of others
							all[fmt.Sprintf("%s, line %d (%s)", path, places.Position(at).Line, f.Name.Name)] = output
						}
					}
				}
			}
		}
	}
	return all
}

// usesFinding returns true if a function has a Finding among its parameters or results.
func usesFinding(f *ast.FuncType) (is bool) {
	ast.Inspect(f, func(n ast.Node) bool {
		s, selects := n.(*ast.SelectorExpr)
		is = is || selects && s.Sel.Name == "Finding"
		return !is
	})
	return is
}

// findCriticalTexts returns each place in a function where something becomes critical, with its text.
func findCriticalTexts(f *ast.FuncDecl) map[token.Pos]criticalText {
	found, everything := map[token.Pos]criticalText{}, []string(nil)
	note := func(at token.Pos, critical bool, output ast.Expr) {
		pieces := literalsIn(output)
		everything = append(everything, pieces...)
		if critical {
			found[at] = criticalText{pieces: pieces}
		}
	}
	ast.Inspect(f.Body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			if name, is := n.Fun.(*ast.Ident); is && severityFunctions[name.Name] > 0 {
				note(n.Pos(), slices.ContainsFunc(n.Args, isCritical) || name.Name == "addProblemIfAbove" || name.Name == "addProblemIfOlder", n.Args[severityFunctions[name.Name]])
			}
		case *ast.CompositeLit:
			fields := map[string]ast.Expr{}
			for _, e := range n.Elts {
				if kv, is := e.(*ast.KeyValueExpr); is {
					if key, is := kv.Key.(*ast.Ident); is {
						fields[key.Name] = kv.Value
					}
				}
			}
			note(n.Pos(), fields["Severity"] != nil && isCritical(fields["Severity"]), findTextField(fields))
		case *ast.AssignStmt:
			fields := map[string]ast.Expr{}
			for i, to := range n.Lhs {
				if s, is := to.(*ast.SelectorExpr); is && len(n.Lhs) == len(n.Rhs) {
					fields[s.Sel.Name] = n.Rhs[i]
				}
			}
			note(n.Pos(), fields["Severity"] != nil && isCritical(fields["Severity"]), findTextField(fields))
		}
		return true
	})
	for at, s := range found {
		if len(s.pieces) == 0 {
			found[at] = criticalText{everything, true}
		}
	}
	return found
}

func findTextField(fields map[string]ast.Expr) ast.Expr {
	for _, name := range []string{"Summary", "Why", "Title"} {
		if e := fields[name]; e != nil && len(literalsIn(e)) > 0 {
			return e
		}
	}
	return nil
}

func isCritical(e ast.Expr) bool {
	s, is := e.(*ast.SelectorExpr)
	return is && s.Sel.Name == "Critical"
}

var formatVerbPattern = regexp.MustCompile(`%[^a-zA-Z%]*[a-zA-Z%]`)

// literalsIn returns the constant parts of a text.
func literalsIn(e ast.Expr) (all []string) {
	switch e := e.(type) {
	case *ast.BinaryExpr:
		return append(literalsIn(e.X), literalsIn(e.Y)...)
	case *ast.CallExpr:
		if s, is := e.Fun.(*ast.SelectorExpr); is && s.Sel.Name == "Sprintf" {
			return literalsIn(e.Args[0])
		}
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value)
		for _, piece := range formatVerbPattern.Split(text, -1) {
			if piece = strings.Trim(piece, " ,;:"); len(piece) > 2 {
				all = append(all, piece)
			}
		}
	}
	return all
}
