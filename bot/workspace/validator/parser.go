package validator

import (
	_ "embed"
	"iter"
	"maps"
	"strconv"
	"strings"
	"sync"

	"go.yaml.in/yaml/v4"
)

//go:embed blockkit.yml
var blockKitYAML []byte

// blockKitRules returns the rules of blockkit.yml, by group and type.
var blockKitRules = sync.OnceValue(func() map[string]map[string]objectRule {
	var file yaml.Node
	if err := yaml.Load(blockKitYAML, &file); err != nil {
		panic(err) // blockkit.yml is embedded, so only a broken build fails here
	}
	r := blockKitParser{
		ruleAliases: map[string]string{}, typeAliases: map[string]string{}, groups: map[string]map[string]objectRule{},
	}
	for group, part := range mappingEntries(file.Content[0]) {
		for name, value := range mappingEntries(part) {
			switch group {
			case "rules":
				r.ruleAliases[name] = value.Value
			case "types":
				r.typeAliases[name] = value.Value
			default:
				r.ensureGroup(group)[name] = r.parseObjectRule(value)
			}
		}
	}
	for _, block := range r.ensureGroup("blocks") {
		block.fieldRules["block_id"] = blockIDRule{}
	}
	return r.groups
})

// mappingEntries iterates over a YAML mapping in the file's order.
func mappingEntries(mapping *yaml.Node) iter.Seq2[string, *yaml.Node] {
	return func(yield func(string, *yaml.Node) bool) {
		for i := 0; i+1 < len(mapping.Content); i += 2 {
			if !yield(mapping.Content[i].Value, mapping.Content[i+1]) {
				return
			}
		}
	}
}

// blockKitParser parses blockkit.yml. The first lines of the file explain its syntax.
type blockKitParser struct {
	ruleAliases, typeAliases map[string]string
	groups                   map[string]map[string]objectRule
}

// ensureGroup returns a group of rules. The group can be empty at first, because rules can refer to groups that follow
// later in the file.
func (b blockKitParser) ensureGroup(name string) map[string]objectRule {
	if b.groups[name] == nil {
		b.groups[name] = map[string]objectRule{}
	}
	return b.groups[name]
}

func (b blockKitParser) parseObjectRule(mapping *yaml.Node) objectRule {
	s, shared := objectRule{fieldRules: map[string]rule{}}, objectRule{}
	for name, value := range mappingEntries(mapping) {
		switch name {
		case "with":
			shared = b.ensureGroup("sets")[value.Value]
		case "surface":
			s.onlySurface = Surface(value.Value)
		case "also":
			for _, relation := range value.Content {
				s.relations = append(s.relations, parseRelation(strings.Fields(relation.Value)))
			}
		default:
			field, isRequired := strings.CutSuffix(name, "!")
			if isRequired {
				s.requiredFields = append(s.requiredFields, field)
			}
			s.fieldRules[field] = b.parseRule(strings.Fields(value.Value))
		}
	}
	s.requiredFields = append(s.requiredFields, shared.requiredFields...)
	s.relations = append(s.relations, shared.relations...)
	maps.Copy(s.fieldRules, shared.fieldRules)
	return s
}

func (b blockKitParser) parseRule(text []string) rule {
	kind, rest := text[0], text[1:]
	switch kind {
	case "text":
		minLength, maxLength := parseRange(rest[0])
		r := textRule{min: int(minLength), max: int(maxLength)}
		if len(rest) > 1 {
			r.format = textFormats[rest[1]]
		}
		return r
	case "number":
		return numberRule{min: -1e300, max: 1e300}
	case "above":
		return numberRule{max: 1e300, mustBePositive: true}
	case "whole":
		least, greatest := parseRange(rest[0])
		return numberRule{min: least, max: greatest, mustBeInteger: true}
	case "plain":
		return newTextObjectRule(parseLength(rest[0]), "plain_text")
	case "markup":
		return newTextObjectRule(parseLength(rest[0]), "plain_text", "mrkdwn")
	case "list":
		minItems, maxItems := parseRange(rest[0])
		return listRule{min: int(minItems), max: int(maxItems), itemRule: b.parseRule(rest[1:])}
	case "one":
		return enumRule(rest)
	case "a":
		return namedObjectRule{b.ensureGroup("sets"), rest[0]}
	case "in":
		return typedObjectRule{rulesByType: b.ensureGroup(rest[0]), allowedTypes: b.expandTypeAliases(rest[1:])}
	case "block":
		return typedObjectRule{rulesByType: b.ensureGroup("blocks"), allowedTypes: b.expandTypeAliases(rest), isBlock: true}
	}
	if builtin := builtinRules[kind]; builtin != nil {
		return builtin
	}
	return b.parseRule(strings.Fields(b.ruleAliases[kind]))
}

func (b blockKitParser) expandTypeAliases(words []string) (types []string) {
	for _, word := range words {
		if expanded := strings.Fields(b.typeAliases[word]); len(expanded) > 0 {
			types = append(types, expanded...)
		} else {
			types = append(types, word)
		}
	}
	return types
}

// parseRange parses a range such as "1..75". Without the first number, the range begins at 0.
func parseRange(text string) (from, to float64) {
	first, last, _ := strings.Cut(text, "..")
	from, _ = strconv.ParseFloat(first, 64) // 0 if first is empty
	to, err := strconv.ParseFloat(last, 64)
	if err != nil {
		panic("blockkit.yml: " + text)
	}
	return from, to
}

func parseLength(text string) int {
	_, length := parseRange(".." + text)
	return int(length)
}

// newTextObjectRule returns the rule for a text object of an allowed type with 1 to maxLength code points.
func newTextObjectRule(maxLength int, allowedTypes ...string) rule {
	text := textRule{min: 1, max: maxLength}
	return typedObjectRule{allowedTypes: allowedTypes, rulesByType: map[string]objectRule{
		"plain_text": {requiredFields: []string{"text"}, fieldRules: map[string]rule{"text": text, "emoji": booleanRule{}}},
		"mrkdwn":     {requiredFields: []string{"text"}, fieldRules: map[string]rule{"text": text, "verbatim": booleanRule{}}},
	}}
}

// namedObjectRule requires an object by one rule of a group, and ignores the object's type.
type namedObjectRule struct {
	group map[string]objectRule
	name  string
}

func (n namedObjectRule) validate(b *blockKitValidator, pointer string, value any) {
	n.group[n.name].validate(b, pointer, value)
}
