package main

import (
	"go/ast"
	"go/types"
	"path"
)

// structIndex has the project's struct types, as "package.Name". It tells a struct without field names from a list.
type structIndex map[string]bool

func newStructIndex(files []sourceFile) structIndex {
	index := structIndex{}
	for _, file := range files {
		for node := range ast.Preorder(file.syntax) {
			declaration, isType := node.(*ast.TypeSpec)
			if !isType {
				continue
			}

			_, isStruct := declaration.Type.(*ast.StructType)
			index[file.qualifyName(declaration.Name)] = isStruct
			index[file.syntax.Name.Name+"."+declaration.Name.Name] = isStruct
		}
	}
	return index
}

// qualifyName returns a name that is unique in the project, although several folders have packages of the same name.
func (s sourceFile) qualifyName(name *ast.Ident) string {
	return path.Join(path.Dir(s.path), s.syntax.Name.Name) + ":" + name.Name
}

// findLiterals returns the literals of structs in a file, also those in lists and maps that omit their type.
func (s structIndex) findLiterals(file sourceFile) map[*ast.CompositeLit]bool {
	literals := map[*ast.CompositeLit]bool{}
	omittedTypes := map[ast.Expr]ast.Expr{}

	for node := range ast.Preorder(file.syntax) {
		literal, isLiteral := node.(*ast.CompositeLit)
		if !isLiteral {
			continue
		}

		literalType := literal.Type
		if literalType == nil {
			literalType = omittedTypes[literal]
		}
		literals[literal] = s.isStruct(file, literalType)

		for _, element := range literal.Elts {
			if pair, hasKey := element.(*ast.KeyValueExpr); hasKey {
				element = pair.Value
			}
			omittedTypes[element] = findElementType(literalType)
		}
	}
	return literals
}

func (s structIndex) isStruct(file sourceFile, literalType ast.Expr) bool {
	switch literalType := literalType.(type) {
	case *ast.StructType:
		return true
	case *ast.Ident:
		return s[file.qualifyName(literalType)]
	case *ast.SelectorExpr:
		return s[types.ExprString(literalType)]
	case *ast.StarExpr:
		return s.isStruct(file, literalType.X)
	case *ast.IndexExpr:
		return s.isStruct(file, literalType.X)
	case *ast.IndexListExpr:
		return s.isStruct(file, literalType.X)
	}
	return false
}

// findElementType returns nil unless the type is written as a list or a map.
func findElementType(literalType ast.Expr) ast.Expr {
	switch literalType := literalType.(type) {
	case *ast.ArrayType:
		return literalType.Elt
	case *ast.MapType:
		return literalType.Value
	}
	return nil
}
