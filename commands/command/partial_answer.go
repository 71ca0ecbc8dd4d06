package command

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// PartialAnswer collects the reports of a question while it runs. If the question takes long, the bot shows them, so that
// a database that hangs does not hold up the others. Its methods are safe for concurrent use.
type PartialAnswer struct {
	targets   []ops.Target
	hasReport chan struct{}

	mu           sync.Mutex
	question     ReportQuestion
	buildReports map[ops.Target]func() Report
	buildPreview func() answer.View // replaces the reports; may be nil
}

type partialAnswerKey struct{}

// WithPartialAnswer returns a context in which SetPreview reaches p.
func WithPartialAnswer(ctx context.Context, p *PartialAnswer) context.Context {
	return context.WithValue(ctx, partialAnswerKey{}, p)
}

// SetPreview stores what a plan knows before its slow checks. It does nothing if nobody waits for a partial answer.
func SetPreview(ctx context.Context, buildPreview func() answer.View) {
	p, _ := ctx.Value(partialAnswerKey{}).(*PartialAnswer)
	p.update(func() { p.buildPreview = buildPreview })
}

func NewPartialAnswer(targets []ops.Target) *PartialAnswer {
	return &PartialAnswer{targets: targets, hasReport: make(chan struct{}), buildReports: map[ops.Target]func() Report{}}
}

// SetReport stores what is known about a database. Most questions end before anybody sees it, so buildReport runs only on
// demand. SetReport does nothing if p is nil.
func (p *PartialAnswer) SetReport(question ReportQuestion, target ops.Target, buildReport func() Report) {
	p.update(func() {
		p.question = question
		p.buildReports[target] = buildReport
	})
}

func (p *PartialAnswer) update(change func()) {
	if p == nil {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.buildReports) == 0 && p.buildPreview == nil {
		close(p.hasReport)
	}
	change()
}

// HasReport returns a channel that is closed when the first report or a preview arrives.
func (p *PartialAnswer) HasReport() <-chan struct{} { return p.hasReport }

func (p *PartialAnswer) HasPreview() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.buildPreview != nil
}

// BuildView returns a short answer without buttons. It needs a report or a preview.
func (p *PartialAnswer) BuildView() answer.View {
	p.mu.Lock()
	question, buildReports := p.question, maps.Clone(p.buildReports)
	buildPreview := p.buildPreview
	p.mu.Unlock()
	if buildPreview != nil {
		return buildPreview()
	}

	reports := ops.Map(p.targets, func(target ops.Target) Report {
		if buildReport, isRead := buildReports[target]; isRead {
			return buildReport()
		}
		unread := &ops.Error{Message: "not read yet", Cause: postgres.ErrNotQueried}
		return Report{ReportHeader: postgres.ReportHeader{Target: target, At: time.Now(), Down: unread}}
	})
	return WithoutButtons(*question.ViewOfSeveral("", reports).Short)
}

// ReadReports reads the targets in parallel, and adds each report to the asker's partial answer when it arrives.
func (rq ReportQuestion) ReadReports(asker Asker, targets []ops.Target, read func(ops.Target) Report) []Report {
	return ops.MapParallel(targets, func(target ops.Target) Report {
		report := read(target)
		asker.PartialAnswer.SetReport(rq, target, func() Report { return report })
		return report
	})
}
