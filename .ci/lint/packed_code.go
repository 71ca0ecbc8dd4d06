package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

const (
	packedFieldsProblem     = "has several fields of a multi-line literal: give each field its own line"
	packedAssignmentProblem = "assigns several values at once: write one assignment for each, unless it is a swap"
	mixedConditionProblem   = "has && inside || without brackets: add them, or name the condition"
)

// packedCode is one place with several ideas in a line. It counts as new if one of its positions is on a new line.
type packedCode struct {
	problem   string
	positions []token.Pos
}

// findPackedCode reports new lines with several fields, several assignments, or && inside || without brackets.
func findPackedCode(file sourceFile, newLines lineSet, structs structIndex) (problems []string) {
	if ast.IsGenerated(file.syntax) {
		return nil
	}

	isNew := func(position token.Pos) bool { return newLines[file.lines.Line(position)] }
	for _, code := range listPackedCode(file, structs) {
		i := slices.IndexFunc(code.positions, isNew)
		if i < 0 {
			continue
		}

		problem := fmt.Sprintf("%s:%d %s", file.path, file.lines.Line(code.positions[i]), code.problem)
		if !slices.Contains(problems, problem) {
			problems = append(problems, problem)
		}
	}
	return problems
}

func listPackedCode(file sourceFile, structs structIndex) (found []packedCode) {
	structLiterals := structs.findLiterals(file)
	for node := range ast.Preorder(file.syntax) {
		switch node := node.(type) {
		case *ast.CompositeLit:
			if hasKeys(node) || structLiterals[node] {
				found = append(found, listPackedFields(file, node)...)
			}
		case *ast.AssignStmt:
			if len(node.Rhs) > 1 && !isSwap(node) {
				found = append(found, newPackedAssignment(node, node.Rhs))
			}
		case *ast.ValueSpec:
			if len(node.Values) > 1 {
				found = append(found, newPackedAssignment(node, node.Values))
			}
		case *ast.BinaryExpr:
			found = append(found, listMixedConditions(node)...)
		}
	}
	return found
}

func hasKeys(literal *ast.CompositeLit) bool {
	return slices.ContainsFunc(literal.Elts, func(element ast.Expr) bool {
		_, hasKey := element.(*ast.KeyValueExpr)
		return hasKey
	})
}

// listPackedFields returns the fields that begin on the line where the previous one ends.
func listPackedFields(file sourceFile, literal *ast.CompositeLit) (found []packedCode) {
	if file.lines.Line(literal.Lbrace) == file.lines.Line(literal.Rbrace) {
		return nil
	}

	for i := 1; i < len(literal.Elts); i++ {
		start := literal.Elts[i].Pos()
		if file.lines.Line(start) == file.lines.Line(literal.Elts[i-1].End()) {
			found = append(found, packedCode{packedFieldsProblem, []token.Pos{start}})
		}
	}
	return found
}

// isSwap reports whether an assignment only exchanges the values of its variables.
func isSwap(assignment *ast.AssignStmt) bool {
	return slices.Equal(formatSorted(assignment.Lhs), formatSorted(assignment.Rhs))
}

func formatSorted(expressions []ast.Expr) (texts []string) {
	for _, expression := range expressions {
		texts = append(texts, types.ExprString(expression))
	}
	slices.Sort(texts)
	return texts
}

func newPackedAssignment(assignment ast.Node, values []ast.Expr) packedCode {
	positions := []token.Pos{assignment.Pos()}
	for _, value := range values {
		positions = append(positions, value.Pos())
	}
	return packedCode{packedAssignmentProblem, positions}
}

// listMixedConditions returns the operands of || that have && without brackets.
func listMixedConditions(condition *ast.BinaryExpr) (found []packedCode) {
	if condition.Op != token.LOR {
		return nil
	}

	for _, operand := range []ast.Expr{condition.X, condition.Y} {
		if positions := listAndPositions(operand); len(positions) > 0 {
			found = append(found, packedCode{mixedConditionProblem, append(positions, condition.OpPos)})
		}
	}
	return found
}

// listAndPositions returns where each && of "a && b && c" is, and where its right operand begins.
func listAndPositions(expression ast.Expr) []token.Pos {
	and, isBinary := expression.(*ast.BinaryExpr)
	if !isBinary || and.Op != token.LAND {
		return nil
	}
	return append(listAndPositions(and.X), and.OpPos, and.Y.Pos())
}
