package blockkit_test

import (
	"encoding/json"
	"testing"

	"github.com/dbbot/dbbot/bot/blockkit"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

var goldenForms = map[string]chat.Form{
	"form": {
		Name: "reject", Metadata: `{"token":"t0ken"}`, Title: "Reject request #42", SubmitLabel: "Reject",
		Lead: "terminate 4242 on orders (production), asked by ana.\nNothing will run.", FieldLabel: "Why?", FieldHint: "Everybody who sees the request reads it.",
		IsMultiline: true, MaxInputLength: 500,
	},
	"form-bare": {Name: "name"},
	"form-read": {
		Name: "approve", Metadata: `{"token":"t0ken"}`, Title: "Approve #42", SubmitLabel: "Approve", Lead: "The card has no room for all of it.",
		ViewToRead: &answer.View{Title: "Up from 3 to 4", Severity: ops.Warning, Parts: []answer.Part{
			{Section: &answer.Section{Title: "Risks", Severity: ops.Warning, Lines: []answer.Text{answer.PlainText("The index on <!channel> blocks writes.")}}},
			{Code: &answer.Code{Title: "4.up.sql", Text: "CREATE INDEX ON orders (placed_at);"}},
		}},
	},
}

func TestFormsMatchGoldenFilesAndSlackLimits(t *testing.T) {
	for name, form := range goldenForms {
		t.Run(name, func(t *testing.T) {
			compareWithGolden(t, name+".json", blockkit.FormView(form))
			if form.ViewToRead != nil {
				if raw := encodeJSON(t, blockkit.FormView(form)); len(workspace.ValidateView(raw))+len(validateAgainstSchema("ModalView", raw)) > 0 {
					t.Errorf("violations = %q, %q, want none", workspace.ValidateView(raw), validateAgainstSchema("ModalView", raw))
				}
				return
			}
			if violations := checkForm(t, form); len(violations) > 0 {
				t.Errorf("violations = %q, want none", violations)
			}
		})
	}
}

// checkForm draws a form and returns all errors. The form must contain no mark-up, and its metadata must be unchanged.
func checkForm(t interface{ Fatal(...any) }, f chat.Form) []string {
	raw := encodeJSON(t, blockkit.FormView(f))
	var view struct {
		Title, Submit, Close object
		Callback             string `json:"callback_id"`
		Metadata             string `json:"private_metadata"`
		Blocks               []object
	}
	if err := json.Unmarshal(raw, &view); err != nil {
		t.Fatal(err)
	}
	c := checker{}
	for _, word := range []object{view.Title, view.Submit, view.Close} {
		c.checkTextObject(word, 24, "plain_text")
	}
	if view.Callback != f.Name || view.Metadata != f.Metadata {
		c.addViolation("comes back as %q, %q", view.Callback, view.Metadata)
	}
	for i, b := range view.Blocks {
		if i < len(view.Blocks)-1 {
			c.checkFormLead(b)
			continue
		}
		c.checkFormInput(b)
	}
	return append(append(c.violations, workspace.ValidateView(raw)...), validateAgainstSchema("ModalView", raw)...)
}

// checkFormLead is the text above the field. It can contain line breaks.
func (c *checker) checkFormLead(b object) {
	text, _ := b["text"].(object)
	if b["type"] != "section" || text["type"] != "plain_text" {
		c.addViolation("a form with a block %v", b)
	}
	c.checkAndCountText("the lead", text["text"], 3000)
}

func (c *checker) checkFormInput(b object) {
	element, _ := b["element"].(object)
	if b["type"] != "input" || b["block_id"] != blockkit.FormFieldID || element["action_id"] != blockkit.FormFieldID || element["type"] != "plain_text_input" {
		c.addViolation("the field is %v", b)
	}
	c.checkTextObject(b["label"], 2000, "plain_text")
	if b["hint"] != nil {
		c.checkTextObject(b["hint"], 2000, "plain_text")
	}
	if most, _ := element["max_length"].(float64); most < 1 || most > 3000 {
		c.addViolation("the field takes %v characters", most)
	}
}
