// Package restorepoint is the contract for services that can restore a database to an earlier time. It covers what can be restored, a
// restore point before a change, a copy of earlier data, and a restore in place. Each provider has its own package
// next to this one. Start with Service in restorepoint.go.
//
// Its tests are in ops/platform.
package restorepoint

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/rest"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// Service is the provider of one database's server or branch. All errors are *ops.Error. A Service requests each change at most once. If
// the answer is lost, it reads the state to find out what happened. If that is impossible, errors.Is finds ops.ErrOutcomeUnclear.
type Service interface {
	// ReadHistory reads what can be restored, and which copies dbbot has made there.
	ReadHistory(ctx context.Context) (History, error)
	// EnsureCanRestoreNow creates a restore point. now is the database's own time.
	EnsureCanRestoreNow(ctx context.Context, name string, now time.Time, report ProgressFunc) (Point, error)
	// CreateCopy creates a copy of earlier data. It does not touch the live data.
	CreateCopy(ctx context.Context, point Point, name string, report ProgressFunc) error
	// DeleteCopy deletes a copy for good. It refuses to delete anything that dbbot did not create.
	DeleteCopy(ctx context.Context, name string) error
	// RestoreInPlace replaces the live data by earlier data. If point has the name of a copy, it restores the data of that copy. If the result
	// of ReadHistory has RetainsPresentState, the present data stay as a copy with the name retainedCopy.
	RestoreInPlace(ctx context.Context, point Point, retainedCopy string, report ProgressFunc) error
}

// ResumableService is a Service whose RestoreInPlace takes several steps. If the process died between steps that leave the live database
// unreachable, ResumeRestore finishes the restore. Otherwise it only reads.
type ResumableService interface {
	ResumeRestore(ctx context.Context) error
}

type Point struct {
	Name        string    `json:"name,omitempty"` // name of the snapshot; empty if the point is only a time
	At          time.Time `json:"at"`
	ExpiresAt   time.Time `json:"until,omitzero"` // zero if it never expires, or if that is unknown
	IsAutomatic bool      `json:"-"`              // the service created it by its own schedule
}

// History says what a service can restore now.
type History struct {
	Service             string    // "Neon"
	Scope               string    // what the service can only restore as a whole: "the branch main of shop"
	Plan                string    // the customer's plan; may be empty
	EarliestMoment      time.Time // every moment since then can be restored; zero if only Points can
	LatestMoment        time.Time // the newest moment that can be restored
	Points              []Point   // snapshots and backups, the newest first
	Copies              []Copy    // copies by dbbot, the newest first
	Databases           []string  // all databases that RestoreInPlace replaces, also others than the requested one
	IsWholeServer       bool      // RestoreInPlace replaces the whole server, and Databases may be incomplete
	NewPointKind        PointKind // what EnsureCanRestoreNow would create now
	NoCopyReason        string    // a sentence: why CreateCopy is impossible; empty if it is possible
	NoRestoreReason     string    // a sentence: why RestoreInPlace is impossible; empty if it is possible
	CopyCost            string    // a sentence about the price and the duration of a copy; empty if both are negligible
	OutageWarning       string    // a sentence about what a restore means for connected applications; empty if it only takes some seconds
	RetainsPresentState bool      // RestoreInPlace keeps the present data as a copy; otherwise dbbot takes a backup first
}

type PointKind string

// The kinds. With NoPoint, the service cannot create restore points, and dbbot takes a backup instead.
const (
	NoPoint       PointKind = ""
	SnapshotPoint PointKind = "snapshot" // has a name, and can be kept longer than the history
	TimePoint     PointKind = "time"     // a moment in the service's history; costs nothing
)

// Copy is a branch or an instance that dbbot created from earlier data.
type Copy struct {
	Name           string
	CreatedAt      time.Time
	NoDeleteReason string // a sentence: why the service cannot delete it now; empty if it can
	IsBeingCreated bool   // the service is still creating it, also if nobody waits
	Host           string // the passwords may differ from the live ones; empty if not known yet
}

// The names show the purpose of a copy, also after a restart of dbbot, and to people who see it in the provider's console.
const (
	pointPrefix     = "dbbot-"
	temporaryPrefix = "dbbot-look-"
	retainedPrefix  = "dbbot-kept-"
)

// TemporaryCopyTTL is how long a temporary copy exists.
const TemporaryCopyTTL = 24 * time.Hour

// PointName returns the name of a request's restore point. The time in it distinguishes installations of dbbot that share a project.
func PointName(request int64, requestedAt time.Time) string {
	return formatName(pointPrefix, request, requestedAt)
}

// TemporaryCopyName returns the name of a copy that a request creates to read earlier data.
func TemporaryCopyName(request int64, requestedAt time.Time) string {
	return formatName(temporaryPrefix, request, requestedAt)
}

// RetainedCopyName returns the name of the copy with the data that a request replaces.
func RetainedCopyName(request int64, requestedAt time.Time) string {
	return formatName(retainedPrefix, request, requestedAt)
}

func formatName(prefix string, request int64, requestedAt time.Time) string {
	return fmt.Sprintf("%s%d-%s", prefix, request, requestedAt.UTC().Format("20060102-150405"))
}

// IsCopyName reports whether dbbot gave this name to a copy.
func IsCopyName(name string) bool {
	return strings.HasPrefix(name, temporaryPrefix) || strings.HasPrefix(name, retainedPrefix)
}

// IsTemporary reports whether the copy is for reading earlier data. All others keep data that a restore replaced.
func (c Copy) IsTemporary() bool { return strings.HasPrefix(c.Name, temporaryPrefix) }

func (h History) HasCopy(name string) bool {
	return slices.ContainsFunc(h.Copies, func(c Copy) bool { return c.Name == name })
}

func (h History) IsCopyBeingCreated(name string) bool {
	return slices.ContainsFunc(h.Copies, func(c Copy) bool { return c.Name == name && c.IsBeingCreated })
}

// FindPoint returns the restore point with this name, or the copy with this name as a point.
func (h History) FindPoint(name string) (point Point, ok bool) {
	if i := slices.IndexFunc(h.Points, func(point Point) bool { return point.Name == name }); i >= 0 {
		return h.Points[i], true
	}
	if i := slices.IndexFunc(h.Copies, func(c Copy) bool { return c.Name == name }); i >= 0 {
		return Point{Name: name, At: h.Copies[i].CreatedAt}, true
	}
	return Point{}, false
}

// CanRestoreMoment reports whether the service keeps the history of this moment, so that no snapshot is necessary.
func (h History) CanRestoreMoment(moment time.Time) bool {
	return !h.EarliestMoment.IsZero() && !moment.Before(h.EarliestMoment)
}

// KeepsNewPointForWeek reports whether a new restore point certainly lasts that long. A service with a history may
// refuse a snapshot, so only the history counts there.
func (h History) KeepsNewPointForWeek() bool {
	const minWindow = 7*24*time.Hour - time.Hour // services store the latest minutes with a delay
	if h.EarliestMoment.IsZero() {
		return h.NewPointKind == SnapshotPoint
	}
	return h.NewPointKind != NoPoint && h.LatestMoment.Sub(h.EarliestMoment) >= minWindow
}

// minSafeWindow is the time from Friday evening to Monday morning. People who break something before a weekend find it afterwards.
const minSafeWindow = 62 * time.Hour

// Finding says whether the service keeps enough of the past.
func (h History) Finding(advisor hostvar.Advisor) ops.Finding {
	f := ops.Finding{Topic: ops.Topic{Title: "Backups of " + h.Service}, Severity: ops.OK}
	plan := ""
	if h.Plan != "" {
		plan = " on the plan " + h.Plan
	}
	window := h.LatestMoment.Sub(h.EarliestMoment)
	switch {
	case h.EarliestMoment.IsZero() && len(h.Points) == 0:
		f.Severity, f.Summary = ops.Critical, h.Service+" keeps no backups of "+h.Scope+plan
		f.Fix = ops.Words("Turn on backups at " + h.Service + ", or let dbbot take them: set " +
			advisor.Choose(hostvar.Backups, "backup: {store: …} for the database") + ".")
		f.Why = "Lost data cannot be recovered."
	case h.NoCopyReason != "" && h.NoRestoreReason != "":
		f.Severity, f.Summary = ops.Warning, h.Service+" keeps backups, but dbbot cannot restore them"+plan
		f.Fix, f.Why = ops.Words(h.NoRestoreReason), "In an emergency, someone must first find out how to restore them."
	case h.EarliestMoment.IsZero():
		age := ops.Duration(time.Since(h.Points[0].At)).String()
		f.Summary = h.Service + " keeps " + ops.FormatCount(len(h.Points), "backup") + ", the newest from " + age + " ago. No other moment can be restored"
	case window < minSafeWindow:
		f.Severity, f.Summary = ops.Warning, h.Service+" can only restore the last "+ops.Duration(window).String()+", less than a weekend"
		f.Fix, f.Why = ops.Words("Set the backup retention at "+h.Service+" to at least 3 days."),
			"A problem from Friday evening may be found only on Monday."
	default:
		f.Summary = h.Service + " can restore any moment of the last " + ops.Duration(window).String()
	}
	return f
}

type WaitTimes struct {
	CheckInterval    time.Duration // between two status checks
	StoreTimeout     time.Duration // for the service to store the history of a moment
	AppearTimeout    time.Duration // for a requested change to appear in the service's answers
	BusyTimeout      time.Duration // for other operations of the service to end
	HangWarningDelay time.Duration // after this time, people are told what to do about a change that does not end
	FinishTimeout    time.Duration // for the change to end
}

// ProgressFunc receives the progress of a change as half a sentence.
type ProgressFunc func(phase string)

// Change is a change at a provider that takes time, and how to check its progress.
type Change struct {
	Service       string // "Amazon"
	ConsoleHint   string // a sentence: where people see the progress, or what to do if the change hangs
	ResultName    string // what the change creates: "snapshot"
	Phase         string // progress message while dbbot waits
	RequestChange func(context.Context) error
	CheckProgress func(context.Context) (ChangeStatus, error)
	IsBusy        func(error) bool // reports whether a refusal only means that the service is busy, in addition to HTTP statuses; may be nil
	CanRepeat     bool             // requesting it twice does no harm, so RunChange repeats the request if the change does not appear
	MayEndUnseen  bool             // it may end between two status checks
}

type ChangeStatus int

// The statuses, in the order in which they occur.
const (
	ChangeNotSeen ChangeStatus = iota // also if the service does not show the change yet
	ChangeRunning
	ChangeDone
	ChangeFailed
)

// maxAttempts is how often RunChange requests a change with CanRepeat.
const maxAttempts = 3

// RunChange requests a change and waits for its end. If an earlier attempt has already started or finished the change, RunChange does not
// request it again. The first status checks follow each other quickly, so that short changes end without delay.
func (w WaitTimes) RunChange(ctx context.Context, report ProgressFunc, c Change) error {
	run := changeRun{WaitTimes: w, Change: c, startedAt: time.Now()}
	for check := 0; ; check++ {
		phase, isOver, err := run.advance(ctx)
		if isOver {
			return err
		}
		report(phase)
		if !ops.Sleep(ctx, w.delayAfter(check)) {
			if run.requests == 0 {
				return context.Cause(ctx)
			}
			return c.NewUnclearError(c.Service+" received the request, but dbbot stopped waiting for the result.", context.Cause(ctx))
		}
	}
}

// firstCheckDelay is the time between the first two status checks. It doubles up to WaitTimes.CheckInterval.
const firstCheckDelay = 250 * time.Millisecond

func (w WaitTimes) delayAfter(check int) time.Duration {
	return ops.Backoff(firstCheckDelay, w.CheckInterval, check)
}

type changeRun struct {
	WaitTimes
	Change
	startedAt     time.Time
	requestedAt   time.Time // of the last request
	requests      int       // requests that the service has accepted, or whose answer was lost
	hasLostAnswer bool      // to the last request
}

// advance checks the status and requests the change if that is necessary. It returns the progress message, or whether the run is over, with
// its result.
func (c *changeRun) advance(ctx context.Context) (phase string, isOver bool, err error) {
	status, err := c.CheckProgress(ctx)
	if err != nil && c.requests == 0 {
		return "", true, err
	}
	elapsed := time.Since(c.startedAt)
	if err == nil {
		hasNotAppeared := status == ChangeNotSeen && time.Since(c.requestedAt) > c.AppearTimeout
		switch {
		case status == ChangeDone:
			return "", true, nil
		case status == ChangeFailed:
			return "", true, c.NewUnclearError(c.Service+" started but could not finish.", nil)
		case status == ChangeNotSeen && c.requests == 0, hasNotAppeared && c.CanRepeat && c.requests < maxAttempts:
			return c.request(ctx, elapsed)
		case hasNotAppeared:
			return "", true, c.notAppearedError()
		}
	}
	if elapsed > c.FinishTimeout {
		return "", true, c.NewUnclearError(c.Service+" is still working on it.", err)
	}
	if status == ChangeRunning && elapsed > c.HangWarningDelay && c.HangWarningDelay > 0 {
		return c.Phase + ". This takes unusually long. " + c.ConsoleHint, false, nil
	}
	return c.Phase, false, nil
}

// request requests the change. Its results are those of advance.
func (c *changeRun) request(ctx context.Context, elapsed time.Duration) (phase string, isOver bool, err error) {
	err = c.RequestChange(ctx)
	c.hasLostAnswer = errors.Is(err, rest.ErrAnswerLost)
	if err == nil || c.hasLostAnswer {
		c.requestedAt = time.Now()
		c.requests++
		return c.Phase, false, nil
	}
	if !isServiceBusy(err) && (c.IsBusy == nil || !c.IsBusy(err)) {
		return "", true, err
	}
	if elapsed > c.BusyTimeout {
		return "", true, &ops.Error{Message: c.Service + " is busy with another change.", Hint: "Try again in half an hour.", Cause: err}
	}
	return "waiting for another change at " + c.Service, false, nil
}

// notAppearedError explains that the service has accepted the request but shows no sign of the change.
func (c *changeRun) notAppearedError() error {
	if c.MayEndUnseen {
		return c.NewUnclearError(c.Service+" accepted the request, but dbbot has not seen the "+c.ResultName+".", nil)
	}
	if c.hasLostAnswer {
		return &ops.Error{Message: c.Service + "'s answer was lost, and the " + c.ResultName + " does not exist.", Hint: "Request it again in a moment."}
	}
	return &ops.Error{Message: c.Service + " accepted the request, but the " + c.ResultName + " does not exist.", Hint: c.ConsoleHint}
}

func isServiceBusy(err error) bool {
	status := rest.RefusalStatus(err)
	return status == http.StatusTooManyRequests || status == http.StatusLocked
}

// NewUnclearError returns an error for a change if dbbot cannot find out whether it happened.
func (c Change) NewUnclearError(message string, err error) error {
	return &ops.Error{Message: message, Hint: c.ConsoleHint, Cause: errors.Join(ops.ErrOutcomeUnclear, err)}
}

// WaitUntilStored waits until the service can restore the data of a moment. Services store the history every few minutes.
func (w WaitTimes) WaitUntilStored(
	ctx context.Context, report ProgressFunc, service string, past History, moment time.Time, readPast func(context.Context) (History, error),
) error {
	if !past.CanRestoreMoment(moment) {
		return ops.NewError(ops.Textf("%s keeps no data from %v.", service, ops.Time(moment)),
			ops.Words("Set a longer backup retention there for next time."), nil)
	}
	startedAt := time.Now()
	for check := 0; past.LatestMoment.Before(moment); check++ {
		report("waiting until " + service + " has stored the latest data (takes minutes)")
		if time.Since(startedAt) > w.StoreTimeout {
			return ops.NewError(ops.Textf("%s has no stored data newer than %v.", service, ops.Time(past.LatestMoment)),
				ops.Words("Try again later, or choose an earlier time."), nil)
		}
		if !ops.Sleep(ctx, w.delayAfter(check)) {
			return context.Cause(ctx)
		}
		if latest, err := readPast(ctx); err == nil {
			past = latest
		}
	}
	return nil
}
