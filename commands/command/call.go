package command

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// Command is a Question or a Change without its type parameters, so that one list can hold all commands.
type Command struct {
	CommandInfo
	IsChange     bool
	isIncomplete bool // a Change that lacks one of its functions
	Bind         func(Values) (BoundCall, error)
	// CanUseDatabase is nil if the command works on every database. If it accepts only one, people need not name that one.
	CanUseDatabase func(ops.Target) bool
}

// BoundCall is a command with its arguments. The bot checks permissions before it answers or plans it.
type BoundCall struct {
	CommandInfo
	Call    ops.CommandCall
	Targets []ops.Target // the databases that the call is about; may be empty
	// Answer answers a Question about those targets that the asker may read. It is nil for a Change.
	Answer func(ctx context.Context, asker Asker, targets []ops.Target) (answer.View, error)
	Change *BoundChange // nil for a Question

	// InTimeZone returns the same change with a fixed time, in place of a day or a local time of the person. It is nil
	// if the call has none. Without it, such a time is in UTC.
	InTimeZone func(ops.Person) (BoundCall, error)
	// Redirect returns the call of another change that does this one's work, or the zero value. It may be nil.
	Redirect func(context.Context) (ops.CommandCall, error)
}

// BoundChange is a Change with its arguments. Plans are JSON, because another process may store, compare and run them.
type BoundChange struct {
	Plan               func(ctx context.Context) (PlannedChange[json.RawMessage], error)
	DescribeDifference func(was, is json.RawMessage) string // may be empty
	ApprovalCovers     func(was, is json.RawMessage) bool   // true if people approved enough for the new plan
	Run                func(ctx context.Context, request approval.Request, plan json.RawMessage, progress ops.Progress) (answer.View, error)
	InspectOrphaned    func(ctx context.Context, request approval.Request, plan json.RawMessage) (ChangeOutcome, answer.View, error)
	LimitToPlan        func(approved json.RawMessage) *BoundChange // may be nil
}

func QuestionCommand[A any](q Question[A]) Command {
	return Command{CommandInfo: q.CommandInfo, Bind: func(v Values) (BoundCall, error) {
		args, targets, err := q.Parse(v)
		if err != nil {
			return BoundCall{}, err
		}
		return BoundCall{
			CommandInfo: q.CommandInfo, Targets: targets,
			Answer: func(ctx context.Context, asker Asker, allowed []ops.Target) (answer.View, error) {
				return q.Answer(ctx, asker, args, allowed)
			},
		}, nil
	}}
}

func ChangeCommand[A, P any](c Change[A, P]) Command {
	isComplete := c.Parse != nil && c.Plan != nil && c.Run != nil && c.InspectOrphaned != nil
	return Command{CommandInfo: c.CommandInfo, IsChange: true, isIncomplete: !isComplete, Bind: func(v Values) (BoundCall, error) {
		args, target, err := c.Parse(v)
		if err != nil {
			return BoundCall{}, err
		}
		bound := BoundCall{CommandInfo: c.CommandInfo, Targets: []ops.Target{target}, Change: c.bind(args)}
		if c.Redirect != nil {
			bound.Redirect = func(ctx context.Context) (ops.CommandCall, error) { return c.Redirect(ctx, args) }
		}
		return bound, nil
	}}
}

func (c Change[A, P]) bind(args A) *BoundChange {
	return &BoundChange{
		Plan: func(ctx context.Context) (PlannedChange[json.RawMessage], error) {
			planned, err := c.Plan(ctx, args)
			if err != nil {
				return PlannedChange[json.RawMessage]{}, err
			}
			body, err := json.Marshal(planned.Plan)
			return PlannedChange[json.RawMessage]{
				Plan: body, View: planned.View, DatabaseIdentity: planned.DatabaseIdentity, Severe: planned.Severe,
			}, err
		},
		LimitToPlan: func(body json.RawMessage) *BoundChange {
			approved, err := DecodePlanOfSameVersion[P](body)
			if c.LimitToPlan == nil || err != nil {
				return c.bind(args)
			}
			return c.bind(c.LimitToPlan(args, approved))
		},
		DescribeDifference: func(was, is json.RawMessage) string {
			before, beforeErr := DecodePlanOfSameVersion[P](was)
			after, afterErr := DecodePlanOfSameVersion[P](is)
			if c.DescribeDifference == nil || beforeErr != nil || afterErr != nil {
				return ""
			}
			return c.DescribeDifference(before, after)
		},
		ApprovalCovers: func(was, is json.RawMessage) bool {
			before, beforeErr := DecodePlanOfSameVersion[P](was)
			after, afterErr := DecodePlanOfSameVersion[P](is)
			if c.ApprovalCovers == nil || beforeErr != nil || afterErr != nil {
				return false
			}
			return c.ApprovalCovers(before, after)
		},
		Run: func(ctx context.Context, request approval.Request, body json.RawMessage, progress ops.Progress) (answer.View, error) {
			plan, err := DecodePlanOfSameVersion[P](body)
			if err != nil {
				return answer.View{}, err
			}
			return c.Run(ctx, request, plan, progress)
		},
		InspectOrphaned: func(ctx context.Context, request approval.Request, body json.RawMessage) (ChangeOutcome, answer.View, error) {
			plan, err := DecodePlanOfSameVersion[P](body)
			if err != nil {
				return ChangeUnclear, answer.View{}, err
			}
			outcome, view, err := c.InspectOrphaned(ctx, request, plan)
			if err != nil { // a later attempt may succeed
				return ChangeUnclear, view, errors.Join(ops.ErrUnavailable, err)
			}
			return outcome, view, nil
		},
	}
}

// DecodePlanOfSameVersion refuses a plan that another version of dbbot made. It recognizes such a plan because encoding it again gives other
// bytes. Only exactly what people approved may run.
func DecodePlanOfSameVersion[P any](body json.RawMessage) (plan P, err error) {
	err = json.Unmarshal(body, &plan)
	if err == nil {
		var encoded []byte
		encoded, err = json.Marshal(plan)
		if err == nil && !bytes.Equal(encoded, body) {
			err = errors.New("the plan reads back differently")
		}
	}
	if err != nil {
		return plan, &ops.Error{
			Message: "Another version of dbbot made this plan. Nothing was run.",
			Hint:    "Request it again to get a new plan.", Cause: err,
		}
	}
	return plan, nil
}

// Call builds a call. The arguments are in the order of the command's declaration.
func (c CommandInfo) Call(args ...string) ops.CommandCall {
	call := ops.CommandCall{Path: c.Path, Args: ops.Args{}}
	for i, arg := range args {
		call.Args[c.Args[i].Name] = arg
	}
	return call
}

func (c CommandInfo) DatabaseCall(database string) ops.CommandCall {
	return ops.CommandCall{Path: c.Path, Args: ops.Args{RequiredDatabaseArg.Name: database}}
}

func (c CommandInfo) AppCall(app string) ops.CommandCall {
	return ops.CommandCall{Path: c.Path, Args: ops.Args{RequiredAppArg.Name: app}}
}

// FormatCall formats a call as people type it. It quotes names that would otherwise mean something else.
func FormatCall(call ops.CommandCall) string {
	about, isKnown := infoByPath[call.Path]
	if !isKnown { // from another version of dbbot
		about.Path = call.Path
		about.Args = ops.Map(slices.Sorted(maps.Keys(call.Args)), func(name string) Arg { return Arg{Name: name} })
	}
	return about.FormatCall(call)
}

func (c CommandInfo) FormatCall(call ops.CommandCall) string {
	if call.LegacyLine != "" {
		return call.LegacyLine
	}
	var words []string
	for _, arg := range c.Args {
		value, isSet := call.Args[arg.Name]
		names, isList := value.([]string)
		_, isNumber := value.(int)
		switch {
		case !isSet:
		case isList:
			words = append(words, ops.Map(names, QuoteArg)...)
		case arg.Name == StatementArg:
			words = append(words, formatStatement(fmt.Sprint(value)))
		case arg.Kind == NamedArg:
			words = append(words, QuoteArg(arg.Name+"="+fmt.Sprint(value)))
		case arg.Kind == ToArg || arg.Kind == FromArg:
			words = append(words, string(arg.Kind), QuoteArg(fmt.Sprint(value)))
		case arg.Kind == FlagArg || arg.Kind == CommandArg:
			words = append(words, fmt.Sprint(value))
		case isNumber && (arg.Kind == HoursArg || arg.Kind == MinutesArg):
			words = append(words, fmt.Sprint(value, string(arg.Kind[:1])))
		default:
			words = append(words, QuoteArg(fmt.Sprint(value)))
		}
	}
	return c.joinPathAndArgs(words)
}

// formatStatement leaves SQL as it is, because a statement is the rest of the line. Only one with a comment or a dash needs a code
// block, so that its end is not read as a reason.
func formatStatement(sql string) string {
	switch {
	case !strings.ContainsFunc(sql, unicode.IsSpace):
		return QuoteArg(sql)
	case strings.Contains(sql, "--") || strings.ContainsAny(sql, "—–"):
		return "```" + sql + "```"
	}
	return sql
}

// unquotedWord matches words that need no quotes, unless they are small talk or part of a command's path.
var unquotedWord = lazyregexp.New(`^[\pL\pN_][\pL\pN_=:+./-]*[\pL\pN_]$|^[\pL\pN_]$`)

// QuoteArg quotes an argument if dbbot would otherwise not read it as this argument. The result is what people
// type, so it needs answer.EscapeForSlack before it is parsed.
func QuoteArg(text string) string {
	lower := strings.ToLower(text)
	hasMeaning := slices.Contains(SmallTalkWords, lower) || slices.Contains(ChatterWords, lower) || IsPathWord(lower)
	if unquotedWord.MatchString(text) && !hasMeaning {
		return text
	}
	return addQuotes(text)
}

// IsPathWord returns true if a word is part of any command's path.
func IsPathWord(word string) bool {
	for path := range infoByPath {
		if slices.Contains(strings.Fields(path), word) {
			return true
		}
	}
	return false
}

// quoteDoubler doubles quotes of any shape.
var quoteDoubler = strings.NewReplacer(`"`, `""`, "“", `"“`, "”", `"”`, "„", `"„`, "‟", `"‟`, "«", `"«`, "»", `"»`)

// markupEscaper escapes what the parser would read as one of Slack's entities, links or mentions.
var markupEscaper = strings.NewReplacer("&", "&amp;", "<", "&lt;")

// QuoteText quotes a text for a line that goes directly to the parser. For text that people read, use QuoteArg.
func QuoteText(text string) string { return addQuotes(markupEscaper.Replace(text)) }

func addQuotes(text string) string { return `"` + quoteDoubler.Replace(text) + `"` }

// ShellArgsToTypedLine joins the arguments of a shell command to the line that people would type in Slack. It quotes arguments with spaces,
// because the shell removed their quotes. The first argument may be a whole line.
func ShellArgsToTypedLine(words []string) string {
	escaped := make([]string, len(words))
	for i, word := range words {
		escaped[i] = answer.EscapeForSlack(word)
		if i > 0 && strings.ContainsFunc(word, unicode.IsSpace) {
			escaped[i] = QuoteText(word)
		}
	}
	return strings.Join(escaped, " ")
}

// buttonOnlyArgs matches the arguments that only buttons use, in a line that an earlier version of dbbot stored.
var buttonOnlyArgs = lazyregexp.New(` "?(?:` + SessionStartArg.Name + `|` + WorkStartArg.Name + `)=\S+`)

// FormatRequestCall formats the command of a request for people. It omits the arguments that only buttons use.
func FormatRequestCall(r approval.Request) string {
	call := ops.ParseCommandCall(r.EncodedCall)
	if call.LegacyLine != "" {
		return buttonOnlyArgs.ReplaceAllString(call.LegacyLine, "")
	}
	maps.DeleteFunc(call.Args, func(name string, _ any) bool {
		return name == SessionStartArg.Name || name == WorkStartArg.Name || name == ShownHoldArg.Name
	})
	return FormatCall(call)
}

// FormatRequestLine is FormatRequestCall without line breaks.
func FormatRequestLine(r approval.Request) string {
	text := FormatRequestCall(r)
	if strings.Contains(text, "--") { // people must see where a comment ends
		text = strings.ReplaceAll(text, "\n", "\n↵\n")
	}
	return lineBreakOrTab.ReplaceAllString(text, " ")
}

var lineBreakOrTab = lazyregexp.New(`\s*[\r\n\t]\s*`)

// RequesterText names who made a request: a person, a person's coding agent, or dbbot's schedule.
func RequesterText(r approval.Request) answer.Text {
	suffix := ""
	if approval.IsAgentKey(r.IdempotencyKey) {
		suffix = approval.AgentNameSuffix
	}

	return answer.Textf("%v%s", answer.PersonOrSchedule(r.Requester), suffix)
}

// DatabasesQuestion builds a question whose only arguments are databases.
func DatabasesQuestion(about CommandInfo, response func(context.Context, Asker, []ops.Target) (answer.View, error)) Command {
	return QuestionCommand(Question[struct{}]{
		CommandInfo: about,
		Parse:       func(v Values) (struct{}, []ops.Target, error) { return struct{}{}, v.Databases(), nil },
		Answer: func(ctx context.Context, asker Asker, _ struct{}, targets []ops.Target) (answer.View, error) {
			return response(ctx, asker, targets)
		},
	})
}

// OtherVersionError refuses a call that another version of dbbot stored.
func OtherVersionError(call ops.CommandCall) error {
	return &ops.Error{
		Message: fmt.Sprintf("This version of dbbot does not know “%s”.", FormatCall(call)),
		Hint:    "See /db help.",
	}
}

// WithoutButtons removes all buttons, for messages that dbbot cannot update after somebody has pressed one.
func WithoutButtons(v answer.View) answer.View {
	v.Buttons = nil
	return v.MapSections(func(s *answer.Section) { s.Buttons = nil })
}

// UnrestrictedAsker gives a card all its buttons. dbbot checks the permission of the person who presses one.
var UnrestrictedAsker = Asker{CheckPermission: func(ops.Risk, ops.Target) (bool, string) { return true, "" }}

const MaxSearchedRequests = 200 // of one database; the store returns no more at once

// NewRequestConfirm asks before a button makes a request. The bot adds who must approve, because it knows the policy.
func NewRequestConfirm(title, text string) *answer.Confirm {
	return &answer.Confirm{Title: title, Text: text, Yes: "Request", No: answer.GoBack}
}

// DeclarationFault says what is wrong with a command's declaration. It returns "" if nothing is wrong.
func (c Command) DeclarationFault() string {
	switch {
	case c.Path == "" || c.Path != strings.Join(strings.Fields(strings.ToLower(c.Path)), " "):
		return "the path must be words in lower case, with one space between them"
	case len(strings.Fields(c.Path)) > maxPathWords:
		return "the path is too long to be typed"
	case !slices.Contains(HelpChapters, c.Chapter):
		return fmt.Sprintf("the chapter of help must be one of %q", HelpChapters)
	case !slices.Contains(ops.Risks(), c.Risk):
		return fmt.Sprintf("unknown risk %q", c.Risk)
	case c.Summary == "" || strings.HasSuffix(c.Summary, "."):
		return "the summary must be one line without a full stop"
	case c.Example == "":
		return "no example"
	case c.IsChange != (c.Risk != ops.RiskRead):
		return "a Question has the risk read, and a Change has not"
	case c.isIncomplete:
		return "a Change needs Parse, Plan, Run and InspectOrphaned"
	}
	names := map[string]bool{}
	for _, arg := range c.Args {
		if arg.Name == "" || arg.Hint == "" || names[arg.Name] {
			return fmt.Sprintf("argument %q needs a name of its own and a hint", arg.Name)
		}
		names[arg.Name] = true
	}
	return ""
}

// WithAnswerNote adds a note to the short answer and to the details.
func (b BoundCall) WithAnswerNote(note answer.Text) BoundCall {
	response := b.Answer
	b.Answer = func(ctx context.Context, asker Asker, targets []ops.Target) (answer.View, error) {
		view, err := response(ctx, asker, targets)
		view.Notes = slices.Insert(slices.Clone(view.Notes), 0, note)
		if view.Short != nil {
			view.Short = new(view.Short.WithNotes(note))
		}
		return view, err
	}
	return b
}
