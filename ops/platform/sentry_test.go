package platform_test

import (
	"errors"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/sentry"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

// Sentry's title of a Prisma error has only the first line, which is empty or names the call.
func TestSentryIssueTitleContainsActualPrismaError(t *testing.T) {
	t.Parallel()
	s := &emulator.Sentry{Token: "only-for-tests", Organization: "acme", Project: "web"}
	const call, wrong = "Invalid `prisma.order.findMany()` invocation:", "The column `orders.note` does not exist."
	for _, title := range []string{"PrismaClientKnownRequestError:", "PrismaClientKnownRequestError: " + call} {
		s.AddIssues(emulator.Issue{Title: title, Value: "\n" + call + "\n\n\n" + wrong, FirstSeenAt: time.Now().Add(-time.Hour)})
	}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	project := sentry.New(sentry.Config{URL: server.URL, Token: "only-for-tests", Organization: "acme", Project: "web"})
	issues, _, err := project.ListNewIssues(t.Context(), 24*time.Hour)
	for _, i := range issues {
		if i.Title != "PrismaClientKnownRequestError: "+wrong {
			t.Errorf("title = %q, want it to end with %q", i.Title, wrong)
		}
	}
	if err != nil || len(issues) != 2 {
		t.Errorf("issues = %+v, %v, want 2", issues, err)
	}
}

func TestListingNewSentryIssuesReturnsProductionIssuesAndPreviousCount(t *testing.T) {
	t.Parallel()
	s := &emulator.Sentry{Token: "only-for-tests", Organization: "acme", Project: "web"}
	hoursAgo := func(hours int) time.Time { return time.Now().Add(-time.Duration(hours) * time.Hour) }
	s.AddIssues(
		emulator.Issue{ID: "WEB-1", Title: "old", FirstSeenAt: hoursAgo(300), EventCount: 9},
		emulator.Issue{ID: "WEB-2", Title: "yesterday", FirstSeenAt: hoursAgo(30), EventCount: 2},
		emulator.Issue{ID: "WEB-4", Title: "of a preview", Environment: "vercel-preview", FirstSeenAt: hoursAgo(2), EventCount: 7},
		emulator.Issue{ID: "WEB-5", Title: "that a preview had before", Level: "error", FirstSeenAt: hoursAgo(3), SeenInPreviewAt: hoursAgo(90), EventCount: 2},
		emulator.Issue{ID: "WEB-3", Title: "P2022 password=hunter2\nat checkout", Culprit: "POST /api/checkout", Level: "error", FirstSeenAt: hoursAgo(1), EventCount: 41, UserCount: 12})
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	p := sentry.New(sentry.Config{URL: server.URL, Token: "only-for-tests", Organization: "acme", Project: "web"})
	issues, previousCount, err := p.ListNewIssues(t.Context(), 24*time.Hour)
	if err != nil || previousCount != 1 || len(issues) != 2 || issues[1].ID != "WEB-5" {
		t.Fatalf("issues = %+v, previous = %d, %v, want 2 issues and 1 previous", issues, previousCount, err)
	}
	i := issues[0]
	if i.ID != "WEB-3" || i.EventCount != 41 || i.UserCount != 12 || i.Level != "error" || i.FirstSeenAt.IsZero() {
		t.Errorf("issue = %+v, want WEB-3 with its counts, level and time", i)
	}
	if strings.Contains(i.Title, "hunter2") || strings.Contains(i.Title, "\n") {
		t.Errorf("issue = %+v, want a title of one line without the password", i)
	}
	for want, c := range map[string]sentry.Config{
		"does not accept the token": {URL: server.URL, Token: "another", Organization: "acme", Project: "web"},
		"Project(s) do not exist":   {URL: server.URL, Token: "only-for-tests", Organization: "acme", Project: "admin"},
	} {
		_, _, err := sentry.New(c).ListNewIssues(t.Context(), time.Hour)
		if refusal, ok := errors.AsType[*ops.Error](err); !ok || !strings.Contains(refusal.MessageWithHint(), want) {
			t.Errorf("error = %v, want %q", err, want)
		}
	}
}

// An application without errors has no environment at Sentry yet.
func TestMissingSentryEnvironmentMeansNoIssues(t *testing.T) {
	t.Parallel()
	s := &emulator.Sentry{Token: "only-for-tests", Organization: "acme", Project: "web"}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	p := sentry.New(sentry.Config{URL: server.URL, Token: "only-for-tests", Organization: "acme", Project: "web"})
	if issues, previousCount, err := p.ListNewIssues(t.Context(), time.Hour); err != nil || len(issues) > 0 || previousCount != 0 {
		t.Errorf("issues = %+v, previous = %d, %v, want none", issues, previousCount, err)
	}
	other := sentry.New(sentry.Config{URL: server.URL, Token: "only-for-tests", Organization: "other", Project: "web"})
	if _, _, err := other.ListNewIssues(t.Context(), time.Hour); err == nil {
		t.Error("an unknown organization was read, want an error")
	}
	s.AddIssues(emulator.Issue{ID: "WEB-1", Environment: "vercel-production", FirstSeenAt: time.Now()})
	if issues, _, err := p.ListNewIssues(t.Context(), time.Hour); err != nil || len(issues) != 1 {
		t.Errorf("issues = %+v, %v, want 1", issues, err)
	}
}
