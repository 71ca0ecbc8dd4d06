package validator

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// readSharedSchema reads a schema of Slack's types from a file outside of this repository. It skips the test if the file
// does not exist.
func readSharedSchema(t *testing.T, file, definition string) *jsonschema.Schema {
	t.Helper()
	f, err := os.Open(filepath.Join("..", "..", "..", "..", "shared", "schemas", file))
	if err != nil {
		t.Skip("the shared schemas are not beside this checkout")
	}
	defer f.Close()
	document, err := jsonschema.UnmarshalJSON(f)
	if err != nil {
		t.Fatal(err)
	}
	c := jsonschema.NewCompiler()
	if err := c.AddResource("slack.json", document); err != nil {
		t.Fatal(err)
	}
	schema, err := c.Compile("slack.json" + definition)
	if err != nil {
		t.Fatal(err)
	}
	return schema
}

// TestValidatorRejectsEveryBlockThatSlacksSchemaRejects compares the validator with a schema that is generated from Slack's own
// types. Both accept the same examples, and the validator refuses everything that the schema refuses. The validator is
// stricter, because the types contain no lengths, formats and rules between fields.
func TestValidatorRejectsEveryBlockThatSlacksSchemaRejects(t *testing.T) {
	t.Parallel()
	schema := readSharedSchema(t, "blockkit.schema.json", "#/definitions/KnownBlock")
	refused := func(blocks []any) bool {
		for _, block := range blocks {
			if schema.Validate(withoutNewerFields(t, block)) != nil {
				return true
			}
		}
		return false
	}
	refusals := 0
	for _, d := range readExamples(t).documents() {
		if refused(d.blocks) {
			t.Errorf("the schema rejects the example %s: %v, want it valid",
				d.name, schema.Validate(withoutNewerFields(t, d.blocks[0])))
		}
		forEachMutation(t, d.blocks, func(change string) {
			if !refused(d.blocks) {
				return
			}
			refusals++
			if len(validateBlocks(d.surface, mustEncodeJSON(t, d.blocks))) == 0 {
				t.Errorf("%s with %s: no faults, want one as from the schema", d.name, change)
			}
		})
		forEachRemovedField(d.blocks, func(field string) {
			if !refused(d.blocks) {
				return
			}
			refusals++
			if len(validateBlocks(d.surface, mustEncodeJSON(t, d.blocks))) == 0 {
				t.Errorf("%s without %s: no faults, want one as from the schema", d.name, field)
			}
		})
	}
	if refusals < 1000 {
		t.Errorf("the schema rejected %d documents, want at least 1000", refusals)
	}
}

func TestValidatorRejectsEveryViewThatSlacksSchemaRejects(t *testing.T) {
	t.Parallel()
	schema := readSharedSchema(t, "blockkit.schema.json", "#/definitions/SlackView")
	for name, view := range readExamples(t).Views {
		if err := schema.Validate(view); err != nil {
			t.Errorf("the schema rejects the example %s: %v, want it valid", name, err)
		}
		check := func(change string) {
			if schema.Validate(withoutNewerFields(t, view)) != nil && len(CheckView(mustEncodeJSON(t, view))) == 0 {
				t.Errorf("%s with %s: no faults, want one as from the schema", name, change)
			}
		}
		forEachMutation(t, view, check)
		forEachRemovedField(view, check)
	}
}

// withoutNewerFields copies a document without the fields that the types do not contain yet, such as visible_to_user_ids of
// buttons.
func withoutNewerFields(t *testing.T, value any) any {
	t.Helper()
	var copied any
	if err := json.Unmarshal(mustEncodeJSON(t, value), &copied); err != nil {
		t.Fatal(err)
	}
	var strip func(any)
	strip = func(value any) {
		switch v := value.(type) {
		case []any:
			for _, item := range v {
				strip(item)
			}
		case map[string]any:
			if v["type"] == "button" || v["type"] == "checkboxes" {
				delete(v, "visible_to_user_ids")
			}
			for _, item := range v {
				strip(item)
			}
		}
	}
	strip(copied)
	return copied
}

// forEachRemovedField removes one field of a document at a time and calls f.
func forEachRemovedField(value any, f func(field string)) {
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			forEachRemovedField(item, f)
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			original := v[key]
			delete(v, key)
			f(key)
			v[key] = original
			forEachRemovedField(original, f)
		}
	}
}
