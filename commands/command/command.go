package command

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// CommandInfo declares a command. The help, the suggestions after a typing error, the policy check, the README's table and the golden
// catalogue are derived from this declaration.
type CommandInfo struct {
	Path          string // the words after /db, for example "migrate up"
	Chapter       string // the chapter of /db help that lists the command: one of HelpChapters
	HelpParent    string // the path of a more important command: the short list shows only that, and its page names this one
	ArgInsidePath bool   // the first argument follows the path's first word: "restore <id> into <name>"
	Args          []Arg
	Risk          ops.Risk
	Effect        Effect
	Needs         Requirement
	ButtonText    string   // names its buttons if "Show" or "Request" and the path do not read well
	Aliases       []string // other names that people type, for example "slow queries"; those of a Change are only offered as suggestions
	Summary       string   // one line without a full stop
	Example       string   // what people type after /db
	OnlyInSlack   bool     // neither terminals nor coding agents may use it
}

// FirstWord returns the word with which the path begins. Related commands share it.
func (c CommandInfo) FirstWord() string {
	word, _, _ := strings.Cut(c.Path, " ")
	return word
}

// Effect says what a Change does to migrations or releases. The timeline, the weekly message and the checks after a change
// select requests by it.
type Effect int

const (
	RunsMigrations        Effect = iota + 1
	EditsMigrationHistory        // or dbbot's own notes about it, without running a migration
	ChangesLiveCode
	ChangesBuildChecks
)

// Requirement is what must be configured for a command. The help hides commands that can do nothing here.
type Requirement int

const (
	NeedsBackups Requirement = iota + 1
	NeedsProvider
	NeedsBackupsOrProvider
	NeedsMigrations
	NeedsApp
	NeedsEndpoints
	NeedsQueries
	NeedsRedis
	NeedsAgents
	NeedsRequests
)

// EffectOf returns the effect of a request's command.
func EffectOf(r approval.Request) Effect { return FindInfo(r.Command).Effect }

func (e Effect) ConcernsMigrations() bool { return e == RunsMigrations || e == EditsMigrationHistory }
func (e Effect) ConcernsReleases() bool   { return e == ChangesLiveCode || e == ChangesBuildChecks }

// Arg declares an argument. The usage shows arguments in the order of their declaration.
type Arg struct {
	Name     string
	Kind     ArgKind
	Optional bool
	Hint     string // half a sentence for the help
}

type ArgKind string

const (
	DatabaseArg    ArgKind = "database"  // a configured database; the default is the only possible one
	DatabasesArg   ArgKind = "databases" // a configured database; the default is all of them
	AppArg         ArgKind = "app"       // a configured application; the default is the only possible one
	CommandArg     ArgKind = "command"   // the path of a command: one or more words
	WordArg        ArgKind = "word"
	PointInTimeArg ArgKind = "point"   // a name, a day, a time, or "2h" ago; a request stores all but names as times
	NumberArg      ArgKind = "number"  // a whole number, zero or more
	HoursArg       ArgKind = "hours"   // a duration as a whole number of hours: 24, 24h, 7d or 2w
	MinutesArg     ArgKind = "minutes" // a duration as a number of minutes: 30, 30m, 2h or 1d
	PeriodArg      ArgKind = "period"  // a day, or a time until now: yesterday, 30d, "since monday"; no bare number
	FlagArg        ArgKind = "flag"    // the argument's own name, typed or not; always optional
	ToArg          ArgKind = "to"      // the word after "to"; always optional
	FromArg        ArgKind = "from"    // the word after "from"; always optional
	TablesArg      ArgKind = "tables"  // one or more names, separated by commas or spaces
	AddressArg     ArgKind = "address" // a server's address, as a URL or as name=value words; takes the rest of the line
	NamedArg       ArgKind = "named"   // name=value; never required; only buttons set it, unless it is marked Optional
)

// Asker is the person who sent a command, with rights that the bot has just checked.
type Asker struct {
	Person        ops.Person
	AtTerminal    bool     // works on dbbot's own machine; dbbot did not look the person up in Slack
	HasComplained bool     // typed that something does not work, instead of a command or a question
	IsGuessed     bool     // typed a sentence, from which dbbot has guessed the command
	Groups        []string // the policy's groups to which the person certainly belongs
	// ComplaintDatabases are those that the complaint is about. It is empty if that may be any database.
	ComplaintDatabases []string
	// WantsOnlyProblems replaces the answer by one line about a critical problem. It is empty if there is none.
	WantsOnlyProblems bool
	// PartialAnswer takes the reports that are ready before the whole answer. It may be nil.
	PartialAnswer *PartialAnswer
	// CheckPermission says whether the person may run commands of this risk on a database. If not, explanation is the reason. If so,
	// explanation is the condition ("if one of leads approves"), or empty.
	CheckPermission func(risk ops.Risk, target ops.Target) (allowed bool, explanation string)
	// IsDeactivated reports whether Slack says that a member has left. It is nil at a terminal.
	IsDeactivated func(user string) bool
	// ListMembers returns the ids of the people in the policy's groups who can use dbbot. It is nil at a terminal.
	ListMembers func(groups []string) []string
	// SendFile gives a file to this person alone. It is nil if the asker cannot receive files, like a coding agent.
	SendFile func(ctx context.Context, file File) error
}

// File is a result that is too large for an answer.
type File struct {
	Name    string // with its extension
	Title   string
	Content io.Reader
	Size    int // in bytes

	Alternative string // says how to get the data if Slack refuses the file
}

// Question is a command that only reads. dbbot answers at once, and only to the person who asked.
type Question[A any] struct {
	CommandInfo
	// Parse converts the values to arguments, without I/O. It also returns the databases that the question reads: none, one or
	// several. The bot checks the permission for each of them before it calls Answer.
	Parse func(Values) (A, []ops.Target, error)
	// Answer gets only those databases that the asker may read, in the order of Parse.
	Answer func(ctx context.Context, asker Asker, args A, targets []ops.Target) (answer.View, error)
}

// remainingTimeReporter adds the estimated remaining time of a phase to its name.
type remainingTimeReporter struct {
	forward     ops.Progress
	now         func() time.Time
	phase       string
	phaseStart  time.Time
	doneAtStart int64
}

// WithRemainingTime adds text like "about 2 minutes left" to phases with a known total.
func WithRemainingTime(forward ops.Progress) ops.Progress {
	p := &remainingTimeReporter{forward: forward, now: time.Now}
	return p.reportProgress
}

// reportProgress needs no lock, because only one goroutine at a time calls a Progress.
func (r *remainingTimeReporter) reportProgress(phase string, done, total int64) {
	now := r.now()
	if phase != r.phase {
		r.phase, r.phaseStart, r.doneAtStart = phase, now, done
	}
	elapsed, doneInPhase := now.Sub(r.phaseStart), done-r.doneAtStart
	if total > done && doneInPhase > 0 && elapsed >= answer.MinPhaseDuration {
		remaining := time.Duration(float64(elapsed) * float64(total-done) / float64(doneInPhase))
		phase += ", " + formatRemainingTime(remaining)
	}
	r.forward(phase, done, total)
}

// formatRemainingTime rounds more for longer times, because the estimate is not exact.
func formatRemainingTime(d time.Duration) string {
	switch {
	case d < 10*time.Second:
		return "a few seconds left"
	case d < 55*time.Second:
		return fmt.Sprintf("about %d seconds left", int(d.Round(10*time.Second).Seconds()))
	case d < 90*time.Second:
		return "about a minute left"
	case d < 90*time.Minute:
		return fmt.Sprintf("about %d minutes left", int(d.Round(time.Minute).Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("about %d hours left", int(d.Round(time.Hour).Hours()))
	}
	return "days left"
}

// Change is a command that modifies something. It always needs a plan, because people approve the plan.
type Change[A, P any] struct {
	CommandInfo
	// Parse converts the values to arguments, without I/O.
	Parse func(Values) (A, ops.Target, error)
	// Redirect returns the call of another change that does the work for these arguments, with its own risk and
	// approvals. It returns the zero value if there is none. It may be nil.
	Redirect func(ctx context.Context, args A) (ops.CommandCall, error)
	// Plan only reads. It returns an *ops.Error if there is nothing to do or the change cannot succeed.
	Plan func(ctx context.Context, args A) (PlannedChange[P], error)
	// LimitToPlan returns the arguments for the check before the run, so that work which has appeared since the request
	// stays out of the new plan. It may be nil.
	LimitToPlan func(args A, approved P) A
	// DescribeDifference says in a sentence why a new plan differs from the approved one. It may be nil or return "".
	DescribeDifference func(was, is P) string
	// ApprovalCovers returns true if the approval of one plan allows another one, for example because only the number of rows
	// differs. If it is nil, the plans must be identical.
	ApprovalCovers func(was, is P) bool
	// Run is the only function that changes anything. A panic counts as a failure, and ops.ErrOutcomeUnclear means that the outcome is
	// unknown. If ctx ends, Run stops and reports how far it came. Everything that it stores in the database carries the request's
	// number, so that InspectOrphaned can find it. Facts for later decisions belong in the view's Result.
	Run func(ctx context.Context, request approval.Request, plan P, progress ops.Progress) (answer.View, error)
	// InspectOrphaned finds out what a Run did whose process died. It changes nothing, except that it may end a session that this
	// Run left behind. If it returns an error, the outcome counts as unclear.
	InspectOrphaned func(ctx context.Context, request approval.Request, plan P) (ChangeOutcome, answer.View, error)
}

// PlannedChange is a plan together with the view that approvers see.
type PlannedChange[P any] struct {
	// Plan is plain data. The same request on an unchanged database must give the same JSON. Requests survive upgrades of dbbot, so
	// a new field must be omitempty, and its zero value must mean the old behaviour.
	Plan             P
	View             answer.View
	DatabaseIdentity approval.DatabaseIdentity // the real server and database, whatever their name in the configuration
	Severe           bool                      // the check found a severe problem, for which the policy may require more approvals
}

// ChangeOutcome is what InspectOrphaned found out.
type ChangeOutcome string

const (
	ChangeDone    ChangeOutcome = "whole"
	ChangeNotDone ChangeOutcome = "nothing"
	ChangePartial ChangeOutcome = "partly"  // some steps are done, and the others have left nothing
	ChangeUnclear ChangeOutcome = "unclear" // a person must check
)

// Values are the arguments of one call. Optional arguments may be absent.
type Values struct {
	Targets []ops.Target
	Args    ops.Args

	HasDefaultDatabase bool // the person has named no database, and dbbot has chosen one of several
}

// Databases returns the databases of a DatabaseArg or DatabasesArg. For a DatabasesArg without a name it returns all configured
// ones.
func (v Values) Databases() []ops.Target { return v.Targets }

// Word returns the argument with this name, or "" if it is absent. For a database it returns the configured name, for a command its
// path or the beginning of the path.
func (v Values) Word(name string) string {
	switch value := v.Args[name].(type) {
	case string:
		return value
	case []string:
		return strings.Join(value, ", ")
	}
	return ""
}

func (v Values) Number(name string) (n int, ok bool) {
	n, ok = v.Args[name].(int)
	return n, ok
}

func (a Asker) IsAllowed(risk ops.Risk, target ops.Target) bool {
	allowed, _ := a.CheckPermission(risk, target)
	return allowed
}

// Usage formats a command with its arguments for the help: "status [database]", "cancel <pid> <database> [-- reason]".
func (c CommandInfo) Usage() string {
	var words []string
	for _, arg := range c.Args {
		switch {
		case arg.Kind == ToArg || arg.Kind == FromArg:
			words = append(words, "["+string(arg.Kind)+" <"+arg.Name+">]")
		case arg.Kind == NamedArg && arg.Optional:
			words = append(words, "["+arg.Name+"=…]")
		case arg.Kind == NamedArg: // only buttons fill it in
		case arg.Optional || arg.Kind == DatabasesArg || arg.Kind == FlagArg:
			words = append(words, "["+arg.Name+"]")
		default:
			words = append(words, "<"+arg.Name+">")
		}
	}
	if c.Risk != ops.RiskRead {
		words = append(words, "[-- reason]")
	}
	return c.joinPathAndArgs(words)
}

// joinPathAndArgs puts the arguments after the path. If ArgInsidePath is set, the first argument follows the path's first word.
func (c CommandInfo) joinPathAndArgs(args []string) string {
	if !c.ArgInsidePath || len(args) == 0 {
		return strings.Join(append([]string{c.Path}, args...), " ")
	}
	first, last, _ := strings.Cut(c.Path, " ")
	return strings.Join(append([]string{first, args[0], last}, args[1:]...), " ")
}

// FindChoiceArg returns the name of the argument that lists a word among its few values, like "open|mine|all".
func (c CommandInfo) FindChoiceArg(text string) string {
	for _, arg := range c.Args {
		values := strings.Split(arg.Name, "|")
		if len(values) > 1 && slices.Contains(values, strings.ToLower(text)) {
			return arg.Name
		}
	}
	return ""
}

func (c CommandInfo) TakesDuration() bool { return c.HasArg(HoursArg) || c.HasArg(MinutesArg) }

// HelpChapters are the chapters of the help, in the order of the list. They are the reasons why people come.
var HelpChapters = []string{
	"How it is", "Slow or stuck", "Size and upkeep", "Before production", "Applications", "Migrations", "One statement", "Backups", "Restoring",
	"Back in time", "Who did what", "dbbot itself",
}

func (c CommandInfo) SummaryLine() answer.Text {
	return answer.Text{answer.LiteralSpan(strings.TrimSuffix(c.Usage(), " [-- reason]")), {Text: ": " + c.Summary}}
}

// RiskTexts explains the risks.
var RiskTexts = map[ops.Risk]string{
	ops.RiskRead:    "only reads",
	ops.RiskOperate: "no schema change and no data loss",
	ops.RiskChange:  "changes rows, schema or live code",
	ops.RiskDestroy: "can lose data or state",
}

// maxPathWords is the maximum number of words in a command's path.
const maxPathWords = 3

func (c CommandInfo) HasArg(kind ArgKind) bool {
	return slices.ContainsFunc(c.Args, func(arg Arg) bool { return arg.Kind == kind })
}
