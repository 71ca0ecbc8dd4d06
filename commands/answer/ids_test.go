package answer

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestEveryPartOfAnAnswerHasAConstantID(t *testing.T) {
	for _, problem := range scanIDs(t).problems {
		t.Error(problem)
	}
}

func TestAnswerPartIDsAndTitlesMatchGoldenList(t *testing.T) {
	expectGoldenLines(t, "testdata/ids.golden", scanIDs(t).entries)
}

// expectGoldenLines has no -update flag, because scripts rely on each line.
func expectGoldenLines(t *testing.T, file string, got []string) {
	t.Helper()
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	want := strings.FieldsFunc(string(content), func(r rune) bool { return r == '\n' })
	for _, line := range want {
		if !slices.Contains(got, line) {
			t.Errorf("%s: scripts rely on a line that was removed or renamed: %s", file, line)
		}
	}
	for _, line := range slices.Compact(slices.Sorted(slices.Values(got))) {
		if !slices.Contains(want, line) {
			t.Errorf("%s: add this line: %s", file, line)
		}
	}
}

// idScanner reads the ids and titles in the sources.
type idScanner struct {
	positions   *token.FileSet
	constants   map[string]string // texts by name
	idFunctions map[string]bool   // names of the functions that take an id and a title
	entries     []string          // kind, id and title
	problems    []string
}

func scanIDs(t *testing.T) *idScanner {
	s := &idScanner{
		positions: token.NewFileSet(), constants: map[string]string{}, idFunctions: map[string]bool{},
	}
	commands := s.parseFolders(t, "..")
	checks := s.parseFolders(t, "../../ops/status/postgres", "../../ops/status/redis", "../../ops/status/endpoint",
		"../../ops/status/problem", "../../ops/text/secrets", "../../ops/pg/errorcause", "../../ops/pg/connect")

	inspectFiles(slices.Concat(checks, commands), s.collectDeclaration)
	inspectFiles(slices.Concat(checks, commands), s.checkTopic)
	inspectFiles(commands, s.checkNode)
	return s
}

// parseFolders skips tests, their helper packages and this package.
func (scanner *idScanner) parseFolders(t *testing.T, folders ...string) (files []*ast.File) {
	for _, folder := range folders {
		err := filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(scanner.positions, path, nil, parser.SkipObjectResolution)
			if err == nil && file.Name.Name != "answer" && !strings.HasSuffix(file.Name.Name, "test") {
				files = append(files, file)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return files
}

func inspectFiles(files []*ast.File, visit func(ast.Node) (descend bool)) {
	for _, file := range files {
		ast.Inspect(file, visit)
	}
}

func (scanner *idScanner) collectDeclaration(node ast.Node) bool {
	switch n := node.(type) {
	case *ast.File:
		for _, declaration := range n.Decls {
			if group, ok := declaration.(*ast.GenDecl); ok && group.Tok == token.CONST {
				scanner.collectConstants(group)
			}
		}
	case *ast.FuncDecl:
		scanner.collectIDFunction(n.Name.Name, n.Type)
	case *ast.AssignStmt:
		if function, ok := n.Rhs[0].(*ast.FuncLit); ok {
			scanner.collectIDFunction(lastName(n.Lhs[0]), function.Type)
		}
	}
	return true
}

func (scanner *idScanner) collectConstants(group *ast.GenDecl) {
	for _, spec := range group.Specs {
		constant := spec.(*ast.ValueSpec)
		for i, value := range constant.Values {
			text, ok := stringLiteral(value)
			if !ok {
				continue
			}
			scanner.constants[constant.Names[i].Name] = text
		}
	}
}

func (scanner *idScanner) collectIDFunction(name string, function *ast.FuncType) {
	parameters := function.Params.List
	if len(parameters) == 0 || len(parameters[0].Names) < 2 {
		return
	}
	names := parameters[0].Names
	if names[0].Name == "id" && (names[1].Name == "title" || names[1].Name == "name") {
		scanner.idFunctions[name] = true
	}
}

// checkTopic checks the topic of a finding, which becomes the id and the title of a section.
func (scanner *idScanner) checkTopic(node ast.Node) bool {
	if literal, ok := node.(*ast.CompositeLit); ok {
		for _, topic := range literalsOfType(literal, "ops.Topic") {
			fields := keyedFields(topic)
			scanner.checkID(topic, "section", fields["id"], fields["title"])
		}
	}
	return true
}

func (scanner *idScanner) checkNode(node ast.Node) bool {
	switch n := node.(type) {
	case *ast.CompositeLit:
		scanner.checkLiteral(n)
	case *ast.CallExpr:
		return scanner.checkCall(n)
	case *ast.AssignStmt:
		if len(n.Rhs) == 2 && lastName(n.Lhs[0]) == "ID" && lastName(n.Lhs[1]) == "Title" {
			scanner.checkID(n, "section", n.Rhs[0], n.Rhs[1])
		}
		if _, isLiteral := stringLiteral(n.Rhs[0]); isLiteral && len(n.Lhs) == 1 && lastName(n.Lhs[0]) == "ID" {
			scanner.checkID(n, "section", n.Rhs[0], nil)
		}
	case *ast.ValueSpec:
		if n.Names[0].Name == "indexProblemIDs" {
			for _, element := range n.Values[0].(*ast.CompositeLit).Elts {
				pair := element.(*ast.KeyValueExpr)
				scanner.checkID(pair, "section", pair.Value, pair.Key)
			}
		}
	}
	return true
}

var kindsByType = map[string]string{
	"answer.Section": "section", "answer.Table": "table", "answer.Column": "column",
	"answer.Chart": "chart", "answer.ChartLine": "line", "chartSeries": "line",
}

func (scanner *idScanner) checkLiteral(literal *ast.CompositeLit) {
	for typeName, kind := range kindsByType {
		for _, part := range literalsOfType(literal, typeName) {
			fields := keyedFields(part)
			scanner.checkID(part, kind, fields["id"], fields["title"])
		}
	}

	// A report about a database has no title, and needs no id.
	for _, report := range literalsOfType(literal, "command.Report") {
		fields := keyedFields(report)
		if fields["id"] != nil || fields["title"] != nil && types.ExprString(fields["title"]) != "title" {
			scanner.checkID(report, "section", fields["id"], fields["title"])
		}
	}

	// A row of a table in the code, from which a loop makes sections.
	if literal.Type == nil && len(literal.Elts) > 0 {
		hasID := slices.ContainsFunc(literal.Elts, func(e ast.Expr) bool {
			pair, ok := e.(*ast.KeyValueExpr)
			return ok && lastName(pair.Key) == "id"
		})
		if fields := keyedFields(literal); hasID && fields["title"] != nil {
			scanner.checkID(literal, "section", fields["id"], fields["title"])
		}
	}
}

func (scanner *idScanner) checkCall(call *ast.CallExpr) (descend bool) {
	switch name := lastName(call.Fun); {
	case name == "WithID":
		if part, ok := call.Fun.(*ast.SelectorExpr).X.(*ast.CallExpr); ok && lastName(part.Fun) == "SectionPart" {
			scanner.checkID(call, "section", call.Args[0], part.Args[0])
			return false
		}
	case name == "SectionPart":
		scanner.report(call.Pos(), "the section has no id, want a call of WithID")
	case scanner.idFunctions[name] && len(call.Args) > 2:
		kind := "section"
		if strings.HasSuffix(name, "Series") {
			kind = "line"
		}
		if _, hasTitle := stringLiteral(call.Args[1]); hasTitle {
			scanner.checkID(call, kind, call.Args[0], call.Args[1])
		}
	}
	return true
}

var (
	snakeCase = regexp.MustCompile(`^[a-z][a-z0-9]*(_[a-z0-9]+)*$`)
	// forwardedID matches an id that is declared, and checked, in another place.
	forwardedID = regexp.MustCompile(`^((\w+\.)*(id|ID)|indexProblemIDs\[.+\]|cmp\.Or\(\w+\.ID, "\w+"\))$`)
)

func (scanner *idScanner) checkID(node ast.Node, kind string, id, title ast.Expr) {
	text, isLiteral := stringLiteral(id)
	switch {
	case id == nil:
		scanner.report(node.Pos(), "the "+kind+" has no id, want one")
	case isLiteral && snakeCase.MatchString(text):
		scanner.entries = append(scanner.entries, kind+" "+text+" "+strconv.Quote(scanner.formatTitle(title)))
	case !forwardedID.MatchString(types.ExprString(id)):
		scanner.report(node.Pos(), "id = "+types.ExprString(id)+", want a constant text in snake_case")
	}
}

// formatTitle returns the constant parts of a title, with "…" for the others.
func (scanner *idScanner) formatTitle(title ast.Expr) string {
	if title == nil {
		return ""
	}
	if text, ok := stringLiteral(title); ok {
		return text
	}

	switch e := title.(type) {
	case *ast.BinaryExpr:
		return strings.ReplaceAll(scanner.formatTitle(e.X)+scanner.formatTitle(e.Y), "……", "…")
	case *ast.CallExpr:
		if lastName(e.Fun) == "JoinNonEmpty" {
			return scanner.formatTitle(e.Args[1]) + "…"
		}
	case *ast.Ident, *ast.SelectorExpr:
		if name := lastName(e); strings.HasSuffix(name, "Topic") || strings.HasSuffix(name, "Title") || strings.HasSuffix(name, "Index") {
			if text, ok := scanner.constants[name]; ok {
				return text
			}
		}
	}
	return "…"
}

func (scanner *idScanner) report(at token.Pos, problem string) {
	scanner.problems = append(scanner.problems, scanner.positions.Position(at).String()+": "+problem)
}

// literalsOfType returns the literal if it has this type, or the elements without a type if it is a slice or a map
// of this type. It skips zero values.
func literalsOfType(literal *ast.CompositeLit, typeName string) (found []*ast.CompositeLit) {
	if literal.Type == nil || len(literal.Elts) == 0 {
		return nil
	}

	switch types.ExprString(literal.Type) {
	case typeName:
		found = append(found, literal)
	case "[]" + typeName, "[]*" + typeName:
		for _, element := range literal.Elts {
			if inner, ok := element.(*ast.CompositeLit); ok && inner.Type == nil {
				found = append(found, inner)
			}
		}
	case "map[" + typeName + "]" + typeName, "map[access.Effect]" + typeName, "map[harm.Detector]" + typeName:
		for _, element := range literal.Elts {
			if inner, ok := element.(*ast.KeyValueExpr).Value.(*ast.CompositeLit); ok {
				found = append(found, inner)
			}
		}
	}
	return found
}

// keyedFields returns the fields of a literal by their names in lower case. The field Name counts as the title.
func keyedFields(literal *ast.CompositeLit) map[string]ast.Expr {
	fields := map[string]ast.Expr{}
	for _, element := range literal.Elts {
		if pair, ok := element.(*ast.KeyValueExpr); ok {
			fields[strings.ToLower(lastName(pair.Key))] = pair.Value
		}
	}
	if fields["title"] == nil {
		fields["title"] = fields["name"]
	}
	return fields
}

func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

func stringLiteral(e ast.Expr) (text string, ok bool) {
	literal, ok := e.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return "", false
	}
	text, err := strconv.Unquote(literal.Value)
	return text, err == nil
}
