package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestBackupOfTheLastReleaseIsVerified(t *testing.T) {
	t.Parallel()
	release := lastRelease(t)
	i := newInstallation(t)
	i.run(release, "backup", "now", "shop")
	i.run(thisVersion, "verify", "latest", "--store", i.store)
}

func TestRequestOfTheLastReleaseRunsAndThatReleaseThenRefusesTheState(t *testing.T) {
	t.Parallel()
	release := lastRelease(t)
	i := newInstallation(t)
	i.serve(release, i.requestMigration)
	i.writeFile("export.jsonl", i.run(release, "audit", "export"))
	i.serve(thisVersion, func() { i.approveMigration(thisVersion) })

	i.run(thisVersion, "audit", "verify")
	i.run(thisVersion, "audit", "verify", "--file", "export.jsonl")

	output, err := i.newCommand(release, "requests", "all").CombinedOutput()
	if err == nil || !strings.Contains(string(output), "belongs to a newer version") {
		t.Errorf("the release ended with %v:\n%s\nwant a refusal of the state", err, output)
	}
}

func TestOpenRequestOfTheLastReleaseRunsAtNeon(t *testing.T) {
	t.Parallel()
	release := lastRelease(t)
	i := newInstallation(t)
	clustertest.Exec(t, i.databaseURL,
		"DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET neon.timeline_id = a1', current_database()); END $$")

	i.serve(release, i.requestMigration)
	i.serve(thisVersion, func() { i.approveMigration(thisVersion) })
}

func (i *installation) requestMigration() {
	i.t.Helper()
	if _, err := i.slack.Slash(i.t.Context(), requester, channel, "/db migrate up shop"); err != nil {
		i.t.Fatal(err)
	}
	clustertest.WaitUntil(i.t, "the card is posted", func() bool { return i.findOpenCard() != "" })
}

func (i *installation) approveMigration(program string) {
	i.t.Helper()
	if _, err := i.slack.Click(i.t.Context(), approver, channel, i.findOpenCard(), "approve"); err != nil {
		i.t.Fatal(err)
	}

	var request struct{ State string }
	clustertest.WaitUntil(i.t, "the request has ended", func() bool {
		if err := json.Unmarshal([]byte(i.run(program, "requests", "all", "--json")), &request); err != nil {
			i.t.Fatal(err)
		}
		return !approval.State(request.State).IsOpen()
	})
	if request.State != "succeeded" {
		i.t.Errorf("the request is %s, want succeeded", request.State)
	}
}

// findOpenCard returns the timestamp of the message with an Approve button, or "".
func (i *installation) findOpenCard() string {
	for _, message := range i.slack.Messages(channel, "") {
		if strings.Contains(string(message.Blocks), `"action_id":"approve"`) {
			return message.TS
		}
	}
	return ""
}
