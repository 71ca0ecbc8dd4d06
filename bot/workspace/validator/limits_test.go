package validator

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// sizeLimit is one of Slack's limits. A document with least or most units is valid. A document with one unit less or more
// is not. %s in doc is the place of the units.
type sizeLimit struct {
	slackName string // its name in the shared list of Slack's limits; empty if it is only in Slack's documentation
	pointer   string // the place of the error, after /blocks/0 or /view
	minUnits  int
	maxUnits  int
	unit      string // one character or one item; items are separated with commas
	doc       string
}

const buttonJSON = `{"type":"button","text":{"type":"plain_text","text":"a"}}`

var (
	optionJSON        = `{"text":{"type":"plain_text","text":"a"},"value":"v"}`
	cellJSON          = `{"type":"raw_text","text":"a"}`
	headerRowJSON     = `[` + cellJSON + `]`
	confirmFieldsJSON = `"title":{"type":"plain_text","text":"a"},"text":{"type":"plain_text","text":"a"},"confirm":{"type":"plain_text","text":"a"},"deny":{"type":"plain_text","text":"a"}`
	inButton          = func(more string) string {
		return `{"type":"actions","elements":[{"type":"button","text":{"type":"plain_text","text":"a"},` + more + `}]}`
	}
	inConfirm = func(name string) string {
		return inButton(`"confirm":{` + strings.Replace(confirmFieldsJSON, `"`+name+`":{"type":"plain_text","text":"a"}`, `"`+name+`":{"type":"plain_text","text":"%s"}`, 1) + `}`)
	}
	inSelect = func(more string) string {
		return `{"type":"actions","elements":[{"type":"static_select",` + more + `}]}`
	}
	inInput = func(element string) string {
		return `{"type":"input","label":{"type":"plain_text","text":"a"},"element":` + element + `}`
	}
)

var messageLimits = []sizeLimit{
	{"section.text.max_length", "/text/text", 1, 3000, "a", `{"type":"section","text":{"type":"mrkdwn","text":"%s"}}`},
	{"text.max_length", "/text/text", 1, 3000, "é", `{"type":"section","text":{"type":"plain_text","text":"%s"}}`},
	{"section.fields.max_items", "/fields", 1, 10, `{"type":"mrkdwn","text":"a"}`, `{"type":"section","fields":[%s]}`},
	{"section.fields.item_max_length", "/fields/0/text", 1, 2000, "😀", `{"type":"section","fields":[{"type":"mrkdwn","text":"%s"}]}`},
	{"block_id.max_length", "/block_id", 0, 255, "b", `{"type":"divider","block_id":"%s"}`},
	{"header.text.max_length", "/text/text", 1, 150, "a", `{"type":"header","text":{"type":"plain_text","text":"%s"}}`},
	{"context.elements.max_items", "/elements", 1, 10, `{"type":"mrkdwn","text":"a"}`, `{"type":"context","elements":[%s]}`},
	{"actions.elements.max_items", "/elements", 1, 25, buttonJSON, `{"type":"actions","elements":[%s]}`},
	{"context_actions.elements.max_items", "/elements", 1, 5, `{"type":"icon_button","icon":"trash","text":{"type":"plain_text","text":"a"}}`, `{"type":"context_actions","elements":[%s]}`},
	{"button.text.max_length", "/elements/0/text/text", 1, 75, "a", `{"type":"actions","elements":[{"type":"button","text":{"type":"plain_text","text":"%s"}}]}`},
	{"button.value.max_length", "/elements/0/value", 0, 2000, "a", inButton(`"value":"%s"`)},
	{"action_id.max_length", "/elements/0/action_id", 0, 255, "a", inButton(`"action_id":"%s"`)},
	{"button.accessibility_label.max_length", "/elements/0/accessibility_label", 0, 75, "a", inButton(`"accessibility_label":"%s"`)},
	{"icon_button.visible_to_user_ids.max_items", "/elements/0/visible_to_user_ids", 1, 10, `"U1"`, inButton(`"visible_to_user_ids":[%s]`)},
	{"confirmation.title.max_length", "/elements/0/confirm/title/text", 1, 100, "a", inConfirm("title")},
	{"confirmation.text.max_length", "/elements/0/confirm/text/text", 1, 300, "a", inConfirm("text")},
	{"confirmation.confirm.max_length", "/elements/0/confirm/confirm/text", 1, 30, "a", inConfirm("confirm")},
	{"confirmation.deny.max_length", "/elements/0/confirm/deny/text", 1, 30, "a", inConfirm("deny")},
	{"select.placeholder.max_length", "/elements/0/placeholder/text", 1, 150, "a", inSelect(`"options":[` + optionJSON + `],"placeholder":{"type":"plain_text","text":"%s"}`)},
	{"select.options.max_items", "/elements/0/options", 1, 100, optionJSON, inSelect(`"options":[%s]`)},
	{"select.option_groups.max_items", "/elements/0/option_groups", 1, 100, `{"label":{"type":"plain_text","text":"a"},"options":[` + optionJSON + `]}`, inSelect(`"option_groups":[%s]`)},
	{"option_group.label.max_length", "/elements/0/option_groups/0/label/text", 1, 75, "a", inSelect(`"option_groups":[{"label":{"type":"plain_text","text":"%s"},"options":[` + optionJSON + `]}]`)},
	{"option_group.options.max_items", "/elements/0/option_groups/0/options", 1, 100, optionJSON, inSelect(`"option_groups":[{"label":{"type":"plain_text","text":"a"},"options":[%s]}]`)},
	{"option.text.max_length", "/elements/0/options/0/text/text", 1, 75, "a", inSelect(`"options":[{"text":{"type":"plain_text","text":"%s"},"value":"v"}]`)},
	{"option.value.max_length", "/elements/0/options/0/value", 0, 150, "a", inSelect(`"options":[{"text":{"type":"plain_text","text":"a"},"value":"%s"}]`)},
	{"option.description.max_length", "/elements/0/options/0/description/text", 1, 75, "a", inSelect(`"options":[{"text":{"type":"plain_text","text":"a"},"value":"v","description":{"type":"plain_text","text":"%s"}}]`)},
	{"overflow.options.max_items", "/elements/0/options", 1, 5, optionJSON, `{"type":"actions","elements":[{"type":"overflow","options":[%s]}]}`},
	{"checkboxes.options.max_items", "/elements/0/options", 1, 10, optionJSON, `{"type":"actions","elements":[{"type":"checkboxes","options":[%s]}]}`},
	{"radio_buttons.options.max_items", "/elements/0/options", 1, 10, optionJSON, `{"type":"actions","elements":[{"type":"radio_buttons","options":[%s]}]}`},
	{"input.label.max_length", "/label/text", 1, 2000, "a", `{"type":"input","label":{"type":"plain_text","text":"%s"},"element":{"type":"plain_text_input"}}`},
	{"input.hint.max_length", "/hint/text", 1, 2000, "a", `{"type":"input","label":{"type":"plain_text","text":"a"},"hint":{"type":"plain_text","text":"%s"},"element":{"type":"plain_text_input"}}`},
	{"select.placeholder.max_length", "/element/placeholder/text", 1, 150, "a", inInput(`{"type":"plain_text_input","placeholder":{"type":"plain_text","text":"%s"}}`)},
	{"image.alt_text.max_length", "/alt_text", 0, 2000, "a", `{"type":"image","image_url":"https://e.com/a","alt_text":"%s"}`},
	{"video.title.max_length", "/title/text", 1, 200, "a", `{"type":"video","title":{"type":"plain_text","text":"%s"},"alt_text":"a","thumbnail_url":"https://e.com","video_url":"https://e.com"}`},
	{"video.alt_text.max_length", "/alt_text", 1, 200, "a", `{"type":"video","title":{"type":"plain_text","text":"a"},"alt_text":"%s","thumbnail_url":"https://e.com","video_url":"https://e.com"}`},
	{"video.author_name.max_length", "/author_name", 0, 50, "a", `{"type":"video","author_name":"%s","title":{"type":"plain_text","text":"a"},"alt_text":"a","thumbnail_url":"https://e.com","video_url":"https://e.com"}`},
	{"markdown.text.max_length", "/text", 1, 12000, "a", `{"type":"markdown","text":"%s"}`},
	{"card.title.max_length", "/title/text", 1, 150, "a", `{"type":"card","title":{"type":"mrkdwn","text":"%s"}}`},
	{"card.body.max_length", "/body/text", 1, 200, "a", `{"type":"card","body":{"type":"mrkdwn","text":"%s"}}`},
	{"card.actions.max_items", "/actions", 1, 3, buttonJSON, `{"type":"card","actions":[%s]}`},
	{"carousel.elements.max_items", "/elements", 1, 10, `{"type":"card","title":{"type":"mrkdwn","text":"a"}}`, `{"type":"carousel","elements":[%s]}`},
	{"container.child_blocks.max_items", "/child_blocks", 1, 10, `{"type":"divider"}`, `{"type":"container","title":{"type":"plain_text","text":"a"},"child_blocks":[%s]}`},
	{"", "/rows", 1, 100, `[` + cellJSON + `]`, `{"type":"table","rows":[%s]}`},
	{"", "/rows/0", 1, 20, cellJSON, `{"type":"table","rows":[[%s]]}`},
	{"data_table.rows.max_items", "/rows", 2, 201, `[` + cellJSON + `]`, `{"type":"data_table","caption":"a","rows":[%s]}`},
	{"data_table.columns.max_items", "/rows/0", 1, 20, cellJSON, `{"type":"data_table","caption":"a","rows":[[%[1]s],[%[1]s]]}`},
	{"", "/rows", 1, 9999, "a", `{"type":"table","rows":[[{"type":"raw_text","text":"a"}],[{"type":"raw_text","text":"%s"}]]}`},
	{"", "/rows", 1, 19999, "a", `{"type":"data_table","caption":"a","rows":[` + headerRowJSON + `,[{"type":"raw_text","text":"%s"}]]}`},
	{"data_visualization.title.max_length", "/title", 1, 50, "a", `{"type":"data_visualization","title":"%s","chart":{"type":"pie","segments":[{"label":"a","value":1}]}}`},
	{"data_visualization.segments.max_items", "/chart/segments", 1, 12, `{"label":"a","value":1}`, `{"type":"data_visualization","title":"a","chart":{"type":"pie","segments":[%s]}}`},
	{"data_visualization.segment.label.max_length", "/chart/segments/0/label", 1, 20, "a", `{"type":"data_visualization","title":"a","chart":{"type":"pie","segments":[{"label":"%s","value":1}]}}`},
}

var modalLimits = []sizeLimit{
	{"view.title.max_length", "/title/text", 1, 24, "a", `{"type":"modal","title":{"type":"plain_text","text":"%s"},"blocks":[{"type":"divider"}]}`},
	{"view.submit.max_length", "/submit/text", 1, 24, "a", `{"type":"modal","title":{"type":"plain_text","text":"a"},"submit":{"type":"plain_text","text":"%s"},"blocks":[{"type":"divider"}]}`},
	{"view.close.max_length", "/close/text", 1, 24, "a", `{"type":"modal","title":{"type":"plain_text","text":"a"},"close":{"type":"plain_text","text":"%s"},"blocks":[{"type":"divider"}]}`},
	{"view.private_metadata.max_length", "/private_metadata", 0, 3000, "a", `{"type":"home","private_metadata":"%s","blocks":[{"type":"divider"}]}`},
	{"view.callback_id.max_length", "/callback_id", 0, 255, "a", `{"type":"home","callback_id":"%s","blocks":[{"type":"divider"}]}`},
	{"view.blocks.max_items", "/blocks", 1, 100, `{"type":"divider"}`, `{"type":"home","blocks":[%s]}`},
	{"alert.text.max_length", "/blocks/0/text/text", 1, 200, "a", `{"type":"modal","title":{"type":"plain_text","text":"a"},"blocks":[{"type":"alert","text":{"type":"mrkdwn","text":"%s"}}]}`},
}

func (s sizeLimit) document(n int) json.RawMessage {
	separator := ""
	if strings.ContainsAny(s.unit, `{["`) {
		separator = ","
	}
	unit := strings.Repeat(s.unit+separator, n)
	return json.RawMessage(fmt.Sprintf(s.doc, strings.TrimSuffix(unit, separator)))
}

func (s sizeLimit) check(t *testing.T, validate func([]byte) []string) {
	t.Helper()
	for _, n := range []int{s.minUnits, s.maxUnits} {
		if faults := validate(s.document(n)); len(faults) > 0 {
			t.Errorf("%d units at %s: %s, want no faults\n%s", n, s.pointer, faults, s.doc)
		}
	}
	if faults := validate(s.document(s.maxUnits + 1)); !hasFaultAt(faults, s.pointer) {
		t.Errorf("%d units at %s: %s, want a fault there\n%s", s.maxUnits+1, s.pointer, faults, s.doc)
	}
	if s.minUnits == 0 {
		return
	}
	if faults := validate(s.document(s.minUnits - 1)); len(faults) == 0 {
		t.Errorf("%d units at %s: no faults, want one\n%s", s.minUnits-1, s.pointer, s.doc)
	}
}

func hasFaultAt(faults []string, pointer string) bool {
	for _, f := range faults {
		if strings.HasSuffix(f, pointer+"]") {
			return true
		}
	}
	return false
}

func TestBlockKitValidatorEnforcesEachSizeLimitExactly(t *testing.T) {
	t.Parallel()
	for _, l := range messageLimits {
		l.pointer = "/blocks/0" + l.pointer
		l.doc = "[" + l.doc + "]"
		l.check(t, CheckMessage)
	}
	for _, l := range modalLimits {
		l.pointer = "/view" + l.pointer
		l.check(t, CheckView)
	}
	sizeLimit{"", "/blocks", 0, 50, `{"type":"divider"}`, `[%s]`}.check(t, CheckMessage)
}

// readSlackLimits reads a list of Slack's limits that is a file outside of this repository. It skips the test if the file
// does not exist.
func readSlackLimits(t *testing.T) map[string]any {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join("..", "..", "..", "..", "shared", "schemas", "slackblocks-limits.json"))
	if err != nil {
		t.Skip("the shared schemas are not beside this checkout")
	}
	var all map[string]any
	if err := json.Unmarshal(raw, &all); err != nil {
		t.Fatal(err)
	}
	return all
}

// TestBlockKitSizeLimitsMatchSlacksPublishedList compares the tested limits with Slack's list.
func TestBlockKitSizeLimitsMatchSlacksPublishedList(t *testing.T) {
	t.Parallel()
	all := readSlackLimits(t)
	for _, l := range append(messageLimits, modalLimits...) {
		if l.slackName == "" {
			continue
		}
		var place any = all
		for name := range strings.SplitSeq(l.slackName, ".") {
			inner, _ := place.(map[string]any)
			place = inner[name]
		}
		if place != float64(l.maxUnits) {
			t.Errorf("%s = %d, want %v from Slack's list", l.slackName, l.maxUnits, place)
		}
	}
}
