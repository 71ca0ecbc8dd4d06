package blockkit_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/dbbot/dbbot/bot/blockkit"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/bot/workspace"

	"github.com/slack-go/slack"
)

// checker checks drawn messages against Slack's published limits and against dbbot's own rules. It reads the JSON that
// Slack receives, and shares no code with the drawing. The local workspace also checks each message, as Slack does.
type checker struct {
	violations []string
	characters int
	blockIDs   map[string]bool // block ids
	actionIDs  map[string]bool // action ids
	people     map[string]bool // who can be mentioned
}

type object = map[string]any

func (c *checker) addViolation(format string, args ...any) {
	c.violations = append(c.violations, fmt.Sprintf(format, args...))
}

// findViolations draws a post as a message and as a Home tab, and returns all errors.
func findViolations(t interface{ Fatal(...any) }, p chat.Post, people ...string) []string {
	c := checker{people: map[string]bool{}}
	for _, id := range people {
		c.people[id] = true
	}
	blocks, text := blockkit.Message(p)
	c.checkSurface(decodeBlocks(t, blocks), 50)
	c.violations = append(c.violations, workspace.ValidateMessage(encodeJSON(t, blocks))...)
	if text == "" || len(text) > 4000 || !utf8.ValidString(text) {
		c.addViolation("text has %d bytes", len(text))
	}
	c.checkMrkdwn("text", text)
	view := blockkit.HomeView(p)
	if view.Type != slack.VTHomeTab {
		c.addViolation("home is of type %q", view.Type)
	}
	c.violations = append(c.violations, workspace.ValidateView(encodeJSON(t, view))...)
	home := decodeBlocks(t, view.Blocks.BlockSet)
	c.checkSurface(home, 100)
	for _, block := range home {
		if block["type"] == "table" || block["type"] == "data_visualization" {
			c.addViolation("a %s in a Home tab", block["type"])
		}
	}
	return append(c.violations, validateBlockTypes(t, blocks, view)...)
}

func decodeBlocks(t interface{ Fatal(...any) }, blocks []slack.Block) (list []object) {
	if err := json.Unmarshal(encodeJSON(t, blocks), &list); err != nil {
		t.Fatal(err)
	}
	return list
}

func encodeJSON(t interface{ Fatal(...any) }, value any) []byte {
	raw, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func (c *checker) checkSurface(blocks []object, limit int) {
	c.characters, c.blockIDs, c.actionIDs = 0, map[string]bool{}, map[string]bool{}
	if len(blocks) < 1 || len(blocks) > limit {
		c.addViolation("%d blocks", len(blocks))
	}
	tables, charts := 0, 0
	for _, b := range blocks {
		id, _ := b["block_id"].(string)
		if id == "" || len(id) > 255 || c.blockIDs[id] {
			c.addViolation("block_id %q", id)
		}
		c.blockIDs[id] = true
		switch b["type"] {
		case "header":
			c.checkTextObject(b["text"], 150, "plain_text")
		case "context":
			c.checkList(b["elements"], 1, 10, func(e object) { c.checkTextObject(e, 3000, "") })
		case "rich_text":
			c.checkRichText(b["elements"])
		case "actions":
			c.checkActions(b)
		case "table":
			c.checkTable(b)
			tables++
		case "data_visualization":
			charts++
			c.checkAndCountText("title of a chart", b["title"], 50)
			for _, name := range b["chart"].(object)["axis_config"].(object)["categories"].([]any) {
				c.checkAndCountText("name of a point", name, 20)
			}
		default:
			c.addViolation("a block of type %v", b["type"])
		}
	}
	if tables > 1 || charts > 2 || c.characters > 13000 {
		c.addViolation("%d tables, %d charts, %d characters", tables, charts, c.characters)
	}
}

// checkAndCountText checks a text and adds its length to the sum.
func (c *checker) checkAndCountText(what string, value any, max int) string {
	s, _ := value.(string)
	n := utf8.RuneCountInString(s)
	c.characters += n
	if n < 1 || n > max {
		c.addViolation("%s has %d characters", what, n)
	}
	if strings.ContainsAny(s, "\u202e\u2028\u200b\x00\x1b\r") {
		c.addViolation("%s has invisible characters: %q", what, s)
	}
	return s
}

func (c *checker) checkTextObject(value any, max int, kind string) {
	o, _ := value.(object)
	s := c.checkAndCountText("a text object", o["text"], max)
	switch {
	case kind != "" && o["type"] != kind:
		c.addViolation("a text of type %v, not %s", o["type"], kind)
	case o["type"] == "mrkdwn":
		if o["verbatim"] != true {
			c.addViolation("mrkdwn that makes links of addresses")
		}
		c.checkMrkdwn("mrkdwn", s)
	case o["type"] != "plain_text":
		c.addViolation("a text of type %v", o["type"])
	}
}

// linkAddressPattern matches the addresses that can become links: over https, or on this machine.
const linkAddressPattern = `https://[a-zA-Z0-9.-]+(?::\d+)?(?:[/?#][^\s<>|"]*)?|http://(?:localhost|127\.\d+\.\d+\.\d+|\[::1\])(?::\d+)?(?:[/?#][^\s<>|"]*)?`

var (
	angleMarkup   = regexp.MustCompile(`<[^>]*>?`)
	allowedMarkup = regexp.MustCompile(`^<(?:@([UW][A-Z0-9]+)|#([CGD][A-Z0-9]+)|!date\^\d+\^[^<>|]*\|[0-9: UTC-]+|(?:` + linkAddressPattern + `)\|[^<>]+)>$`)
	linkAddress   = regexp.MustCompile(`^(?:` + linkAddressPattern + `)$`)
	entities      = regexp.MustCompile(`&(?:amp|lt|gt);`)
)

// checkMrkdwn checks that a text contains no mark-up except dates, and mentions of people and channels that the view names.
func (c *checker) checkMrkdwn(what, s string) {
	for _, mark := range angleMarkup.FindAllString(s, -1) {
		found := allowedMarkup.FindStringSubmatch(mark)
		if found == nil || found[1]+found[2] != "" && !c.people[found[1]+found[2]] {
			c.addViolation("%s holds %q", what, mark)
		}
	}
	if rest := entities.ReplaceAllString(angleMarkup.ReplaceAllString(s, ""), ""); strings.ContainsAny(rest, "&>") {
		c.addViolation("%s is not escaped: %q", what, rest)
	}
}

func (c *checker) checkRichText(value any) {
	c.checkList(value, 1, 1000, func(e object) {
		switch e["type"] {
		case "rich_text_section", "rich_text_preformatted":
			c.checkInlineElements(e["elements"])
		case "rich_text_list":
			c.checkList(e["elements"], 1, 1000, func(item object) { c.checkInlineElements(item["elements"]) })
		default:
			c.addViolation("rich text of type %v", e["type"])
		}
	})
}

func (c *checker) checkInlineElements(value any) {
	c.checkList(value, 1, 10000, func(e object) {
		switch e["type"] {
		case "text":
			c.checkAndCountText("rich text", e["text"], 3000)
		case "date":
			c.checkAndCountText("a date", e["fallback"], 100)
		case "link":
			c.checkAndCountText("a link", e["text"], 3000)
			if to, _ := e["url"].(string); !linkAddress.MatchString(to) || len(to) > 3000 {
				c.addViolation("a link to %q", to)
			}
		case "user", "channel":
			if id, _ := e[fmt.Sprint(e["type"], "_id")].(string); !c.people[id] {
				c.addViolation("%q is mentioned", id)
			}
		default:
			c.addViolation("an element of type %v", e["type"])
		}
	})
}

func (c *checker) checkActions(b object) {
	c.checkList(b["elements"], 1, 25, func(e object) {
		c.checkTextObject(e["text"], 75, "plain_text")
		id, _ := e["action_id"].(string)
		if value, _ := e["value"].(string); e["type"] != "button" || id == "" || utf8.RuneCountInString(id) > 255 || c.actionIDs[id] || len(value) > 2000 {
			c.addViolation("button %v", e)
		}
		c.actionIDs[id] = true
		if confirm, asked := e["confirm"].(object); asked {
			c.checkTextObject(confirm["title"], 100, "plain_text")
			c.checkTextObject(confirm["text"], 300, "plain_text")
			c.checkTextObject(confirm["confirm"], 30, "plain_text")
			c.checkTextObject(confirm["deny"], 30, "plain_text")
		}
	})
}

func (c *checker) checkTable(b object) {
	before, width := c.characters, -1
	rows, _ := b["rows"].([]any)
	if len(rows) < 1 || len(rows) > 100 {
		c.addViolation("%d rows", len(rows))
	}
	for _, row := range rows {
		cells := row.([]any)
		if width < 0 {
			width = len(cells)
		}
		if len(cells) != width || width < 1 || width > 20 {
			c.addViolation("%d cells beside %d", len(cells), width)
		}
		for _, cell := range cells {
			switch o := cell.(object); o["type"] {
			case "raw_text":
				c.checkAndCountText("a cell", o["text"], 3000)
			case "rich_text":
				c.checkRichText(o["elements"])
			default:
				c.addViolation("a cell of type %v", o["type"])
			}
		}
	}
	c.checkList(b["column_settings"], width, width, func(o object) {
		if o["align"] != "left" && o["align"] != "right" {
			c.addViolation("a column aligned %q", o["align"])
		}
	})
	if c.characters-before > 10000 {
		c.addViolation("%d characters in a table", c.characters-before)
	}
}

func (c *checker) checkList(value any, min, max int, each func(object)) {
	items, _ := value.([]any)
	if len(items) < min || len(items) > max {
		c.addViolation("%d items, not %d to %d", len(items), min, max)
	}
	for _, item := range items {
		o, _ := item.(object)
		each(o)
	}
}

// The checker must find the errors in these messages.
func TestBlockCheckerRejectsInvalidMessages(t *testing.T) {
	bad := []string{
		`[{"type":"section","block_id":"a"}]`,
		`[{"type":"header","block_id":"a","text":{"type":"mrkdwn","text":"x"}}]`,
		`[{"type":"header","text":{"type":"plain_text","text":"x"}}]`,
		`[{"type":"rich_text","block_id":"a","elements":[{"type":"rich_text_section","elements":[{"type":"broadcast","range":"here"}]}]}]`,
		`[{"type":"rich_text","block_id":"a","elements":[{"type":"rich_text_section","elements":[{"type":"user","user_id":"U1X"}]}]}]`,
		`[{"type":"context","block_id":"a","elements":[{"type":"mrkdwn","verbatim":true,"text":"<!channel>"}]}]`,
		`[{"type":"context","block_id":"a","elements":[{"type":"mrkdwn","verbatim":true,"text":"<http://evil|x>"}]}]`,
		`[{"type":"rich_text","block_id":"a","elements":[{"type":"rich_text_section","elements":[{"type":"link","url":"http://evil","text":"x"}]}]}]`,
		`[{"type":"actions","block_id":"a","elements":[{"type":"button","action_id":"x","text":{"type":"plain_text","text":"x"}}]},
			{"type":"actions","block_id":"b","elements":[{"type":"button","action_id":"x","text":{"type":"plain_text","text":"x"}}]}]`,
		`[{"type":"context","block_id":"a","elements":[{"type":"mrkdwn","text":"x"}]}]`,
		`[]`,
	}
	for _, raw := range bad {
		var blocks []object
		if err := json.Unmarshal([]byte(raw), &blocks); err != nil {
			t.Fatal(err)
		}
		c := checker{people: map[string]bool{}}
		if c.checkSurface(blocks, 50); len(c.violations) == 0 {
			t.Errorf("got no violation in %s, want one", raw)
		}
	}
}
