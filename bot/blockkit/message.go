// Package blockkit converts posts to Slack's Block Kit, without any I/O. It is the only package that knows Slack's
// limits and mark-up. Its results are always within the limits, and data can never create a mention, link or broadcast.
// If something does not fit, the message says so. Read message.go first.
//
// Text with data is drawn as rich_text or plain_text, which have no mark-up. Only notes with times or people, and the
// notification, use mrkdwn. The functions in text.go escape both.
package blockkit

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"

	"github.com/slack-go/slack"
)

// Message draws a post for a channel. text is for notifications and screen readers.
func Message(p chat.Post) (blocks []slack.Block, text string) {
	return drawPost(p, &page{charactersLeft: maxCharacters}), messageText(p)
}

// HomeView draws a post for a Home tab, where Slack allows no table blocks.
func HomeView(p chat.Post) slack.HomeTabViewRequest {
	blocks := drawPost(p, &page{charactersLeft: maxCharacters, isSlackView: true})
	return slack.HomeTabViewRequest{Type: slack.VTHomeTab, Blocks: slack.Blocks{BlockSet: blocks}}
}

// drawPost draws a post from top to bottom. It prepares the buttons and notes first, although they are at the end, so
// that the other parts get the remaining room.
func drawPost(p chat.Post, page *page) []slack.Block {
	p.View = p.View.FirstAnswer()
	page.id, page.token, page.omitted, page.usedActionIDs = shortDigest(p), p.ButtonToken, omissions{}, map[string]bool{}
	buttons := page.buttonsBlock(p.View.Title, p.View.Buttons)
	notes := page.notesBlock(p.View.Notes, p.SharedBy)
	page.charactersLeft -= omissionsNoteSize
	page.drawHeader(p.View)
	page.drawLead(p.View.Lead)
	page.drawParts(p.View.Parts)
	page.addBlock(notes)
	page.addBlock(page.omitted.noteBlock(page.newBlockID("missing")))
	page.addBlock(buttons)
	if len(page.blocks) == 0 { // Slack refuses messages and views without blocks
		page.drawHeader(answer.View{Title: emptyMessageText})
	}
	return page.blocks
}

// shortDigest returns a short hash for block ids, because Slack wants new ids when a message is updated with new content. The same content
// always has the same ids, so that golden files do not change.
func shortDigest(content any) string {
	data, _ := json.Marshal(content) // fails only for a year above 9999; then such posts share one id
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:4])
}

// notesBlock draws one note per line: first who shared the post, then the view's notes. The text is plain text if
// possible, and mrkdwn if it contains times or people.
func (p *page) notesBlock(notes []answer.Text, sharedBy string) slack.Block {
	if isPersonID(sharedBy) {
		shared := answer.Text{{Text: "Shared by "}, {Kind: answer.Mention, Text: sharedBy}}
		notes = append([]answer.Text{shared}, notes...)
	}
	usesMrkdwn := slices.ContainsFunc(notes, needsMrkdwn)
	render := textOnOneLine
	if usesMrkdwn {
		render = renderMrkdwn
	}
	var lines []string
	size := 0
	for i, note := range notes {
		line := render(note, maxNoteLength)
		if len(lines) == maxNotes || size+runeCount(line) >= maxTextObject {
			p.omitted["note"] += len(notes) - i
			break
		}
		if strings.TrimSpace(line) != "" {
			lines = append(lines, line)
			size += runeCount(line) + 1
		}
	}
	if len(lines) == 0 {
		return nil
	}
	p.charactersLeft -= size
	text := plainText(strings.Join(lines, "\n"))
	if usesMrkdwn { // verbatim, so that addresses do not become links
		text = slack.NewTextBlockObject(slack.MarkdownType, text.Text, false, true)
	}
	return slack.NewContextBlock("notes-"+p.id, text)
}
