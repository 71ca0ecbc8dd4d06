package main

import (
	"go/ast"
	"go/types"
	"strings"
)

// findMisnamedReceivers reports receivers that kept their name when their type got a new one.
func findMisnamedReceivers(file sourceFile) (problems []string) {
	for _, declaration := range file.syntax.Decls {
		method, ok := declaration.(*ast.FuncDecl)
		if !ok || method.Recv == nil {
			continue
		}

		receiver := method.Recv.List[0]
		typeName := identifier.FindString(types.ExprString(receiver.Type))
		for _, name := range receiver.Names {
			if !isNamedAfterType(name.Name, typeName) {
				problems = append(problems, file.describeProblem(name, "must be named after its type "+typeName))
			}
		}
	}
	return problems
}

// isNamedAfterType accepts the beginning of the type's name, its initials, and its last word.
func isNamedAfterType(receiver, typeName string) bool {
	words := splitName(typeName)
	initials := ""
	for _, word := range words {
		initials += word[:1]
	}

	receiver = strings.ToLower(receiver)
	isBeginning := strings.HasPrefix(strings.ToLower(typeName), receiver)
	return isBeginning || receiver == initials || receiver == words[len(words)-1] || receiver == "_"
}
