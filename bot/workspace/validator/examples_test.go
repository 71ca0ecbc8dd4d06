package validator

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// blockKitExamples has valid pieces of Block Kit, which contain every field of every rule.
type blockKitExamples struct {
	Elements, Inline, Rich, Cells, Blocks, Newer, Views map[string]any
}

func readExamples(t *testing.T) blockKitExamples {
	t.Helper()
	raw, err := os.ReadFile("testdata/blockkit.json")
	if err != nil {
		t.Fatal(err)
	}
	var all blockKitExamples
	if err := json.Unmarshal(raw, &all); err != nil {
		t.Fatal(err)
	}
	return all
}

// blockDocument is a list of blocks for a surface.
type blockDocument struct {
	name    string
	surface Surface
	blocks  []any
}

// documents puts each example into a block and a surface that allow it.
func (b blockKitExamples) documents() (out []blockDocument) {
	one := func(name string, surface Surface, block any) {
		out = append(out, blockDocument{name, surface, []any{block}})
	}
	for name, el := range b.Elements {
		switch {
		case slices.Contains(listAllowedTypes("input", "element"), name):
			one("input of "+name, SurfaceModal, newObject("type", "input", "label", plainText("Label"), "element", el))
		case slices.Contains(listAllowedTypes("section", "accessory"), name):
			one("section with "+name, SurfaceMessage, newObject("type", "section", "text", plainText("Text"), "accessory", el))
		default:
			one("context_actions of "+name, SurfaceMessage, newObject("type", "context_actions", "elements", []any{el}))
		}
	}
	for name, el := range b.Inline {
		one("inline "+name, SurfaceHome, richTextOf(newObject("type", "rich_text_section", "elements", []any{el})))
	}
	for name, el := range b.Rich {
		one("rich "+name, SurfaceMessage, richTextOf(el))
	}
	for name, cell := range b.Cells {
		one("cell "+name, SurfaceMessage, newObject("type", "table", "rows", []any{[]any{cell}}))
	}
	for name, block := range b.Blocks {
		one("block "+name, surfaceOf(name), block)
	}
	return out
}

// listAllowedTypes returns the types that a field of a block allows.
func listAllowedTypes(block, field string) []string {
	return blockKitRules()["blocks"][block].fieldRules[field].(typedObjectRule).allowedTypes
}

func surfaceOf(block string) Surface {
	if block == "alert" {
		return SurfaceModal
	}
	return SurfaceMessage
}

func newObject(pairs ...any) map[string]any {
	o := map[string]any{}
	for i := 0; i < len(pairs); i += 2 {
		o[pairs[i].(string)] = pairs[i+1]
	}
	return o
}

func plainText(s string) any { return newObject("type", "plain_text", "text", s) }

func richTextOf(elements ...any) any { return newObject("type", "rich_text", "elements", elements) }

func mustEncodeJSON(t testing.TB, value any) json.RawMessage {
	t.Helper()
	raw, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func TestValidBlockKitExamplesHaveNoFaults(t *testing.T) {
	t.Parallel()
	all := readExamples(t)
	for _, d := range all.documents() {
		if faults := validateBlocks(d.surface, mustEncodeJSON(t, d.blocks)); len(faults) > 0 {
			t.Errorf("%s: want no faults, got %s", d.name, strings.Join(faults, "\n\t"))
		}
	}
	for name, block := range all.Newer {
		if faults := CheckMessage(mustEncodeJSON(t, []any{block})); len(faults) > 0 {
			t.Errorf("%s: want no faults, got %s", name, strings.Join(faults, "\n\t"))
		}
	}
	for name, view := range all.Views {
		if faults := CheckView(mustEncodeJSON(t, view)); len(faults) > 0 {
			t.Errorf("view %s: want no faults, got %s", name, strings.Join(faults, "\n\t"))
		}
	}
}

// TestBlockKitExamplesCoverEveryRule fails if no example contains the fields of a new rule.
func TestBlockKitExamplesCoverEveryRule(t *testing.T) {
	t.Parallel()
	all := readExamples(t)
	shown := map[string]bool{}
	var walk func(any)
	walk = func(value any) {
		switch v := value.(type) {
		case []any:
			for _, item := range v {
				walk(item)
			}
		case map[string]any:
			for key, item := range v {
				shown[fmt.Sprint(v["type"], ".", key)] = true
				walk(item)
			}
		}
	}
	for _, group := range []map[string]any{all.Elements, all.Inline, all.Rich, all.Cells, all.Blocks, all.Newer, all.Views} {
		for _, example := range group {
			walk(example)
		}
	}
	check := func(name string, s objectRule) {
		for field := range s.fieldRules {
			if !shown[name+"."+field] {
				// Of two alternative fields, such as options and option_groups, an example can contain only one.
				if !slices.Contains([]string{"options", "option_groups", "slack_file", "image_url", "block_id"}, field) {
					t.Errorf("no example shows %s.%s", name, field)
				}
			}
		}
		if !shown[name+".type"] {
			t.Errorf("no example of %s", name)
		}
	}
	for _, group := range []string{"elements", "inline", "rich", "cells", "charts", "views", "blocks"} {
		for name, s := range blockKitRules()[group] {
			check(name, s)
		}
	}
}

// TestBlockKitValidatorRejectsEveryMutatedField makes each example invalid in every place: with a wrong type, an unknown field, or no type.
func TestBlockKitValidatorRejectsEveryMutatedField(t *testing.T) {
	t.Parallel()
	for _, d := range readExamples(t).documents() {
		forEachMutation(t, d.blocks, func(change string) {
			if faults := validateBlocks(d.surface, mustEncodeJSON(t, d.blocks)); len(faults) == 0 {
				t.Errorf("%s with %s: no faults, want one: %s", d.name, change, mustEncodeJSON(t, d.blocks))
			}
		})
	}
}

// forEachMutation makes a document invalid in one place at a time and calls f.
func forEachMutation(t *testing.T, value any, f func(change string)) {
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			forEachMutation(t, item, f)
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			original := v[key]
			v[key] = nil
			f(key + " null")
			if _, isObject := original.(map[string]any); !isObject {
				v[key] = newObject("wrong", 1)
				f(key + " of the wrong kind")
			}
			v[key] = original
			forEachMutation(t, original, f)
		}
		v["surprise"] = true
		f("an unknown field")
		delete(v, "surprise")
		if original, ok := v["type"]; ok {
			delete(v, "type")
			f("no type")
			v["type"] = original
		}
	}
}
