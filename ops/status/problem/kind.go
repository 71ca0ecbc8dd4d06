package problem

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Kind names one kind of problem in the configuration, in metrics and in the audit record.
//
// To add one, pass its Definition to declare in a new file, and let a check report it.
type Kind string

// Definition is all that alarms and answers know about a kind.
type Definition struct {
	Kind         Kind
	Rank         int // messages list the lowest first
	Urgency      Urgency
	IsAboutDbbot bool // dbbot cannot do its own work
	// MayFailRequests means that it explains a failing application, although customers do not always notice it.
	MayFailRequests bool
	// IsDerived means that dbbot derives the problem from requests and tasks when somebody asks. It has no rule and no
	// alarm, because those have their own messages.
	IsDerived bool

	// RaiseDelay is how long the problem must last before it counts. A value of one moment, such as a number of
	// connections, must be too high in two checks.
	RaiseDelay time.Duration
	// ClearDelay is how long the problem must be absent before its alarm is over. So a problem that comes and goes is
	// one alarm and not ten.
	ClearDelay time.Duration

	Name           string // of its rule
	Headline       string // %s is the database
	PluralHeadline string // %s is "3 databases"; empty if Headline fits
	Past           string // a sentence without full stop, for a problem that has ended

	Variants map[string]Variant // by the Variant of a problem, or else by its Topic

	Rule            string // continues "Alarm if"; empty if that depends on the database's settings
	NeedsQueries    bool   // it is checked only where dbbot queries the database regularly anyway
	NeedsMigrations bool   // it is checked only where a folder of migrations is configured
	NeedsProduction bool   // it is normal in other environments
	HasOwnTask      bool   // only that task closes it, so reading the status again does not help
	HasOwnMessage   bool   // databases do not share its alarm, because each has its own details and buttons
	IsPerTopic      bool   // each topic of the status is a problem of its own
	MayBeIntended   bool   // its alarm has a button with which an approver closes it

	// CriticalFinding is the id of a finding of the server's status. If set, it is the check: the problem is open while
	// that finding is critical.
	CriticalFinding string
	ShownBy         string    // the id of another finding that says the same
	Section         ops.Topic // where the details of a status have it; the default is the open alarms
	Explains        []string  // ids of findings that are its consequence, and join its paragraph
	Hides           []string  // ids of findings whose advice is wrong while it is open
	Subjects        []Subject // answers about them begin with it
	ErrorCodes      []string  // SQLSTATEs of the errors that it can cause

	Question        string                         // the path of the question that helps first
	MoreSuggestions func(Problem) []ops.Suggestion // buttons after the problem's own; may be nil
}

// Variant gives some problems of a kind their own severity and words. People hear of them as of the others.
type Variant struct {
	Severity ops.Severity
	Headline string // %s is the database, or "3 databases"
	Past     string
}

// Urgency says how people hear of a problem.
type Urgency int

// The urgencies, the lowest first.
const (
	Silent         Urgency = iota + 1 // a warning in answers, without a message in the channel
	CanWait                           // a warning, whose alarm mentions nobody and has no reminders
	Urgent                            // critical: somebody must act soon
	StopsCustomers                    // critical: customers probably cannot use the application
)

// Subject is what a group of questions is about. It is the id of their topic.
type Subject string

// The subjects whose answers are never green while one of their problems is open.
const (
	Backups    Subject = "backups"
	Migrations Subject = "migrations"
)

const (
	// untilNextCheck is shorter than the minute between two checks, because these are not exactly on time.
	untilNextCheck = 50 * time.Second
	// untilSecondCheck lets an alarm end with the second check after the first good one.
	untilSecondCheck = time.Minute + untilNextCheck
)

// definitions is sorted by rank. It changes only while the package is initialized.
var definitions []Definition

func declare(d Definition) Kind {
	definitions = append(definitions, d)
	slices.SortStableFunc(definitions, func(a, b Definition) int { return a.Rank - b.Rank })
	return d.Kind
}

// ListKinds returns all kinds, the most urgent first.
func ListKinds() []Definition { return slices.Clone(definitions) }

// ListRules returns the kinds that dbbot checks in the background, the most urgent first.
func ListRules() []Definition {
	return slices.DeleteFunc(ListKinds(), func(d Definition) bool { return d.IsDerived })
}

// Definition also has words for a kind that a newer instance has stored during an upgrade.
func (k Kind) Definition() Definition {
	if d, isKnown := ops.Find(definitions, func(d Definition) bool { return d.Kind == k }); isKnown {
		return d
	}
	return Definition{
		Kind: k, Urgency: Urgent, Question: "status",
		Name: "Problem", Headline: "There is a problem on %s", Past: "There was a problem",
	}
}

// AbsentFrom returns the result of a check that has found nothing wrong. It closes the problem.
func (k Kind) AbsentFrom(database string) Problem { return Problem{Database: database, Kind: k} }

func (k Kind) IsUrgent() bool { return k.Definition().Urgency >= Urgent }

func (k Kind) AffectsCustomers() bool { return k.Definition().Urgency == StopsCustomers }

// CanFailRequests reports whether such a problem can be the cause of a failing health endpoint.
func (k Kind) CanFailRequests() bool {
	return k.Definition().MayFailRequests || k.AffectsCustomers() && k != EndpointFailing
}

func (k Kind) Severity() ops.Severity {
	if k.IsUrgent() {
		return ops.Critical
	}
	return ops.Warning
}
