package platform_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/platform/neon"
	"github.com/dbbot/dbbot/ops/platform/rds"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/platform/sentry"
	"github.com/dbbot/dbbot/ops/platform/supabase"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/emulator"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// fastWaitTimes keeps these tests from waiting long.
var fastWaitTimes = restorepoint.WaitTimes{
	CheckInterval: time.Millisecond, StoreTimeout: time.Second, AppearTimeout: 50 * time.Millisecond, BusyTimeout: time.Second,
	HangWarningDelay: time.Minute, FinishTimeout: time.Minute,
}

const token = "only-for-tests"

func startServer(t *testing.T, emulator http.Handler) (address string) {
	t.Helper()
	server := httptest.NewServer(emulator)
	t.Cleanup(server.Close)
	return server.URL
}

func newNeonBranch(t *testing.T, n *emulator.Neon) *neon.Branch {
	return neon.New(neon.Config{
		APIURL: startServer(t, validateCalls(t, "neon", n)), Token: token, ProjectID: "shop", WaitTimes: fastWaitTimes,
	})
}

func newNeonEmulator() *emulator.Neon {
	return &emulator.Neon{
		Token: token, Project: "shop", Plan: "launch_v3", HistoryRetention: 7 * 24 * time.Hour, MaxManualSnapshots: 10,
		Databases: []string{"orders", "carts"},
	}
}

func newSupabaseProject(t *testing.T, s *emulator.Supabase) *supabase.Project {
	s.Token, s.Ref = token, "abcdefghijklmnopqrst"
	return supabase.New(supabase.Config{
		APIURL: startServer(t, validateCalls(t, "supabase", s)), Token: token, ProjectRef: s.Ref, Databases: []string{"postgres"}, WaitTimes: fastWaitTimes,
	})
}

func newAmazonServer(t *testing.T, aurora bool, days int) (*emulator.RDS, *rds.Server) {
	r := &emulator.RDS{
		KeyID: "AKIAONLYFORTESTS", Key: token, Region: "eu-central-1", Name: "orders", Aurora: aurora,
		RetentionDays: days, Public: true,
	}
	return r, rds.New(rds.Config{
		APIURL: startServer(t, validateAmazonCalls(t, r)), Region: r.Region, Identifier: r.Name, Databases: []string{"carts", "shop"},
		Credentials: credentials.NewStaticV4(r.KeyID, r.Key, ""), WaitTimes: fastWaitTimes,
	})
}

func newVercelProject(t *testing.T) (*emulator.Vercel, *vercel.Project) {
	v := &emulator.Vercel{Token: token, Team: "team_1", Project: "web", Domain: "shop.example.com"}
	now := time.Now()
	v.Deploy(
		emulator.Build{
			ID: "dpl_good", SHA: "b2", Branch: "main", Message: "Carts", Author: "ana", Created: now.Add(-time.Hour),
			ReadyAt: now.Add(-59 * time.Minute),
		},
		emulator.Build{
			ID: "dpl_bad", SHA: "c3", Branch: "main", Message: "Checkout", Author: "ben", Created: now.Add(-time.Minute),
			ReadyAt: now, LogLines: []string{"one", "two"},
		},
		emulator.Build{ID: "dpl_none", SHA: "d4", Branch: "main", Message: "Typo", Author: "ben", Created: now, FailureReason: "exited with 1"})
	return v, vercel.New(vercel.Config{APIURL: startServer(t, validateCalls(t, "vercel", v)), Token: token, Team: v.Team, Project: v.Project})
}

func TestProvidersFulfilRestorePointContract(t *testing.T) {
	t.Parallel()
	tests := map[string]func(*testing.T) restorePointTest{
		"Neon": func(t *testing.T) restorePointTest {
			n := newNeonEmulator()
			return restorePointTest{
				Service: newNeonBranch(t, n), Secret: emulator.UnrequestedSecret,
				Changes:    func() int { return n.CountRequests(http.MethodPost) + n.CountRequests(http.MethodDelete) },
				LoseAnswer: func() { n.InjectFaults(emulator.InjectedFault{Method: http.MethodPost, LosesAnswer: true}) },
				LoseRequest: func() {
					n.InjectFaults(emulator.InjectedFault{Method: http.MethodPost, Status: http.StatusBadGateway, LosesAnswer: true})
				},
				Busy: func() {
					n.StartForeignOperation()
					n.InjectFaults(emulator.InjectedFault{Method: http.MethodPost, Status: http.StatusTooManyRequests, RetryAfter: time.Second})
				},
				DataMoment: func(name string) time.Time { return n.DataMoment(nameOrLive(name, "main")) },
			}
		},
		"Supabase": func(t *testing.T) restorePointTest {
			s := &emulator.Supabase{PITR: true}
			return restorePointTest{
				Service: newSupabaseProject(t, s), Secret: emulator.UnrequestedSecret,
				Changes:    func() int { return s.CountRequests(http.MethodPost) },
				LoseAnswer: func() { s.InjectFaults(emulator.InjectedFault{Method: http.MethodPost, LosesAnswer: true}) },
				LoseRequest: func() {
					s.InjectFaults(emulator.InjectedFault{Method: http.MethodPost, Status: http.StatusBadGateway, LosesAnswer: true})
				},
				Busy: func() {
					s.InjectFaults(emulator.InjectedFault{Method: http.MethodPost, Status: http.StatusTooManyRequests})
				},
				DataMoment: func(string) time.Time { return s.DataMoment() },
			}
		},
	}
	for name, kind := range map[string]struct {
		aurora bool
		days   int
	}{"an instance at Amazon": {false, 7}, "an instance without backups": {false, 0}, "Aurora": {true, 7}} {
		tests[name] = func(t *testing.T) restorePointTest {
			r, service := newAmazonServer(t, kind.aurora, kind.days)
			return restorePointTest{
				Service: service, Secret: emulator.UnrequestedSecret,
				Changes:    func() int { return r.CountRequests(emulator.AnyCreateOrDelete) }, // a restore renames instances afterwards, which does not count
				LoseAnswer: func() { r.InjectFaults(emulator.InjectedFault{Method: emulator.AnyCreateOrDelete, LosesAnswer: true}) },
				LoseRequest: func() {
					r.InjectFaults(emulator.InjectedFault{Method: emulator.AnyCreateOrDelete, Status: http.StatusBadGateway, LosesAnswer: true})
				},
				Busy: func() {
					r.InjectFaults(emulator.InjectedFault{Method: emulator.AnyCreateOrDelete, Status: http.StatusTooManyRequests})
				},
				DataMoment: func(name string) time.Time { return r.DataMoment(nameOrLive(name, "orders")) },
			}
		}
	}
	for name, build := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testRestorePointContract(t, build)
		})
	}
}

func nameOrLive(name, live string) string {
	if name == "" {
		return live
	}
	return name
}

func TestProvidersFulfilLogSourceContract(t *testing.T) {
	t.Parallel()
	for name, build := range map[string]func(*testing.T) logTest{
		"Supabase": func(t *testing.T) logTest {
			s := &emulator.Supabase{}
			return logTest{
				Service: newSupabaseProject(t, s), Write: func(at time.Time, message string) {
					s.AddLogLines(emulator.LogLine{
						At: at, Message: message,
					})
				},
				Refuse: func() { s.InjectFaults(emulator.InjectedFault{Method: http.MethodGet, Status: http.StatusForbidden}) },
			}
		},
		"an instance at Amazon": func(t *testing.T) logTest { return newAmazonLogTest(t, false) },
		"Aurora":                func(t *testing.T) logTest { return newAmazonLogTest(t, true) },
		"Vercel": func(t *testing.T) logTest {
			v, project := newVercelProject(t)
			return logTest{
				Service: project, Write: func(at time.Time, message string) { v.AddLogLines(emulator.LogLine{At: at, Message: message}) },
				Refuse: func() {
					for range 2 { // Vercel sometimes refuses a valid request, so the client repeats it once
						v.InjectFaults(emulator.InjectedFault{Method: http.MethodPost, Status: http.StatusForbidden})
					}
				},
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testLogContract(t, build)
		})
	}
}

func newAmazonLogTest(t *testing.T, aurora bool) logTest {
	r, service := newAmazonServer(t, aurora, 7)
	return logTest{
		Service: service, Write: func(at time.Time, message string) { r.AddLogLine(at, "ERROR", "shop", message) },
		Refuse: func() { r.DeniedAction = "DescribeDBLogFiles" },
	}
}

// These calls have no contract test. TestNeonBranchAndVercelProjectCallsMatchPublishedAPIs makes them so that the published API descriptions check them too.
func TestNeonBranchAndVercelProjectCallsMatchPublishedAPIs(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	n := newNeonEmulator()
	old := time.Now().Add(-300 * time.Hour)
	n.AddAutomaticSnapshot("old", old)
	n.AddPreviewBranch("preview/one", old, 0)
	branch := newNeonBranch(t, n)
	usage, err := branch.ReadBranchUsage(t.Context())
	if err == nil {
		_, err = branch.DeleteStaleBranches(t.Context(), []string{usage.Others[0].ID}, func(int) {})
	}
	if err == nil {
		_, _, err = branch.CompareSchemas(t.Context(), restorepoint.Point{At: time.Now().Add(-time.Hour)})
	}
	if err == nil {
		err = branch.RestoreInPlace(t.Context(), restorepoint.Point{Name: "old", At: old}, restorepoint.RetainedCopyName(1, old), func(string) {})
	}
	if err != nil {
		t.Error(err)
	}
	_, project := newVercelProject(t)
	if _, err := project.ListDeployments(t.Context()); err != nil {
		t.Error(err)
	}
	if _, err := project.ListVariables(t.Context()); err != nil {
		t.Error(err)
	}
	if log, err := project.ReadBuildLog(t.Context(), "dpl_bad"); err != nil || len(log) != 2 {
		t.Errorf("build log = %q, %v, want 2 lines", log, err)
	}
	rollback := vercel.ProductionChange{Kind: vercel.Rollback, DeploymentID: "dpl_good", Note: "the checkout fails"}
	if err := project.ChangeProduction(t.Context(), rollback, func(string) {}); err != nil {
		t.Error(err)
	}
	if production, err := project.ReadProduction(t.Context()); err != nil || production.LiveDeployment != "dpl_good" {
		t.Errorf("production = %+v, %v, want dpl_good live", production, err)
	}
	s := &emulator.Sentry{Token: token, Organization: "acme", Project: "web"}
	s.AddIssues(emulator.Issue{ID: "WEB-1", Title: "P2022", FirstSeenAt: time.Now()})
	errors := sentry.New(sentry.Config{URL: startServer(t, validateCalls(t, "sentry", s)), Token: token, Organization: "acme", Project: "web"})
	if issues, _, err := errors.ListNewIssues(t.Context(), time.Hour); err != nil || len(issues) != 1 {
		t.Errorf("issues = %+v, %v, want 1", issues, err)
	}
}
