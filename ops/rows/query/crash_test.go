package query

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// childQueryVariable turns the test program into a process that only runs endlessSQL. It contains a childQuery as JSON.
const childQueryVariable = "DBBOT_TEST_QUERY"

type childQuery struct {
	URL, WatchURL string
	Timeout       time.Duration
}

func runChildQuery(text string) error {
	var child childQuery
	if err := json.Unmarshal([]byte(text), &child); err != nil {
		return err
	}
	statement, err := Parse(endlessSQL)
	if err != nil {
		return err
	}

	d := Database{Name: "shop", URL: ops.Secret(child.URL), WatchURL: ops.Secret(child.WatchURL), Timeout: child.Timeout}
	_, err = NewService([]Database{d}).Run(context.Background(), "shop", statement)
	return err
}

func TestKilledProcessLeavesNoSessionAndNoLock(t *testing.T) {
	t.Parallel()
	newShop(t).expectCleanupAfterKill(t, MaxDuration)
}

func TestServerOnLinuxEndsQueryOfKilledProcessBeforeTimeLimit(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	if version := clustertest.QueryText(t, s.adminURL, "SELECT version()"); !strings.Contains(version, "linux") {
		t.Skip("the server does not check connections:", version)
	}

	s.expectCleanupAfterKill(t, 5*time.Minute) // longer than the test waits
}

// expectCleanupAfterKill ends a process with SIGKILL while its query holds a lock.
func (s *shop) expectCleanupAfterKill(t *testing.T, timeout time.Duration) {
	t.Helper()
	const isLockedSQL = `SELECT count(*) > 0 FROM pg_locks l JOIN pg_database d ON d.oid = l.database
		WHERE d.datname = current_database() AND l.relation = 'orders'::regclass`
	const otherSessionsSQL = `SELECT count(*) FROM pg_stat_activity
		WHERE datname = current_database() AND application_name LIKE 'dbbot%'`
	queryValue := func(sql string) string { return clustertest.QueryText(t, s.adminURL, "SELECT ("+sql+")::text") }

	child := s.startChildQuery(t, timeout)
	s.waitForSessions(t, isRunningEndlessSQL+" AND ("+isLockedSQL+")", "1")
	if err := child.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := child.Wait(); child.ProcessState.Exited() {
		t.Fatalf("child ended with %v, want SIGKILL", err)
	}

	clustertest.WaitUntil(t, "the query and its watch have no session", func() bool { return queryValue(otherSessionsSQL) == "0" })
	s.waitForSessions(t, "true", "0")
	if got := queryValue(isLockedSQL); got != "false" {
		t.Errorf("orders is locked = %s, want false", got)
	}
	s.expectAnswers(t, map[string]string{"SELECT count(*) FROM orders": "3"})
}

func (s *shop) startChildQuery(t *testing.T, timeout time.Duration) *exec.Cmd {
	t.Helper()
	text, err := json.Marshal(childQuery{s.readerURL, s.databases["shop"].WatchURL.Reveal(), timeout})
	if err != nil {
		t.Fatal(err)
	}

	child := exec.CommandContext(t.Context(), os.Args[0])
	child.Env = append(os.Environ(), childQueryVariable+"="+string(text))
	child.Stderr = os.Stderr
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	return child
}
