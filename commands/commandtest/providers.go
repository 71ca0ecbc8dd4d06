package commandtest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops/platform/restorepoint"
)

// FakeProvider has the past of one branch.
type FakeProvider struct {
	History   restorepoint.History
	ReadErr   error // result of ReadHistory
	ChangeErr error // result of every change
	OnChange  func()
	Calls     []string
}

func (f *FakeProvider) ReadHistory(context.Context) (restorepoint.History, error) {
	return f.History, f.ReadErr
}

func (f *FakeProvider) recordChange(what string, report restorepoint.ProgressFunc) error {
	report("asking")
	f.Calls = append(f.Calls, what)
	if f.OnChange != nil {
		f.OnChange()
	}
	return f.ChangeErr
}

func (f *FakeProvider) EnsureCanRestoreNow(
	_ context.Context, name string, now time.Time, report restorepoint.ProgressFunc,
) (restorepoint.Point, error) {
	point := restorepoint.Point{Name: name, At: now}
	f.History.Points = append(f.History.Points, point)
	return point, f.recordChange("made "+name, report)
}

func (f *FakeProvider) CreateCopy(_ context.Context, of restorepoint.Point, name string, report restorepoint.ProgressFunc) error {
	f.History.Copies = append(f.History.Copies, restorepoint.Copy{Name: name, CreatedAt: time.Now()})
	return f.recordChange(fmt.Sprintf("copied %s as %s", of.At.Format(time.TimeOnly), name), report)
}

func (f *FakeProvider) DeleteCopy(_ context.Context, name string) error {
	f.History.Copies = slices.DeleteFunc(f.History.Copies, func(c restorepoint.Copy) bool { return c.Name == name })
	return f.recordChange("removed "+name, func(string) {})
}

func (f *FakeProvider) RestoreInPlace(_ context.Context, to restorepoint.Point, kept string, report restorepoint.ProgressFunc) error {
	f.History.Copies = append(f.History.Copies, restorepoint.Copy{Name: kept, CreatedAt: time.Now()})
	return f.recordChange(fmt.Sprintf("back to %s, kept %s", to.At.Format(time.TimeOnly), kept), report)
}

func NewFakeNeon() *FakeProvider {
	now := time.Now()
	return &FakeProvider{History: restorepoint.History{
		Service: "Neon", Scope: "the branch main of shop", EarliestMoment: now.Add(-24 * time.Hour), LatestMoment: now,
		NewPointKind: restorepoint.SnapshotPoint, RetainsPresentState: true,
		Databases: []string{"carts", "shop"},
		Points:    []restorepoint.Point{{Name: "nightly", At: now.Add(-3 * time.Hour).UTC()}},
	}}
}
