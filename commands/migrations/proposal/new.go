package proposal

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review"
)

// Input is all that dbbot has read about some files.
type Input struct {
	Target ops.Target
	Set    planner.MigrationSet
	Server apply.Server
	Review review.Result

	// These are about other things than the SQL, such as the folder and other databases.
	Harms    []Harm
	Changes  []Note
	Evidence []Note

	WayBack           WayBack
	MayOverwrite      bool // values that dbbot does not save
	AwaitsMeasurement bool
}

// New decides what people must know about the files. It reads nothing but the clock.
func New(in Input) Proposal {
	r := in.Review
	p := Proposal{
		Target:  in.Target,
		Commit:  in.Set.Commit,
		Titles:  newTitles(r, in.Set),
		Files:   listFiles(r, in.Target),
		Harms:   slices.Concat(ListHarms(r), in.Harms),
		Gaps:    listGaps(r),
		Changes: describeChanges(r, in.Target),
		WayBack: in.WayBack,
		Holders: listHolders(r.Findings),
		Missing: listMissingEvidence(r),

		AwaitsMeasurement: in.AwaitsMeasurement,
	}
	answer.SortWorstFirst(p.Harms, func(h Harm) ops.Severity { return h.Level })
	for _, holder := range p.Holders {
		const format = "To end the session: /db terminate %d %s."
		line := answer.Textf(format, holder.Session.PID, command.QuoteArg(in.Target.Database))
		p.Harms = append(p.Harms, NewHarms(NewDetails(RisksTopic, ops.NoSeverity, line)...)...)
	}
	p.Changes.Notes = slices.Concat(in.Changes, p.Changes.Notes)

	isHarmless := p.Verdict() == ops.OK && !slices.ContainsFunc(r.Findings, isAllowed)
	p.Evidence = slices.Concat(
		describeExecution(r, in.Set.Tool, in.Server),
		describeTrial(in, isHarmless),
		describeLiveStatements(r),
		in.Evidence,
	)

	// Green would suggest that dbbot has checked everything.
	for i, note := range p.Evidence {
		p.Evidence[i].Level = p.Missing.WithdrawOK(note.Level)
	}
	for i, file := range p.Files {
		p.Files[i].Level = p.Missing.WithdrawOK(file.Level)
	}
	return p
}

// NewUnchecked has only the files and their title, for the time before the review.
func NewUnchecked(target ops.Target, steps []apply.PreparedStep) Proposal {
	r := review.Result{Evidence: review.Evidence{TracedSteps: review.ToParsedSteps(steps)}}
	p := Proposal{Target: target, Files: listFiles(r, target)}
	p.Titles.Change, _ = FormatTitles(r)
	p.Changes.List = ListChanges(r.TracedSteps, r)
	return p
}
