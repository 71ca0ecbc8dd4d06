package command

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

const (
	MaxScreenLines = 21
	maxHeadlines   = 6 // headlines of problems; an answer only counts the others
	maxNotes       = 3 // lines of small print
	minTableRows   = 3 // a shorter table is not useful
	MaxSQLLines    = 12
	MinSQLLines    = 8 // a card shows at least so much SQL, whatever else it contains
	MinWorstLines  = 2 // for the details of the worst problem, even if there is no space left
	maxLeadLines   = 4 // a longer lead is replaced by the headlines of the problems
)

// TruncateToScreen shortens an answer to one screen of a phone. It keeps the problems in their order, the button for the worst one,
// and one line for everything that is OK. Charts, tables and evidence remain behind the button Details. It returns true if it left
// out anything but repetitions.
func TruncateToScreen(v answer.View) (short answer.View, isTruncated bool) {
	v = withoutRepetition(v)
	height, okHeight := v.Height()
	if height <= MaxScreenLines && okHeight <= 1 {
		return v, false
	}
	screen := FitViewToLines(v, MaxScreenLines, 0)
	return screen.View, screen.IsTruncated()
}

// FitViewToLines selects the parts of a view that fit into a number of lines. extraSQLLines are additional lines that only SQL may use.
func FitViewToLines(v answer.View, lines, extraSQLLines int) ScreenBuilder {
	g := ScreenBuilder{View: v, FullView: v, linesLeft: lines, reservedSQLLines: extraSQLLines, excerpts: make([]answer.Part, len(v.Parts))}
	g.Notes = v.Notes[:min(len(v.Notes), maxNotes)]
	g.selectHeadlines()
	g.fitLead()
	if g.actionableCount > 0 {
		g.selectButtons()
		g.selectDetailLines()
	}
	if g.problemCount == 0 {
		g.selectFacts()
	}
	g.selectCode()
	g.Parts = g.buildParts()
	return g
}

// ScreenBuilder builds the short version of a view. The most important parts take their space first.
type ScreenBuilder struct {
	answer.View
	FullView         answer.View
	HidesDetails     bool // SQL, a risk or a fact is missing, not only evidence and small print
	linesLeft        int
	reservedSQLLines int           // lines that only SQL may use
	excerpts         []answer.Part // the shortened version of each part; empty if the part is left out
	actionableCount  int           // sections with a problem or a button
	problemCount     int           // sections with a problem
}

func (s *ScreenBuilder) IsTruncated() bool { return !reflect.DeepEqual(s.View, s.FullView) }

// selectHeadlines adds the headlines of the problems, and the buttons of the first problem that has any.
func (s *ScreenBuilder) selectHeadlines() {
	hasButtons := false
	for i, part := range s.Parts {
		if !answer.IsActionable(part) {
			continue
		}
		if answer.IsProblem(part) {
			s.problemCount++
		}
		s.actionableCount++
		if s.actionableCount > maxHeadlines {
			s.HidesDetails = true
			continue
		}
		section := *part.Section
		section.Lines, section.Buttons = nil, nil
		if !hasButtons {
			section.Buttons = part.Section.Buttons
			hasButtons = len(section.Buttons) > 0
		}
		s.excerpts[i] = answer.Part{Section: &section}
		s.linesLeft -= s.excerpts[i].Height()
	}
	for _, severity := range []ops.Severity{ops.Unknown, ops.OK} {
		if len(s.sectionsWithSeverity(severity)) > 0 {
			s.linesLeft--
		}
	}
}

// fitLead removes the lead if it is long, or if it only repeats what the headlines count. The name of the commit always stays.
func (s *ScreenBuilder) fitLead() {
	for _, part := range s.excerpts {
		if part.Section == nil {
			continue
		}
		repeatsHeadline := part.Section.Summary == nil && answer.IsProblem(part)
		if repeatsHeadline || answer.TextHeight(s.Lead) > maxLeadLines {
			s.Lead = answer.ExtractCommitText(s.Lead)
		}
	}
	s.linesLeft -= answer.TextHeight(s.Lead)
}

// selectButtons adds the buttons of the other sections, as long as there is space.
func (s *ScreenBuilder) selectButtons() {
	for i, part := range s.Parts {
		section := s.excerpts[i].Section
		if section == nil || len(section.Buttons) > 0 {
			continue
		}
		if height := answer.ButtonsHeight(part.Section.Buttons); height <= s.linesLeft {
			section.Buttons = part.Section.Buttons
			s.linesLeft -= height
		}
	}
}

// selectDetailLines adds the details below the headlines. The worst problem gets some lines even if there is no space left.
func (s *ScreenBuilder) selectDetailLines() {
	isFirst := true
	for i, part := range s.Parts {
		section := s.excerpts[i].Section
		if section == nil {
			continue
		}
		if isFirst && s.problemCount > 0 && len(part.Section.Lines) > 0 {
			s.linesLeft = max(s.linesLeft, MinWorstLines)
		}
		isFirst = false
		section.Lines = s.takeFittingLines(part.Section.Lines, section.Buttons)
		s.HidesDetails = s.HidesDetails || len(section.Lines) < len(part.Section.Lines)
	}
}

// takeFittingLines returns the first lines for which there is space. It omits a command if one of the buttons calls this command.
func (s *ScreenBuilder) takeFittingLines(lines []answer.Text, buttons []answer.Button) (fitting []answer.Text) {
	for _, line := range lines {
		isButton := func(b answer.Button) bool { return line.String() == "/db "+FormatCall(b.Call) }
		if slices.ContainsFunc(buttons, isButton) {
			continue
		}
		if answer.TextHeight(line) > s.linesLeft {
			break
		}
		s.linesLeft -= answer.TextHeight(line)
		fitting = append(fitting, line)
	}
	return fitting
}

// selectCode adds as many lines of SQL as fit. It joins the SQL of all files.
func (s *ScreenBuilder) selectCode() {
	var code answer.Code
	first := -1
	for i, part := range s.Parts {
		switch {
		case part.Code == nil:
		case first < 0:
			first, code = i, *part.Code
		default:
			code.Title = "" // it names only the first file
			code.Text = strings.TrimRight(code.Text, "\n") + "\n" + part.Code.Text
		}
	}
	if first < 0 {
		return
	}
	var excerpt answer.Code
	if lines := max(s.linesLeft, s.reservedSQLLines); lines > minTableRows {
		excerpt = *code.TruncateLines(min(lines, MaxSQLLines))
		s.excerpts[first] = answer.Part{Code: &excerpt}
	}
	s.HidesDetails = s.HidesDetails || strings.TrimSpace(excerpt.Text) != strings.TrimSpace(code.Text)
}

// selectFacts adds facts, tables and charts. Only answers without a problem have space for them.
func (s *ScreenBuilder) selectFacts() {
	for i, part := range s.Parts {
		isShown := s.excerpts[i] != (answer.Part{})
		isNoFact := part.Section != nil && (part.Section.Severity != ops.NoSeverity || part.Section.OnlyInFull)
		if isShown || isNoFact || part.Code != nil {
			continue
		}
		if part.Height() <= s.linesLeft {
			s.excerpts[i] = part
			s.linesLeft -= part.Height()
			continue
		}
		s.HidesDetails = true
		switch rows := s.linesLeft/answer.TableRowLines - 1; {
		case part.Section != nil && answer.TextHeight(part.Section.FirstLine()) < s.linesLeft:
			section := *part.Section
			s.linesLeft -= answer.TextHeight(section.FirstLine())
			section.Buttons, section.Lines = nil, s.takeFittingLines(section.Lines, nil)
			s.excerpts[i] = answer.Part{Section: &section}
		case part.Table != nil && rows >= minTableRows:
			s.excerpts[i] = answer.Part{Table: part.Table.TruncateRows(rows, "")}
		case part.Chart != nil && i == 0:
			s.excerpts[i] = part
		}
		return // the following parts are less important than the one that did not fit
	}
}

// buildParts returns the selected parts in their order. One line names what could not be read, and another one what is OK.
func (s *ScreenBuilder) buildParts() []answer.Part {
	answer.SortWorstFirst(s.excerpts, func(p answer.Part) ops.Severity {
		if answer.IsActionable(p) {
			return p.Section.Severity
		}
		return ops.NoSeverity
	})
	parts := slices.DeleteFunc(s.excerpts, func(p answer.Part) bool { return p == answer.Part{} })
	if hidden := s.actionableCount - maxHeadlines; hidden > 0 {
		parts = append(parts, answer.SectionPart("", answer.Textf("and %d more", hidden)).WithID("more_problems"))
	}
	for _, severity := range []ops.Severity{ops.Unknown, ops.OK} {
		if sections := s.sectionsWithSeverity(severity); len(sections) > 0 {
			parts = append(parts, answer.Part{Section: summarizeSections(sections)})
		}
	}
	return parts
}

func (s *ScreenBuilder) sectionsWithSeverity(severity ops.Severity) (sections []*answer.Section) {
	for _, part := range s.View.Parts {
		if part.Section != nil && part.Section.Severity == severity && !part.Section.OnlyInFull && !answer.IsActionable(part) {
			sections = append(sections, part.Section)
		}
	}
	return sections
}

// summarizeSections names as many sections as fit on a line, and counts the others. A single section keeps its own summary.
func summarizeSections(sections []*answer.Section) *answer.Section {
	first := *sections[0]
	if len(sections) == 1 && answer.TextHeight(first.FirstLine()) == 1 {
		first.Lines, first.Buttons = nil, nil
		return &first
	}
	const separator = " · "
	var names []string
	length := 0
	for i, s := range sections {
		length += utf8.RuneCountInString(s.Title + separator)
		if i > 0 && length > answer.PhoneLineRunes-18 { // the severity and "3 more" need the rest of the line
			names = append(names, fmt.Sprintf("%d more", len(sections)-i))
			break
		}
		names = append(names, s.Title)
	}
	return &answer.Section{
		ID: "summary", Severity: first.Severity, Summary: answer.PlainText(strings.Join(names, separator)),
	}
}

// maxRunesBeforeCommand is how many characters may precede the command in a line that only says what to type: "All about one: /db …".
const maxRunesBeforeCommand = 24

// withoutRepetition removes what a message with buttons says twice: lines that only repeat the command of a button, and a lead
// that repeats the summary of a problem.
func withoutRepetition(v answer.View) answer.View {
	buttons := slices.Clone(v.Buttons)
	for _, part := range v.Parts {
		if part.Section != nil {
			buttons = append(buttons, part.Section.Buttons...)
		}
		if answer.IsProblem(part) && repeatsSummary(v.Lead.String(), part.Section.Summary.String()) {
			v.Lead = nil
		}
	}
	repeatsButton := func(t answer.Text) bool {
		return slices.ContainsFunc(buttons, func(b answer.Button) bool {
			position := strings.Index(t.String(), "/db "+FormatCall(b.Call))
			return !b.Call.IsZero() && position >= 0 && position <= maxRunesBeforeCommand
		})
	}
	v.Notes = slices.DeleteFunc(slices.Clone(v.Notes), repeatsButton)
	return v.WithoutLines(repeatsButton)
}

// repeatsSummary reports whether the lead has the first reason of the summary, or is the beginning of the summary.
func repeatsSummary(lead, summary string) bool {
	lead = strings.ToLower(strings.TrimSuffix(lead, "."))
	summary = strings.ToLower(summary)
	reason, _, _ := strings.Cut(summary, ";")
	return lead != "" && reason != "" && (strings.Contains(lead, reason) || strings.HasPrefix(summary, lead))
}
