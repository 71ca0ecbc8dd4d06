package blockkit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"

	"github.com/slack-go/slack"
)

// buttonsBlock draws buttons. The block keeps its id as long as the buttons are the same, so that Slack accepts a press while the text above
// them changes. Screen readers read the subject after each button's name. A
// button carries only a token: its own or that of the post. dbbot looks up what the button does, so nobody can change
// this in the message.
func (p *page) buttonsBlock(subject string, buttons []answer.Button) slack.Block {
	var drawn []slack.BlockElement
	var identities []string
	for i, b := range buttons {
		name, token := oneLine(b.Name, maxButtonText), cmp.Or(b.Token, p.token)
		hasRoom := len(drawn) < maxButtons && len(token) <= maxButtonValue
		if !hasRoom {
			p.omitted["button"] += len(buttons) - i
			break
		}
		if strings.TrimSpace(name) == "" {
			continue
		}
		button := slack.NewButtonBlockElement(p.newActionID(cmp.Or(oneLine(b.ID, maxButtonText), name)), token, plainText(name))
		if symbolFree := trimLeadingSymbols(subject); symbolFree != "" {
			button.AccessibilityLabel = oneLine(name+": "+symbolFree, maxButtonText)
		}
		button.Style = buttonStyles[b.Style]
		button.Confirm = confirmDialog(b)
		drawn, identities = append(drawn, button), append(identities, button.ActionID+" "+token)
		p.charactersLeft -= runeCount(name)
		p.charactersLeft -= dialogSize(button.Confirm)
	}
	if len(drawn) == 0 {
		return nil
	}
	return slack.NewActionBlock("buttons-"+shortDigest(identities), drawn...)
}

func dialogSize(c *slack.ConfirmationBlockObject) int {
	if c == nil {
		return 0
	}
	return runeCount(c.Title.Text) + runeCount(c.Text.Text) + runeCount(c.Confirm.Text) + runeCount(c.Deny.Text)
}

// maxButtonsSize returns the largest number of characters that buttons can need. Callers keep this room free.
func maxButtonsSize(buttons []answer.Button) (size int) {
	for _, b := range buttons {
		size += min(runeCount(b.Name), maxButtonText)
		if c := b.Confirm; c != nil {
			size += maxDialogTitle + min(runeCount(c.Text), maxDialogText) + 2*maxDialogButtonText
		}
	}
	return size
}

// newActionID returns the button's name in lower case, without leading symbols. It adds ":2" and so on if the message
// already has this id.
func (p *page) newActionID(name string) string {
	word := cmp.Or(strings.ToLower(trimLeadingSymbols(name)), "button")
	id := word
	for n := 2; p.usedActionIDs[id]; n++ {
		id = fmt.Sprintf("%s:%d", word, n)
	}
	p.usedActionIDs[id] = true
	return id
}

func trimLeadingSymbols(name string) string {
	return strings.TrimLeftFunc(name, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
}

var buttonStyles = map[answer.ButtonStyle]slack.Style{
	answer.Primary: slack.StylePrimary, answer.Danger: slack.StyleDanger,
}

// confirmDialog returns the question that Slack asks before it sends a press. Slack refuses empty texts, so they have
// defaults.
func confirmDialog(b answer.Button) *slack.ConfirmationBlockObject {
	if b.Confirm == nil {
		return nil
	}
	return slack.NewConfirmationBlockObject(
		plainText(oneLineOrDefault(b.Confirm.Title, "Are you sure?", maxDialogTitle)),
		plainText(oneLineOrDefault(b.Confirm.Text, "Please confirm.", maxDialogText)),
		plainText(oneLineOrDefault(b.Confirm.Yes, "Yes", maxDialogButtonText)),
		plainText(oneLineOrDefault(b.Confirm.No, "No", maxDialogButtonText)),
	).WithStyle(buttonStyles[b.Style])
}

// FormFieldID is the block id and the element id of a form's only field. Slack returns the entered text and accepts
// errors under this id.
const FormFieldID = "answer"

// FormView draws a form as a modal. All texts are plain text, without mark-up.
func FormView(f chat.Form) slack.ModalViewRequest {
	var blocks []slack.Block
	lead, _ := joinFittingLines(strings.Split(f.Lead, "\n"), maxTextObject)
	if strings.TrimSpace(lead) != "" {
		blocks = append(blocks, slack.NewSectionBlock(plainText(lead), nil, nil, slack.SectionBlockOptionBlockID("lead")))
	}
	if f.ViewToRead != nil { // like a Home tab, a modal cannot contain table blocks
		content := chat.Post{View: *f.ViewToRead}
		blocks = append(blocks, drawPost(content, &page{charactersLeft: maxCharacters, isSlackView: true})...)
	}
	if f.FieldLabel != "" || f.ViewToRead == nil {
		blocks = append(blocks, formInput(f))
	}
	return slack.ModalViewRequest{
		Type: slack.VTModal, CallbackID: f.Name, PrivateMetadata: f.Metadata,
		Title:  plainText(oneLineOrDefault(f.Title, "dbbot", maxModalLabel)),
		Submit: plainText(oneLineOrDefault(f.SubmitLabel, "Send", maxModalLabel)),
		Close:  plainText(answer.GoBack),
		Blocks: slack.Blocks{BlockSet: blocks},
	}
}

func formInput(f chat.Form) *slack.InputBlock {
	field := slack.NewPlainTextInputBlockElement(nil, FormFieldID).
		WithMultiline(f.IsMultiline).WithMinLength(1).WithMaxLength(maxInputLength(f.MaxInputLength))
	field.FocusOnLoad = true
	input := slack.NewInputBlock(FormFieldID, plainText(oneLineOrDefault(f.FieldLabel, "Your answer", maxInputLabelLength)), nil, field)
	if hint := oneLine(f.FieldHint, maxInputLabelLength); strings.TrimSpace(hint) != "" {
		input.Hint = plainText(hint)
	}
	return input
}

// oneLineOrDefault returns a text as one line of at most maxLength characters, or a default, because Slack refuses
// empty texts.
func oneLineOrDefault(s, defaultText string, maxLength int) string {
	line := oneLine(s, maxLength)
	if strings.TrimSpace(line) == "" {
		return defaultText
	}
	return line
}

// maxInputLength returns the form's limit, but at most Slack's limit, which also applies if the form has none.
func maxInputLength(n int) int {
	if n < 1 {
		return maxFieldInput
	}
	return min(n, maxFieldInput)
}

// omissions counts the things that did not fit, by their singular name, such as "row".
type omissions map[string]int

// noteBlock returns a note about the omissions and where to see everything, or nil if nothing was omitted.
func (o omissions) noteBlock(id string) slack.Block {
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(o)) {
		if o[kind] > 0 {
			parts = append(parts, ops.FormatCount(o[kind], kind))
		}
	}
	if len(parts) == 0 {
		return nil
	}
	return slack.NewContextBlock(id, plainText("This is too long for Slack. Not shown: "+strings.Join(parts, ", ")+
		". To see everything, run dbbot ask with the same words in a terminal."))
}
