package models

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// block is a model, a view, an enum or a group of settings.
type block struct {
	kind, name string
	fields     []tokens
	attributes tokens // of the block itself, which begin with @@
}

// tokens is a declaration without its comments. Strings keep their quotation marks.
type tokens []string

// tokenPattern also matches comments and strings without an end, so that no text is searched twice.
var tokenPattern = lazyregexp.New(`//.*|/\*(?s:.*?)(?:\*/|$)|"(?:\\.|[^"\\\n])*"?|@{0,2}[\pL\pN_.-]+|\n|[^\s\pZ]`)

var blockKinds = []string{"model", "view", "enum", "type", "datasource", "generator"}

func parseBlocks(file string, content []byte) (blocks []block, _ error) {
	var open *block
	var declaration tokens
	line, depth := 1, 0

	for _, token := range tokenPattern.FindAllString(ops.DecodeText(content), -1) {
		isEnd := depth == 0 && (token == "\n" || token == "}")
		isHeader := open == nil && len(declaration) == 2 && slices.Contains(blockKinds, declaration[0])

		switch {
		case strings.HasPrefix(token, "//"), strings.HasPrefix(token, "/*"):
		case token == "\n" && (depth > 0 || len(declaration) == 0):
		case token == "{" && isHeader:
			open, declaration = &block{kind: declaration[0], name: declaration[1]}, nil
		case isEnd && open == nil, token == "{" && depth == 0:
			return nil, newSyntaxError(file, line)
		case isEnd:
			open.addDeclaration(declaration)
			declaration = nil
			if token == "}" {
				blocks, open = append(blocks, *open), nil
			}
		default:
			declaration = append(declaration, token)
			depth += depthChanges[token]
		}
		line += strings.Count(token, "\n")
	}

	if open != nil || len(declaration) > 0 {
		return nil, newSyntaxError(file, line)
	}
	return blocks, nil
}

var depthChanges = map[string]int{"(": 1, "[": 1, ")": -1, "]": -1}

func newSyntaxError(file string, line int) error {
	return &ops.Error{Message: fmt.Sprintf("dbbot does not understand line %d of %s.", line, ops.PrintableName(file))}
}

func (b *block) addDeclaration(declaration tokens) {
	switch {
	case len(declaration) == 0:
	case strings.HasPrefix(declaration[0], "@@"):
		b.attributes = append(b.attributes, declaration...)
	default:
		b.fields = append(b.fields, declaration)
	}
}

func (t tokens) has(token string) bool { return slices.Contains(t, token) }

// findName returns the argument of an attribute that has no label or the label "name". It returns "" if there is none.
func (t tokens) findName(attribute string) (name string) {
	start := slices.Index(t, attribute)
	if start < 0 {
		return ""
	}

	for i := start + 2; i < len(t) && t[i] != ")" && t[start+1] == "("; i++ {
		isName := t[i-1] != ":" || t[i-2] == "name"
		if isName && json.Unmarshal([]byte(t[i]), &name) == nil { // Prisma has the escapes of JSON
			break
		}
	}
	return name
}
