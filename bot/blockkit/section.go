package blockkit

import (
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"

	"github.com/slack-go/slack"
)

// richTextBuilder collects consecutive sections for one rich_text block. A section with only a headline takes one line.
// A section with more lines has them as bullets below its headline.
type richTextBuilder struct {
	elements  []slack.RichTextElement
	openLines richTextLine // the headlines since the last bullets
}

// bulletList is slack-go's RichTextList without the field offset, which is missing in Slack's published types.
type bulletList struct {
	Type     slack.RichTextElementType `json:"type"`
	Style    string                    `json:"style"`
	Elements []*slack.RichTextSection  `json:"elements"`
}

// RichTextElementType implements slack.RichTextElement.
func (b bulletList) RichTextElementType() slack.RichTextElementType { return b.Type }

func (r *richTextBuilder) addHeadline(headline richTextLine) {
	if len(r.openLines.elements) > 0 {
		r.openLines.addText("\n", nil)
	}
	r.openLines.elements = append(r.openLines.elements, headline.elements...)
}

// addBlankLine adds an empty line before the next headline.
func (r *richTextBuilder) addBlankLine() {
	switch {
	case len(r.openLines.elements) > 0:
		r.openLines.addText("\n", nil)
	case len(r.elements) > 0: // Slack draws a line break after a list only if there is text before it
		r.openLines.addText(" ", nil)
	}
}

func (r *richTextBuilder) addBullets(items []*slack.RichTextSection) {
	r.finishLines()
	r.elements = append(r.elements, bulletList{Type: slack.RTEList, Style: "bullet", Elements: items})
}

func (r *richTextBuilder) finishLines() {
	if len(r.openLines.elements) > 0 {
		r.elements = append(r.elements, slack.NewRichTextSection(r.openLines.elements...))
		r.openLines = richTextLine{}
	}
}

// flushRichText adds the collected sections to the page as one block.
func (p *page) flushRichText() {
	p.richText.finishLines()
	if len(p.richText.elements) > 0 {
		p.addBlock(slack.NewRichTextBlock(p.newBlockID("lines"), p.richText.elements...))
	}
	p.richText = richTextBuilder{}
}

// sectionHeadline returns a line such as "🟠 Connections — warning · 92 of 100 used". The title is bold unless the
// severity is OK.
func sectionHeadline(s *answer.Section) richTextLine {
	var headline richTextLine
	if circle := severityEmoji[s.Severity]; circle != "" {
		headline.addText(circle+" ", nil)
	}
	if s.IsParagraph {
		headline.addSpans(s.Summary, maxLineLength)
		return headline
	}

	style := boldStyle
	if s.Severity == ops.OK {
		style = nil
	}
	headline.addText(oneLine(s.Title, maxTitleLength), style)
	switch word := s.Severity.String(); {
	case word == "":
	case s.Title == "": // the section has no title of its own, so the severity begins the line
		headline.addText(strings.ToUpper(word[:1])+word[1:], style)
	default:
		headline.addText(" — "+word, style)
	}
	if len(s.Summary) > 0 {
		if headline.size > 0 {
			headline.addText(" · ", nil)
		}
		headline.addSpans(s.Summary, maxLineLength)
	}
	return headline
}

// drawSection draws the headline of a section, and as many of its lines as fit if reservedCharacters characters stay free.
func (p *page) drawSection(s *answer.Section, reservedCharacters int) {
	head := sectionHeadline(s)
	if head.size == 0 && len(s.Lines) == 0 && len(s.Buttons) == 0 {
		return
	}
	if head.size+lineBreakSize > p.charactersLeft || p.lacksRoomForBlocks(1) {
		p.omitted["button"] += len(s.Buttons)
		p.omitted["section"]++
		return
	}
	if head.size > 0 {
		if s.Severity == ops.NoSeverity && len(s.Summary) == 0 {
			p.richText.addBlankLine() // a title without a summary begins a new topic
		}
		p.richText.addHeadline(head)
		p.charactersLeft -= head.size + lineBreakSize
	}
	if len(s.Lines) > 0 {
		p.drawBullets(s.Lines, reservedCharacters+maxButtonsSize(s.Buttons))
	}
	p.drawSectionButtons(s)
}

// drawParagraph draws the lines of a paragraph in a block of their own, which Slack sets apart from its neighbours.
func (p *page) drawParagraph(s *answer.Section, reservedCharacters int) {
	p.flushRichText()
	head := sectionHeadline(s)
	if head.size+lineBreakSize > p.charactersLeft || p.lacksRoomForBlocks(1) {
		p.omitted["button"] += len(s.Buttons)
		p.omitted["section"]++
		return
	}
	p.richText.addHeadline(head)
	p.charactersLeft -= head.size + lineBreakSize

	reservedCharacters += maxButtonsSize(s.Buttons)
	for i, text := range s.Lines {
		var line richTextLine
		line.addSpans(text, maxLineLength)
		if i == maxLines || line.size+lineBreakSize > p.charactersLeft-reservedCharacters {
			p.omitted["line"] += len(s.Lines) - i
			break
		}
		p.richText.addHeadline(line)
		p.charactersLeft -= line.size + lineBreakSize
	}

	p.flushRichText()
	p.drawSectionButtons(s)
}

func (p *page) drawSectionButtons(s *answer.Section) {
	if len(s.Buttons) == 0 {
		return
	}

	p.flushRichText() // the buttons must be directly below their section
	if maxButtonsSize(s.Buttons) > p.charactersLeft || p.lacksRoomForBlocks(1) {
		p.omitted["button"] += len(s.Buttons)
		return
	}
	p.addBlock(p.buttonsBlock(s.Title, s.Buttons))
}

func (p *page) drawBullets(lines []answer.Text, reservedCharacters int) {
	var items []*slack.RichTextSection
	drawn := 0
	for _, t := range lines {
		var line richTextLine
		line.addSpans(t, maxLineLength)
		if drawn == maxLines || line.size+truncationNoteSize > p.charactersLeft-reservedCharacters {
			break
		}
		drawn++
		if line.size > 0 {
			items = append(items, slack.NewRichTextSection(line.elements...))
			p.charactersLeft -= line.size
		}
	}
	if omitted := len(lines) - drawn; omitted > 0 {
		p.omitted["line"] += omitted
		var note richTextLine
		note.addText(fmt.Sprintf("… %s more", ops.FormatCount(omitted, "line")), italicStyle)
		if note.size <= p.charactersLeft {
			items = append(items, slack.NewRichTextSection(note.elements...))
			p.charactersLeft -= note.size
		}
	}
	if len(items) > 0 {
		p.richText.addBullets(items)
	}
}
