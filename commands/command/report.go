package command

import (
	"cmp"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

// Report is the result of a question about one thing, mostly a database. Both levels of the answer are made from it: the
// short answer chooses from its problems, and the details have all its sections. AddFinding fills both lists.
type Report struct {
	postgres.ReportHeader
	ID    string // of its section in an overview; empty for a database
	Title string // of something that is no database: Redis, an endpoint, a server

	// Fact is what was asked for, as half a sentence: "23 of 97 connections are in use". Every answer shows it.
	Fact      string
	IsNeutral bool   // the fact is neither good nor bad, so the report is not green without a problem
	Problems  []Item // they decide the severity

	Caveat     Caveat
	IsIncident bool // customers may be affected, so the short answer begins with it and has few figures

	IsOptional bool // everything works without it, so its outage is only a warning

	// These fields are for an answer about this report alone.
	Short      answer.View      // its title if all is well (the default is the fact), and its parts and buttons
	Footnote   string           // follows the name of the database in the small print of the short answer
	Sections   []answer.Section // of the details, like the next fields
	KeepsOrder bool             // the sections are not sorted by severity
	Tables     []answer.Table
	Notes      []answer.Text

	// These fields are for an answer about several reports.
	Lines         []answer.Text   // the default is the fact
	IncidentLines []answer.Text   // replace Lines in the short answer if any report is an incident
	OverviewLines []answer.Text   // follow Lines in the details
	LineButtons   []answer.Button // follow Lines in the short answer
	Cells         []answer.Text   // for ReportQuestion.Columns

	serverName       string // set if the report has the problems that the databases of a server share
	isDownWithServer bool
}

// Caveat is a fact that is no problem, but keeps an answer from saying that all is well. The zero value means none.
type Caveat struct {
	Title       string // names its subject
	Advice      answer.Text
	Buttons     []answer.Button
	MayBeOutage bool // it is also shown beside a problem
}

// UseAsTitle makes the caveat the answer.
func (c Caveat) UseAsTitle(short *answer.View) {
	short.Title = c.Title
	short.IsInconclusive = true
	short.Notification = c.Advice
	short.AddParagraph(ops.NoSeverity, c.Advice).Buttons = c.Buttons
}

// MentionIn adds the caveat to an answer whose title is about something else.
func (c Caveat) MentionIn(short *answer.View) {
	if c.MayBeOutage {
		short.AddParagraph(ops.Unknown, Sentence(c.Title), c.Advice)
	}
}

// AddFinding adds a section, and a problem if the finding is worse than OK. The caller may reword the problem that it returns.
func (r *Report) AddFinding(f ops.Finding, facts FindingFacts) *Item {
	facts.Buttons = append(fixButtons(f), facts.Buttons...)
	r.Sections = append(r.Sections, facts.BuildSection(f))
	if f.Severity <= ops.OK {
		return &Item{}
	}

	p := NewItem(f)
	p.Buttons = facts.Buttons
	r.Problems = append(r.Problems, p)
	return &r.Problems[len(r.Problems)-1]
}

func (r *Report) AddFindings(findings ...ops.Finding) {
	for _, f := range findings {
		r.AddFinding(f, FindingFacts{})
	}
}

// AddUnread adds the finding that something could not be read, unless fault is nil.
func (r *Report) AddUnread(topic ops.Topic, fault *ops.Error) {
	if fault != nil {
		r.AddFindings(ops.Finding{Topic: topic, Severity: ops.Unknown, Summary: fault.Message, Fix: fault.HintText()})
	}
}

// ListProblems returns the warnings and critical problems, the worst first.
func (r Report) ListProblems() []Item {
	problems := ops.Filter(r.Problems, Item.isKnown)
	for i := range problems {
		problems[i].Target = r.Target
	}
	SortProblems(problems)
	return problems
}

func (r Report) unknownChecks() []Item {
	return ops.Filter(r.Problems, func(p Item) bool { return p.Severity == ops.Unknown })
}

// Severity is the verdict of both levels.
func (r Report) Severity() ops.Severity {
	worst := ops.OK
	switch {
	case r.Down != nil && r.IsOptional:
		worst = ops.Warning
	case r.Down != nil:
		worst = checks.DownSeverity(r.Down)
	case r.IsNeutral:
		worst = ops.NoSeverity
	}

	for _, p := range r.Problems {
		worst = max(worst, p.Severity)
	}
	return worst
}

func (r Report) DisplayName() string { return cmp.Or(r.Title, DatabaseTitle(r.Target)) }

// shortName is the name without the environment.
func (r Report) shortName() string {
	return cmp.Or(r.serverName, r.Title, answer.ShortName(r.Target.Database))
}

// isDown reports whether the database does not answer. One that only refuses dbbot's login may serve its application.
func (r Report) isDown() bool {
	return r.Down != nil && !r.isUnread() && !connect.IsLoginRefused(r.Down)
}

// withDownProblem adds the problem that the database is down, unless the question has described that itself.
func (r Report) withDownProblem() Report {
	isDescribed := slices.ContainsFunc(r.Problems, func(p Item) bool { return p.Topic == connectionTopic })
	if r.Down == nil || r.isUnread() || isDescribed {
		return r
	}

	problem := NewDownItem(r.shortName()+" is down", r.Down)
	if r.IsOptional {
		problem.Severity = ops.Warning
	}
	if !r.isDown() {
		problem.Title = "dbbot cannot log in to " + r.shortName()
		problem.Advice = append(problem.Advice, answer.PlainText("If you change dbbot's credentials, restart dbbot."))
	}
	r.Problems = append([]Item{problem}, r.Problems...)
	return r
}

// isUnread reports whether nothing is known about the database, not even whether it is down.
func (r Report) isUnread() bool { return r.Down != nil && checks.DownSeverity(r.Down) == ops.Unknown }

// ProblemSections returns the sections of the warnings and critical problems, the worst first.
func (r Report) ProblemSections() []answer.Section {
	sections := ops.Filter(r.Sections, func(s answer.Section) bool { return s.Severity >= ops.Warning })
	answer.SortWorstFirst(sections, func(s answer.Section) ops.Severity { return s.Severity })
	return sections
}

// ViewOfOne returns both levels of the answer about one report. Without a name, the details have the title of the database.
func (rq ReportQuestion) ViewOfOne(name string, r Report) answer.View {
	view := NewDatabaseView(name, r.ReportHeader)
	if name == "" {
		view.Title = r.DisplayName()
	}

	view.Severity, view.Short = r.Severity(), rq.answerAboutOne(r.withDownProblem())
	if r.Down == nil {
		view.Lead = TitleSentence(view.Short)
		if view.Short.Title != capitalize(r.Fact) {
			view.Lead = answer.JoinTexts(" ", view.Lead, Sentence(r.Fact))
		}
	}

	sections := mergeUnknownSections(r.Sections)
	if !r.KeepsOrder {
		answer.SortWorstFirst(sections, func(s answer.Section) ops.Severity { return s.Severity })
	}
	for _, section := range sections {
		view.AddSection(section)
	}
	for _, table := range r.Tables {
		view.AddTable(table)
	}
	view.Notes = append(view.Notes, r.Notes...)
	return view
}

// mergeUnknownSections joins sections that are unknown for the same reason, for example because one right is missing.
func mergeUnknownSections(sections []answer.Section) (merged []answer.Section) {
	for _, s := range sections {
		i := slices.IndexFunc(merged, func(other answer.Section) bool {
			areUnknown := s.Severity == ops.Unknown && other.Severity == ops.Unknown
			return areUnknown && len(s.Buttons) == 0 && other.Summary.String() == s.Summary.String() &&
				slices.Equal(answer.FormatTexts(other.Lines), answer.FormatTexts(s.Lines))
		})
		if i < 0 {
			merged = append(merged, s)
		} else {
			merged[i].Title += ", " + answer.TitleInSentence(s.Title)
			merged[i].MergedIDs = append(merged[i].MergedIDs, s.ID)
		}
	}
	return merged
}

// NewDatabaseView begins the view of a question about one database. If the database is down, the view is complete.
func NewDatabaseView(topic string, header postgres.ReportHeader) answer.View {
	view := answer.View{
		Title: topic + " of " + DatabaseTitle(header.Target), Buttons: answer.RefreshAndShareButtons(),
		Notes: append([]answer.Text{ReadingNote(header.At, header.Took)}, AnsweringServerNotes(header.Server)...),
	}
	if header.Down != nil {
		view.Severity, view.Lead = checks.DownSeverity(header.Down), answer.PlainText(header.Down.MessageWithHint())
		view.ProblemTopics = []ops.Topic{connectionTopic}
		if header.Target.Database != "" {
			view.Buttons = append([]answer.Button{DiagnoseInfo.Button(header.Target)}, view.Buttons...)
		}
	}
	return view
}

// AnsweringServerNotes warns that a pooler or a replica answered.
func AnsweringServerNotes(server postgres.Reading[postgres.Server]) []answer.Text {
	if server.Fault != nil {
		return nil
	}

	var notes []string
	if server.Value.Pooled {
		notes = append(notes, "dbbot reaches this server through a connection pooler or the provider's proxy.")
	}
	if server.Value.Replica {
		notes = append(notes, "A replica answered. It does not count what its primary reads, writes and vacuums. "+
			"Run the suggested statements on the primary.")
	}

	return answer.NonEmptyLines(notes...)
}

// Literal is a question about a database as people type it.
func (c CommandInfo) Literal(database string) answer.Span {
	return answer.LiteralSpan("/db " + FormatCall(c.DatabaseCall(answer.ShortName(database))))
}

func NoDatabaseView(title string) answer.View {
	return answer.View{Title: title, Lead: answer.PlainText("No database is configured.")}
}
