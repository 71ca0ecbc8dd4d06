package review

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/status/trend"
)

func reviewWithFailure(t *testing.T, sql string, failing compare.LiveStatement, code LiveCode) Result {
	t.Helper()
	report := compare.Report{Statements: compare.StatementReport{Failing: []compare.LiveStatement{failing}}}
	readings := []trend.StatementReading{code.Reading}
	if code.Reading.At.IsZero() {
		readings = nil
	}
	return reviewWithReadings(t, sql, report, LiveCode{Apps: code.Apps, Since: code.Since}, readings)
}

func reviewWithReadings(
	t *testing.T, sql string, report compare.Report, code LiveCode, readings []trend.StatementReading,
) Result {
	t.Helper()
	result, err := Run(t.Context(), Request{
		Steps: parseFile(sql, false), Database: &fakeDatabase{report: &report}, CanRehearse: true,
		ReadLiveCode:          func() LiveCode { return code },
		ReadStatementReadings: func() []trend.StatementReading { return readings },
	})
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func TestReviewPredictsOnlyWhatNoFailingStatementProves(t *testing.T) {
	failing := compare.LiveStatement{
		RecordedStatement: compare.RecordedStatement{Usage: compare.Usage{Calls: 9}},
		Error:             compare.ServerError{Cause: compare.Object{Table: "public.orders", Name: "note"}},
	}

	for sql, want := range map[string][]string{
		"ALTER TABLE orders DROP note":                              {"orders.note"},
		"ALTER TABLE orders RENAME note TO text":                    {"orders.note"},
		"ALTER TABLE orders DROP note, DROP fax":                    {"orders.note", "orders.fax"},
		"ALTER TABLE orders DROP note; ALTER TABLE carts DROP note": {"orders.note", "carts.note"},
	} {
		result := reviewWithFailure(t, sql, failing, LiveCode{Apps: []LiveApp{{Name: "web"}}})
		harms := result.Harms.OfKind(harm.BreaksOlderCode).ListWarnings()

		got := ops.Map(harms, func(h harm.Harm) string { return h.Object.String() })
		if !slices.Equal(got, want) || harms[0].Evidence != harm.Observed || !result.Harms.NeedsMoreApprovals() {
			t.Errorf("%s: got %+v, want %q, the first one observed, and more approvals", sql, harms, want)
		}
	}
}

func TestMergeLosesNoHarmAndWeakensNoDecision(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		found := make(harm.List, random.IntN(8))
		for i := range found {
			found[i] = harm.Harm{
				Kind:          harm.Kind(1 + random.IntN(3)),
				Object:        compare.Object{Name: []string{"", "a", "b"}[random.IntN(3)]},
				Evidence:      harm.Evidence(1 + random.IntN(3)),
				Detector:      harm.Detector(1 + random.IntN(3)),
				Level:         []ops.Severity{ops.NoSeverity, ops.Warning, ops.Critical}[random.IntN(3)],
				DependsOnRows: random.IntN(2) == 0,
			}
		}

		merged := harm.Merge(found)
		isWeaker := found.NeedsMoreApprovals() && !merged.NeedsMoreApprovals()
		isDifferent := merged.WorstLevel() != found.WorstLevel() || merged.NeedsBackup() != found.NeedsBackup()
		if isWeaker || isDifferent || len(merged.WithRepeats()) != len(found) {
			t.Fatalf("%+v became %+v", found, merged)
		}
	}
}

func TestZeroResultIsNotChecked(t *testing.T) {
	if (Result{}).HasPassedRehearsal() {
		t.Error("the zero result has passed a rehearsal")
	}
}

func TestStatementsWithOneCauseAreOneHarm(t *testing.T) {
	var failing []compare.LiveStatement
	for _, message := range []string{`column "a"`, `column t.a`, `column "a" of relation "t"`} {
		s := compare.LiveStatement{Error: compare.ServerError{Message: message, Cause: compare.Object{Name: "a"}}}
		s.Calls = 2
		failing = append(failing, s)
	}

	if got := listStatementHarms(failing, ops.Warning, nil); len(got) != 1 || len(got[0].Statements) != len(failing) {
		t.Errorf("got %+v, want one harm with all statements", got)
	}
}

func TestPrismaWarningsRemainOnlyForWhatDbbotHasNotChecked(t *testing.T) {
	const recreated = "The `note` column on the `orders` table would be dropped and recreated."
	const other = "The primary key for the `orders` table will be changed."
	const rows = "Made the column `code` on table `orders` required."
	steps := []lint.ParsedStep{{Script: script.Script{PrismaWarnings: []string{recreated, other, rows}}}}

	for name, tt := range map[string]struct {
		isRehearsed bool
		factsErr    error
		want        []string
	}{
		"linted":                     {want: []string{other}},
		"no facts":                   {factsErr: ops.ErrUnavailable, want: []string{recreated, other, rows}},
		"rehearsed":                  {isRehearsed: true},
		"rehearsed without any rows": {isRehearsed: true, factsErr: ops.ErrUnavailable, want: []string{rows}},
	} {
		result := Result{Evidence: Evidence{TracedSteps: steps}}
		if tt.factsErr != nil {
			result.Gaps.Add(gap.Facts, &gap.Gap{Kind: gap.UnreadSizes, Err: tt.factsErr})
		}
		if tt.isRehearsed {
			result.Rehearsal.Steps = make([]rehearse.Step, 1)
		}
		if got := result.listUncheckedPrismaWarnings(0); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
