// Package gap describes what a review or a rehearsal has not checked, and why. Code decides from a gap's Part and Kind.
// All sentences are in kinds.go.
package gap

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Part says which evidence is missing.
type Part int

const (
	Untrusted  Part = iota + 1 // no database got the SQL
	Skipped                    // no rehearsal was begun, because none is configured or allowed
	Refused                    // the rehearsal ended before its first statement
	Stopped                    // it was interrupted, or the files need something that the copy lacks
	Comparison                 // the files have passed, but their effect on the application is unknown
	File                       // one file did not run; the later ones did
	Affected                   // values, policies or code that the files affect
	Facts                      // the sizes and the use of the real tables
	Rows                       // the files did not run on the rows of small tables
	Waits                      // no statement of the application ran beside the files
	Detail                     // the copy differs from the real database in a way that has stopped nothing
)

// Gap is one piece of missing evidence. Its Kind says which other fields it has. It is also an error, so that the step
// that meets it can return it.
type Gap struct {
	Part    Part
	Kind    Kind
	Objects []string // as people write them

	File         string // the name of a migration
	Line         int
	LaterFiles   int // after File, that did not begin
	Bytes, Limit int64
	Duration     time.Duration
	Message      string // PostgreSQL's, without row values
	Err          error  // only the words of an *ops.Error are shown

	Next *Gap // adds a cause or advice
}

// New returns a gap without a Part, which the caller adds with WithPart.
func New(kind Kind, objects ...string) *Gap { return &Gap{Kind: kind, Objects: objects} }

// WithPart returns a copy with this Part, or nil for nil.
func (g *Gap) WithPart(part Part) *Gap {
	if g == nil {
		return nil
	}
	placed := *g
	placed.Part = part
	return &placed
}

func (g *Gap) Error() string { return g.String() }

// String returns whole sentences for people, or "" for nil.
func (g *Gap) String() string {
	if g == nil {
		return ""
	}

	text := strings.NewReplacer(
		"{objects}", strings.Join(g.Objects, ", "),
		"{list}", strings.Join(g.Objects, "; "),
		"{names}", ops.JoinNames(g.Objects, len(g.Objects)),
		"{first}", g.describeFirstObject(),
		"{file}", ops.PrintableName(g.File),
		"{line}", fmt.Sprint(g.Line),
		"{bytes}", ops.Bytes(g.Bytes).String(),
		"{limit}", ops.Bytes(g.Limit).String(),
		"{seconds}", fmt.Sprintf("%.0f", g.Duration.Seconds()),
		"{duration}", ops.Duration(g.Duration).String(),
		"{message}", strings.TrimSuffix(g.Message, "."),
		"{error}", ops.ErrorMessage(g.Err, "See dbbot's log."),
		"{untried}", g.describeUntried(),
	).Replace(g.Kind.text)

	switch {
	case g.Kind.isFallback && g.Part == Rows: // the rehearsal on the schema has passed, so nobody needs to act
		text = ops.ErrorMessage(g.Err, text)
	case g.Kind.isFallback:
		text = ops.ErrorMessageWithHint(g.Err, text)
	}
	return strings.TrimSpace(text + " " + g.Next.String())
}

// describeFirstObject counts the others.
func (g *Gap) describeFirstObject() string {
	if len(g.Objects) < 2 {
		return strings.Join(g.Objects, "")
	}
	return g.Objects[0] + " and " + ops.FormatCount(len(g.Objects)-1, "other object")
}

// describeUntried continues the sentence about a limit.
func (g *Gap) describeUntried() string {
	const beginning = ", so dbbot did not try "
	switch {
	case g.Part == Rows:
		return ""
	case g.Part == Comparison:
		return beginning + "the application's statements and functions"
	case g.File == "":
		return beginning + "the files"
	}

	rest := beginning + "the rest of " + ops.PrintableName(g.File)
	if g.LaterFiles > 0 {
		rest += " and " + ops.FormatCount(g.LaterFiles, "later file")
	}
	return rest
}

// List has the gaps of one rehearsal or review. Its methods never change a list that it shares with a copy.
type List []*Gap

// Add ignores nil.
func (l *List) Add(part Part, g *Gap) {
	if g != nil {
		*l = append(slices.Clip(*l), g.WithPart(part))
	}
}

// Set replaces the gaps of a part. With nil, it only removes them.
func (l *List) Set(part Part, g *Gap) {
	*l = ops.Filter(*l, func(other *Gap) bool { return other.Part != part })
	l.Add(part, g)
}

// SetDetail replaces the gap of this kind. It does nothing without objects.
func (l *List) SetDetail(kind Kind, objects ...string) {
	if len(objects) > 0 {
		*l = ops.Filter(*l, func(g *Gap) bool { return g.Kind != kind })
		l.Add(Detail, New(kind, objects...))
	}
}

// Find returns the first gap of the first of these parts that has one, or nil.
func (l List) Find(parts ...Part) *Gap {
	for _, part := range parts {
		if g, isFound := ops.Find(l, func(g *Gap) bool { return g.Part == part }); isFound {
			return g
		}
	}
	return nil
}

func (l List) Has(parts ...Part) bool { return l.Find(parts...) != nil }

// FindKind returns nil if there is no such gap.
func (l List) FindKind(kind Kind) *Gap {
	g, _ := ops.Find(l, func(g *Gap) bool { return g.Kind == kind })
	return g
}

func (l List) HasKind(kind Kind) bool { return l.FindKind(kind) != nil }

// ListObjects returns those of the gap of this kind.
func (l List) ListObjects(kind Kind) []string {
	if g := l.FindKind(kind); g != nil {
		return g.Objects
	}
	return nil
}

// FindMain returns the most important of the gaps that keep a verdict from being OK, or nil.
func (l List) FindMain() *Gap {
	return l.Find(Refused, Untrusted, Stopped, Comparison, File, Affected, Skipped)
}

// FindError returns the error behind the gap of a part, or nil.
func (l List) FindError(part Part) error {
	if g := l.Find(part); g != nil {
		return g.Err
	}
	return nil
}
