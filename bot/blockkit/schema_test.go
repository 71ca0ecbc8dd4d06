package blockkit_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/slack-go/slack"
)

// The schema is generated from Slack's published types. It is a file outside of this repository. If the file exists,
// these tests check all of their messages with it.
const schemaPath = "../../../shared/schemas/blockkit.schema.json"

// slackTypes has the types of a block, a Home tab and a modal. It is nil if the schema does not exist.
var slackTypes = sync.OnceValue(func() map[string]*jsonschema.Schema {
	if _, err := os.Stat(schemaPath); err != nil {
		return nil
	}
	shapes := map[string]*jsonschema.Schema{}
	for _, name := range []string{"KnownBlock", "HomeView", "ModalView"} {
		shapes[name] = jsonschema.NewCompiler().MustCompile(schemaPath + "#/definitions/" + name)
	}
	return shapes
})

func TestBlockKitSchemaRejectsInvalidHeader(t *testing.T) {
	if slackTypes() == nil {
		t.Skip("the shared schemas are not beside this checkout")
	}
	if violations := validateAgainstSchema("KnownBlock", []byte(`{"type":"header","text":"no object"}`)); len(violations) == 0 {
		t.Error("got no violation for a header without a text object, want one")
	}
}

// validateAgainstSchema returns the differences between a value and Slack's types.
func validateAgainstSchema(shape string, raw []byte) []string {
	shapes := slackTypes()
	if shapes == nil {
		return nil
	}
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(raw))
	if err == nil {
		err = shapes[shape].Validate(value)
	}
	if err != nil {
		return []string{fmt.Sprintf("not Slack's %s: %v", shape, err)}
	}
	return nil
}

// validateBlockTypes compares blocks and a Home tab with Slack's types.
func validateBlockTypes(t interface{ Fatal(...any) }, blocks []slack.Block, home slack.HomeTabViewRequest) (violations []string) {
	var each []json.RawMessage
	if err := json.Unmarshal(encodeJSON(t, blocks), &each); err != nil {
		t.Fatal(err)
	}
	for i, raw := range each {
		if chart, is := blocks[i].(*slack.DataVisualizationBlock); !is {
			violations = append(violations, validateAgainstSchema("KnownBlock", raw)...)
		} else if err := chart.Validate(); err != nil { // Slack's types do not contain charts yet, but its documentation does
			violations = append(violations, err.Error())
		}
	}
	return append(violations, validateAgainstSchema("HomeView", encodeJSON(t, home))...)
}
