package workspace

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// yamlFile is a YAML file with its errors and their line numbers.
type yamlFile struct {
	name         string
	ignoredPaths []string       // fields that decode skips
	lineByPath   map[string]int // keys have the form people[0].id
	faults       ConfigFaults
}

// addFault adds an error at a path. If the path does not exist in the file, the error has the line of the nearest
// parent that exists.
func (y *yamlFile) addFault(path, fix, problem string, args ...any) {
	parent := path
	for parent != "" && y.lineByPath[parent] == 0 {
		parent = parent[:max(strings.LastIndexAny(parent, ".["), 0)]
	}
	y.faults = append(y.faults, ConfigFault{
		File: y.name, Line: max(y.lineByPath[parent], 1), Fix: fix, Problem: path + " " + fmt.Sprintf(problem, args...),
	})
}

// decode decodes the file into a struct, in which each field of the file must exist. It returns false if the file is
// empty or not valid YAML. A false result leaves the struct empty.
func (y *yamlFile) decode(text []byte, target any) bool {
	y.lineByPath = map[string]int{}
	var root yaml.Node
	loader, err := yaml.NewLoader(bytes.NewReader(text))
	if err == nil {
		err = loader.Load(&root)
	}
	if errors.Is(err, io.EOF) {
		y.faults = append(y.faults, ConfigFault{
			File: y.name, Line: 1, Problem: "the file is empty", Fix: "Write what it should hold, or leave the option out.",
		})
		return false
	}
	if err != nil {
		y.addDecodeFaults(err)
		return false
	}
	y.indexAndPruneNode("", &root)
	if err := root.Load(target, yaml.WithKnownFields()); err != nil {
		y.addDecodeFaults(err)
	}
	return true
}

// indexAndPruneNode fills lineByPath for a node and its children, and removes the ignored fields.
func (y *yamlFile) indexAndPruneNode(path string, n *yaml.Node) {
	y.lineByPath[path] = n.Line
	switch n.Kind {
	case yaml.DocumentNode:
		y.indexAndPruneNode(path, n.Content[0])
	case yaml.MappingNode:
		kept := n.Content[:0]
		for i := 0; i+1 < len(n.Content); i += 2 {
			fieldPath := strings.TrimPrefix(path+"."+n.Content[i].Value, ".")
			if !slices.Contains(y.ignoredPaths, fieldPath) {
				kept = append(kept, n.Content[i], n.Content[i+1])
				y.indexAndPruneNode(fieldPath, n.Content[i+1])
			}
		}
		n.Content = kept
	case yaml.SequenceNode:
		for i, item := range n.Content {
			y.indexAndPruneNode(fmt.Sprintf("%s[%d]", path, i), item)
		}
	}
}

// These patterns match the error messages of the YAML library. Its messages name our types and quote the file, which
// can contain tokens.
var (
	unknownFieldPattern = lazyRegexp(`field (\S+) not found in type`)
	wrongTypePattern    = lazyRegexp(`(?s)^cannot construct (!\S+) .*into (.+)$`)
	quotationPattern    = lazyRegexp("`[^`]{2,}`|'[^']{2,}'") // texts of at least two characters, because single characters are punctuation
)

// yamlTagNames describes YAML's types in error messages.
var yamlTagNames = map[string]string{
	"!!str": "a text", "!!seq": "a list", "!!map": "fields", "!!int": "a number", "!!float": "a number",
	"!!bool": "true or false", "!!null": "nothing",
}

// addDecodeFaults adds the errors of the YAML library in words that the user understands.
func (y *yamlFile) addDecodeFaults(err error) {
	add := func(line int, message string) {
		f := ConfigFault{
			File: y.name, Line: max(line, 1), Problem: quotationPattern().ReplaceAllString(message, "…"),
			Fix: "Compare it with the example: bot/workspace/seed.yml, or Slack's manifest reference.",
		}
		if m := unknownFieldPattern().FindStringSubmatch(message); m != nil {
			f.Problem, f.Fix = m[1]+" is not a known field", "Check the spelling, or remove it."
		} else if m := wrongTypePattern().FindStringSubmatch(message); m != nil {
			found := cmp.Or(yamlTagNames[m[1]], "something else")
			f.Problem = found + " stands where " + describeExpectedValue(m[2]) + " is wanted"
		}
		y.faults = append(y.faults, f)
	}
	if several, ok := errors.AsType[*yaml.LoadErrors](err); ok {
		for _, loadErr := range several.Errors {
			add(loadErr.Mark.Line, loadErr.Message)
		}
		return
	}
	if loadErr, ok := errors.AsType[*yaml.LoadError](err); ok {
		add(loadErr.Mark.Line, loadErr.Message)
		return
	}
	add(1, err.Error())
}

func describeExpectedValue(goType string) string {
	switch {
	case strings.HasPrefix(goType, "[]"):
		return "a list"
	case goType == "bool", goType == "*bool":
		return "true or false"
	case strings.HasPrefix(goType, "struct"), strings.HasPrefix(goType, "workspace.") && !strings.HasSuffix(goType, "Kind"):
		return "a set of fields"
	}
	return "a text"
}
