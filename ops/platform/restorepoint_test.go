package platform_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
)

// restorePointTest is an emulated provider, and what a test can do with it.
type restorePointTest struct {
	Service restorepoint.Service
	// Changes counts the requests so far that changed something.
	Changes func() int
	// LoseAnswer makes the provider carry out the next change and lose its answer. After LoseRequest, it loses the answer and changes nothing.
	LoseAnswer, LoseRequest func()
	// Busy makes the provider refuse the next change for a moment.
	Busy func()
	// DataMoment returns the moment whose data a copy has, or the live database if name is empty. Zero means the present. It is nil if the
	// emulator cannot tell.
	DataMoment func(name string) time.Time
	// Secret is in every secret field of the provider's answers that dbbot did not ask for.
	Secret string
}

var requestedAt = time.Date(2026, 12, 19, 14, 0, 0, 0, time.UTC)

func ignoreProgress(string) {}

// testRestorePointContract checks everything that the contract of restorepoint promises. build creates a new test for each case.
func testRestorePointContract(t *testing.T, build func(t *testing.T) restorePointTest) {
	for name, test := range map[string]func(*testing.T, restorePointTest){
		"restore point is created once":    testPointOnce,
		"a lost answer to a restore point": testLostPointAnswer,
		"a busy provider":                  testBusyProvider,
		"copy is created and deleted":      testCopies,
		"a lost answer to a copy":          testLostCopyAnswer,
		"restore retains the present data": testRestoreInPlace,
		"foreign copy is not deleted":      testForeignCopy,
		"lost request is reported":         testLostRequest,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, build(t))
		})
	}
}

func readHistory(t *testing.T, w restorePointTest) restorepoint.History {
	t.Helper()
	p, err := w.Service.ReadHistory(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if p.Service == "" || p.Scope == "" || len(p.Databases) == 0 {
		t.Errorf("history = %+v, want service, scope and databases", p)
	}
	return p
}

func createPoint(t *testing.T, w restorePointTest) restorepoint.Point {
	t.Helper()
	// Supabase reports whole seconds. Waiting for the next one could take all of StoreTimeout.
	now := time.Now().Truncate(time.Second)
	name := restorepoint.PointName(7, requestedAt)
	point, err := w.Service.EnsureCanRestoreNow(t.Context(), name, now, ignoreProgress)
	if err != nil || point.At.IsZero() {
		t.Fatalf("point = %+v, %v, want one with a time", point, err)
	}
	return point
}

func testPointOnce(t *testing.T, w restorePointTest) {
	kind := readHistory(t, w).NewPointKind
	first := createPoint(t, w)
	changes := w.Changes()
	if (kind == restorepoint.SnapshotPoint) != (first.Name != "") || kind == restorepoint.TimePoint && changes != 0 {
		t.Errorf("kind %q gave %+v with %d changes, want a name only for snapshots, no change for times",
			kind, first, changes)
	}
	second := createPoint(t, w)
	if w.Changes() != changes || first.Name != "" && second != first {
		t.Errorf("points = %+v, %+v, want the same, without another change", first, second)
	}
	if _, isListed := readHistory(t, w).FindPoint(first.Name); first.Name != "" && !isListed {
		t.Error("the history lacks the point, want it listed")
	}
}

func testLostPointAnswer(t *testing.T, w restorePointTest) {
	if readHistory(t, w).NewPointKind != restorepoint.SnapshotPoint {
		return // its restore points are only times, so they change nothing
	}
	w.LoseAnswer()
	if point := createPoint(t, w); point.Name != restorepoint.PointName(7, requestedAt) || w.Changes() != 1 {
		t.Errorf("got %+v with %d changes, want the named point with 1", point, w.Changes())
	}
}

func testBusyProvider(t *testing.T, w restorePointTest) {
	w.Busy()
	createPoint(t, w)
}

func testCopies(t *testing.T, w restorePointTest) {
	if readHistory(t, w).NoCopyReason != "" {
		point := restorepoint.Point{At: time.Now()}
		checkRefusal(t, w.Service.CreateCopy(t.Context(), point, restorepoint.TemporaryCopyName(8, requestedAt), ignoreProgress))
		return
	}
	point, name := createPoint(t, w), restorepoint.TemporaryCopyName(8, requestedAt)
	for range 2 {
		if err := w.Service.CreateCopy(t.Context(), point, name, ignoreProgress); err != nil {
			t.Fatal(err)
		}
	}
	copies := readHistory(t, w).Copies
	if len(copies) != 1 || copies[0].Name != name || hasExpired(copies[0], time.Now()) || !hasExpired(copies[0], time.Now().Add(25*time.Hour)) {
		t.Fatalf("copies = %+v, want one that expires within 25 hours", copies)
	}
	if w.DataMoment != nil && w.DataMoment(name).Sub(point.At).Abs() > time.Second {
		t.Errorf("the copy has data of %s, want %s", w.DataMoment(name), point.At)
	}
	if w.DataMoment != nil && !w.DataMoment("").IsZero() {
		t.Error("the live data has changed, want it untouched")
	}
	for range 2 {
		if err := w.Service.DeleteCopy(t.Context(), name); err != nil {
			t.Fatal(err)
		}
	}
	if p := readHistory(t, w); len(p.Copies) != 0 {
		t.Errorf("copies = %+v, want none", p.Copies)
	}
}

func testLostCopyAnswer(t *testing.T, w restorePointTest) {
	if readHistory(t, w).NoCopyReason != "" {
		return // the provider makes no copies
	}
	point, changes := createPoint(t, w), w.Changes()
	w.LoseAnswer()
	err := w.Service.CreateCopy(t.Context(), point, restorepoint.TemporaryCopyName(8, requestedAt), ignoreProgress)
	if err != nil || w.Changes() != changes+1 {
		t.Errorf("got %v with %d changes, want success with 1", err, w.Changes()-changes)
	}
}

func testRestoreInPlace(t *testing.T, w restorePointTest) {
	kept := restorepoint.RetainedCopyName(9, requestedAt)
	if readHistory(t, w).NoRestoreReason != "" {
		checkRefusal(t, w.Service.RestoreInPlace(t.Context(), restorepoint.Point{At: time.Now()}, kept, ignoreProgress))
		return
	}
	point := createPoint(t, w)
	changes, times := w.Changes(), 1
	if readHistory(t, w).RetainsPresentState {
		times = 2 // the second call finds the retained copy, and changes nothing
	}
	w.LoseAnswer()
	for range times {
		if err := w.Service.RestoreInPlace(t.Context(), point, kept, ignoreProgress); err != nil {
			t.Fatal(err)
		}
	}
	if w.Changes() != changes+1 {
		t.Errorf("changes = %d, want 1", w.Changes()-changes)
	}
	p := readHistory(t, w)
	if p.RetainsPresentState && !p.HasCopy(kept) || w.DataMoment != nil && w.DataMoment("").Sub(point.At).Abs() > time.Second {
		t.Errorf("data of %s, copies = %+v, want data of %s and the retained copy", w.DataMoment(""), p.Copies, point.At)
	}
	if retained, ok := p.FindPoint(kept); ok { // restore the present state again
		err := w.Service.RestoreInPlace(t.Context(), retained, restorepoint.RetainedCopyName(10, requestedAt), ignoreProgress)
		if err != nil || w.DataMoment != nil && !w.DataMoment("").IsZero() {
			t.Errorf("got %v, data of %s, want the present data", err, w.DataMoment(""))
		}
	}
	expires := func(c restorepoint.Copy) bool { return hasExpired(c, time.Now().Add(1000*time.Hour)) }
	if slices.ContainsFunc(p.Copies, expires) {
		t.Error("the retained copy expires, want it kept")
	}
}

func testForeignCopy(t *testing.T, w restorePointTest) {
	if readHistory(t, w).NoCopyReason == "" {
		_ = w.Service.DeleteCopy(t.Context(), "main")
	}
	if w.Changes() != 0 {
		t.Error("a copy that dbbot did not create was changed, want no change")
	}
}

func testLostRequest(t *testing.T, w restorePointTest) {
	p := readHistory(t, w)
	if p.NoCopyReason != "" {
		return // the provider makes no copies
	}
	point := createPoint(t, w)
	w.LoseRequest()
	err := w.Service.CreateCopy(t.Context(), point, restorepoint.TemporaryCopyName(8, requestedAt), ignoreProgress)
	checkRefusal(t, err)
	if strings.Contains(err.Error(), w.Secret) {
		t.Error("the error has a secret, want none")
	}
}

func checkRefusal(t *testing.T, err error) {
	t.Helper()
	if refusal, ok := errors.AsType[*ops.Error](err); !ok || refusal.Message == "" {
		t.Errorf("error = %v, want an *ops.Error with a message", err)
	}
}

// hasExpired reports whether the copy is temporary and older than TemporaryCopyTTL.
func hasExpired(c restorepoint.Copy, now time.Time) bool {
	return c.IsTemporary() && now.Sub(c.CreatedAt) > restorepoint.TemporaryCopyTTL
}
