package releases_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/platform/neon"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// fakeBranches is a Neon project with branches of preview deployments.
type fakeBranches struct {
	restorepoint.Service
	usage   neon.BranchUsage
	deleted *[]string
}

func (f fakeBranches) DeleteStaleBranches(_ context.Context, ids []string, report func(int)) ([]string, error) {
	report(0)
	*f.deleted = ids
	return nil, nil
}

func (f fakeBranches) ReadBranchUsage(context.Context) (neon.BranchUsage, error) { return f.usage, nil }

func TestBranchesListsUnusedBranchesWithTheirCost(t *testing.T) {
	t.Parallel()
	s, _ := NewAppProject(t)
	old := neon.OtherBranch{Name: "preview/<!here>", LastUsedAt: time.Now().Add(-30 * 24 * time.Hour), Size: 30 << 20}
	used, kept := old, old
	used.Name, used.LastUsedAt, kept.Name, kept.IsNeeded = "preview/new", time.Now(), "staging", true
	Configure(s.Databases, "orders", func(d *command.Database) {
		d.Provider = fakeBranches{usage: neon.BranchUsage{BranchCount: 14, IncludedCount: 10, Others: []neon.OtherBranch{old, used, kept}, ReadAt: time.Now()}}
	})
	text := Ask(t, newTools(s), Ana, "branches orders").FormatText()
	for _, want := range []string{"1 of 14 branches is unused for a week. The project has 4 more than the 10 of its plan. They cost about $6.00 a month.", "preview/<!here>", "30 MB"} {
		if !strings.Contains(text, want) || strings.Contains(text, "preview/new") || strings.Contains(text, "staging") {
			t.Errorf("want %q and no branch that is in use, got %s", want, text)
		}
	}
	call, err := AllCommands(newTools(s)).ParseLine("branches reporting")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := call.Answer(t.Context(), Ana, call.Targets); err == nil || !strings.Contains(err.Error(), "cannot see branches of reporting") {
		t.Errorf("error = %v, want that dbbot cannot see the branches", err)
	}
}

// A plan contains the ids of the branches. It never contains a branch that is in use or kept on purpose.
func TestBranchesDeleteRemovesOnlyUnusedBranches(t *testing.T) {
	t.Parallel()
	s, _ := NewAppProject(t)
	now := time.Now()
	long := now.Add(-30 * 24 * time.Hour)
	var deleted []string
	all := []neon.OtherBranch{{ID: "br-1", Name: "preview/one", LastUsedAt: long}, {ID: "br-2", Name: "preview/two", LastUsedAt: long}, {ID: "br-3", Name: "staging", LastUsedAt: long, IsNeeded: true}, {ID: "br-4", Name: "preview/new", LastUsedAt: now}}
	Configure(s.Databases, "orders", func(d *command.Database) {
		d.Provider = fakeBranches{usage: neon.BranchUsage{Others: all, ReadAt: now}, deleted: &deleted}
	})
	for line, want := range map[string]string{
		"branches delete orders": "br-1 br-2", "branches delete orders preview/two": "br-2", "branches delete orders staging": "", "branches delete orders preview/new": "",
	} {
		change := ParseChange(t, newTools(s), line)
		planned, err := change.Plan(t.Context())
		if want == "" {
			if err == nil || !strings.Contains(err.Error(), "is not a branch that is unused for a week") {
				t.Errorf("%s: error = %v, want a refusal to delete a branch in use", line, err)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		if outcome, _, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); outcome != command.ChangeNotDone || err != nil {
			t.Errorf("%s: outcome = %s, %v, want not done", line, outcome, err)
		}
		view, err := change.Run(t.Context(), approval.Request{}, planned.Plan, IgnoreProgress)
		if err != nil || strings.Join(deleted, " ") != want || !strings.Contains(view.FormatText(), "deleted") {
			t.Errorf("%s: deleted %q, %v, want %s", line, deleted, err, want)
		}
	}
}
