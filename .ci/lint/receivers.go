package main

import (
	"go/types"
	"strings"

	"golang.org/x/tools/go/analysis"
)

// receiverNames finds receivers that kept their name when their type got a new one.
var receiverNames = &analysis.Analyzer{
	Name: "receivernames",
	Doc:  "reports receivers that are not named after their type",
	Run:  reportReceiverNames,
}

func reportReceiverNames(pass *analysis.Pass) (any, error) {
	for name, object := range pass.TypesInfo.Defs {
		receiver, ok := object.(*types.Var)
		if !ok || receiver.Kind() != types.RecvVar {
			continue
		}

		receiverType := receiver.Type()
		if pointer, ok := receiverType.(*types.Pointer); ok {
			receiverType = pointer.Elem()
		}
		named, ok := receiverType.(*types.Named)
		if ok && !isNamedAfterType(name.Name, named.Obj().Name()) {
			pass.Reportf(name.Pos(), "name the receiver %s after its type %s", name.Name, named.Obj().Name())
		}
	}
	return nil, nil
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
