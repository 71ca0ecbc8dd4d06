package answer

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dbbot/dbbot/ops"
)

// These limits keep a view readable in a chat message. Slack takes 10,000 characters in all. The full text goes into the thread
// as a file.
const (
	MaxMessageCodeRunes = 2500 // of all code in a view together
	maxCodeLines        = 40   // of one piece of code
	MaxMessageParts     = 12
	maxSectionLines     = 8 // below the section's headline
	// maxMessageRunes is for the complete view. It leaves room for what Slack needs between the parts.
	maxMessageRunes = 7000
)

// TruncateForMessage shortens a view so that it fits a chat message, and marks what it left out. fullTextIfTruncated is the complete text for a
// file, or empty if nothing was left out.
func TruncateForMessage(v View) (short View, fullTextIfTruncated string) {
	runesLeft, isTruncated := MaxMessageCodeRunes, false
	short = v
	short.Parts = nil
	for i, part := range v.Parts {
		if i >= MaxMessageParts && (part.Section == nil || !part.Section.IsEssential) {
			continue
		}
		switch {
		case part.Section != nil && len(part.Section.Lines) > maxSectionLines:
			section := *part.Section
			hint := fmt.Sprintf("… %s in the file in the thread", ops.FormatCount(len(section.Lines)-maxSectionLines, "more line"))
			section.Lines, isTruncated = append(slices.Clone(section.Lines[:maxSectionLines]), PlainText(hint)), true
			part.Section = &section
		case part.Code != nil:
			code, wasTruncated := truncateCode(*part.Code, runesLeft)
			runesLeft -= utf8.RuneCountInString(code.Text)
			isTruncated = isTruncated || wasTruncated
			part.Code = &code
		case part.Table != nil && len(part.Table.Rows) > maxMessageRows:
			part.Table, isTruncated = part.Table.TruncateRows(maxMessageRows, "; all are in the file in the thread"), true
		}
		short.Parts = append(short.Parts, part)
	}
	if count := len(v.Parts) - len(short.Parts); count > 0 {
		hint := fmt.Sprintf("… %s in the file in the thread", ops.FormatCount(count, "more part"))
		short.AddSection(Section{ID: "more_parts", Summary: PlainText(hint)})
		isTruncated = true
	}
	fullText := v.FormatText()
	if isTruncated || utf8.RuneCountInString(fullText) > maxMessageRunes {
		return short, fullText
	}
	return short, ""
}

// truncateCode keeps the first lines that fit, and reports whether it left out any.
func truncateCode(code Code, runesLeft int) (_ Code, isTruncated bool) {
	var lines []string
	allLines := strings.SplitAfter(code.Text, "\n")
	for _, line := range allLines {
		size := utf8.RuneCountInString(ops.Printable(line, len(line))) // visible forms of invisible characters are longer
		if len(lines) == maxCodeLines || size > runesLeft {
			break
		}
		lines = append(lines, line)
		runesLeft -= size
	}
	if len(lines) == len(allLines) {
		return code, false
	}
	hint := fmt.Sprintf("… %s in the file in the thread", ops.FormatCount(len(allLines)-len(lines), "more line"))
	code.Text = strings.Join(lines, "") + hint
	return code, true
}

// WithoutLines removes the lines and summaries for which isRepeated returns true.
func (v View) WithoutLines(isRepeated func(Text) bool) View {
	return v.MapSections(func(s *Section) {
		s.Lines = slices.DeleteFunc(slices.Clone(s.Lines), isRepeated)
		if isRepeated(s.Summary) {
			s.Summary = nil
		}
	})
}

// MapSections returns a copy of the view with changed sections. The original stays as it is, because others may show it.
func (v View) MapSections(change func(*Section)) View {
	v.Parts = slices.Clone(v.Parts)
	for i, part := range v.Parts {
		if part.Section != nil {
			section := *part.Section
			change(&section)
			v.Parts[i].Section = &section
		}
	}
	if v.Short != nil {
		v.Short = new(v.Short.MapSections(change))
	}
	return v
}
