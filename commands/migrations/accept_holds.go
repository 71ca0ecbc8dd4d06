package migrations

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// acceptableHold is a reason for which a release waits until somebody accepts it.
type acceptableHold struct {
	release.WaitingCommit
	openNames []string // what the history must still have as accepted, so that the hold ends
}

// listAcceptableHolds returns each hold once. The migration history alone does not show all of them.
func (t Tools) listAcceptableHolds(ctx context.Context, d DatabaseMigrations) (holds []acceptableHold, _ error) {
	gates := t.Databases[d.Target.Database].ReleaseGates
	if len(gates) == 0 || t.TaskRecords == nil {
		return nil, nil
	}
	record, err := release.Records.Read(ctx, t.TaskRecords, d.Target.Database)
	if err != nil {
		return nil, err
	}

	for _, commit := range record.Value.ListNewestHolds(gates) {
		names := ops.Filter(commit.ListAcceptableNames(), func(name string) bool {
			isPending := slices.Contains(planner.Names(d.Status.Pending), name) // to accept it would defer it
			return (!isPending || d.Status.IsWaitingForTool()) && !d.Status.IsAccepted(name)
		})
		isSame := func(other acceptableHold) bool { return slices.Equal(other.openNames, names) }
		if len(names) > 0 && !slices.ContainsFunc(holds, isSame) {
			holds = append(holds, acceptableHold{WaitingCommit: commit, openNames: names})
		}
	}
	return holds, nil
}

// concernsFile reports whether the hold's message names a migration.
func (a acceptableHold) concernsFile(m planner.Migration) bool {
	return slices.Contains(slices.Concat(a.openNames, a.Names, a.OldNames, a.HistoryNames), m.Name)
}

func (a acceptableHold) describe() answer.Text {
	commit := planner.Commit{ID: a.ID}.ShortID()
	return answer.Textf("Commit %v waits. %s", answer.LiteralSpan(commit), DescribeHold(a.Decision))
}

// identifyHold returns the value of command.ShownHoldArg. Later commits that wait for the same reason have the same.
func identifyHold(d release.Decision) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %q", d.Hold, d.Names))
	return fmt.Sprintf("%x", sum[:4])
}

// SuggestAcceptAndRelease ends one hold, and accepts nothing else. Its name states the consequence, because most
// policies accept files without an approval.
func SuggestAcceptAndRelease(database string, d release.Decision) ops.Suggestion {
	call := newScopedAcceptCall(database, command.AcceptRelease)
	if d.Hold == release.MissingMigration {
		call = command.MigrateAcceptInfo.Call(database, command.AcceptModelsArg.Name)
	}
	if len(d.Names) > 0 {
		call.Args[command.ShownHoldArg.Name] = identifyHold(d)
	}
	return ops.Suggestion{Name: "Accept and release", Call: call}
}

// MayEndHold reports whether a request accepts what a release waits for.
func MayEndHold(r approval.Request) bool {
	scope := ops.ParseCommandCall(r.EncodedCall).Args[command.AcceptScopeArg.Name]
	isOfOtherSubject := scope == command.AcceptFiles || scope == command.AcceptDrift
	return r.Command == command.MigrateAcceptInfo.Path && !isOfOtherSubject
}

// addHolds adds the harm and the consequence to the plan of an acceptance.
func (h *historyEdit) addHolds(holds []acceptableHold) {
	h.HoldReasons = ops.Map(holds, func(hold acceptableHold) string { return DescribeHold(hold.Decision) })

	reasons := answer.JoinTexts(" ", ops.Map(holds, acceptableHold.describe)...)
	const consequence = "After this, it no longer waits for that. If its code does not fit the database, it fails."
	warning := answer.Textf("%v %s", reasons, consequence)

	h.view.AddWithSeverity(&answer.Section{ID: "release", Title: "Release", Severity: ops.Warning, Summary: warning})
	h.view.Short.AddWithSeverity(answer.Paragraph(ops.Warning, warning))
}
