package check

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/bot/blockkit"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const groupWithLee = "groups: {leads: {users: [U0LEE]}}\n"

// liveFixture is a local workspace in which the live check runs.
type liveFixture struct {
	*testing.T
	vars       map[string]string
	slack      *workspace.Server
	reportFile string
}

func newLiveFixture(t *testing.T) liveFixture {
	t.Helper()
	vars, slack := programtest.StartSlack(t, func(c *workspace.Config) {
		for i, person := range c.People {
			c.People[i].Email = person.Name + "@shop.example"
		}
	})
	vars["DATABASE_URL"] = "postgres://" + clustertest.UnusedAddress(t) + "/orders"
	return liveFixture{t, vars, slack, filepath.Join(t.TempDir(), "report.json")}
}

// start returns the output so far, and a function that waits for the exit code.
func (lf liveFixture) start(settings string, flags ...string) (output *programtest.LockedBuffer, wait func() int) {
	lf.Helper()
	file := configtest.WriteFile(lf.T, configtest.SmallFile+settings)
	args := append([]string{"check", "--live", "-c", file, "--report", lf.reportFile, "--confirm", "yes"}, flags...)

	output, code := new(programtest.LockedBuffer), make(chan int, 1)
	go func() {
		code <- programtest.Program.Run(lf.Context(), args, configtest.NewEnvironment(lf.vars), output, output)
	}()
	return output, func() int { return <-code }
}

// pressButton presses the button as Lee, when the check asks for it.
func (lf liveFixture) pressButton(output *programtest.LockedBuffer) (channel string) {
	lf.Helper()
	programtest.WaitForLog(lf.T, output, `(In Slack, press)`)
	calls := lf.slack.Calls()
	posted := calls[slices.IndexFunc(calls, func(c workspace.Call) bool { return c.Method == "chat.postMessage" })]
	var card struct{ Channel, TS string }
	if err := json.Unmarshal([]byte(posted.Response), &card); err != nil {
		lf.Fatal(err)
	}
	if _, err := lf.slack.Click(lf.Context(), "U0LEE", card.Channel, card.TS, strings.ToLower(liveButton)); err != nil {
		lf.Fatal(err)
	}
	return card.Channel
}

func (lf liveFixture) submitForm(output *programtest.LockedBuffer) {
	lf.Helper()
	programtest.WaitForLog(lf.T, output, `(can open a dialog)`)
	var form struct{ ID string }
	if err := json.Unmarshal(lf.slack.Views("U0LEE")[0], &form); err != nil {
		lf.Fatal(err)
	}
	if _, err := lf.slack.Submit(lf.Context(), "U0LEE", form.ID, nil); err != nil {
		lf.Fatal(err)
	}
}

// expectResults compares the tried steps that are not OK, as "result code", and returns the report's text.
func (lf liveFixture) expectResults(want map[string]string) string {
	lf.Helper()
	text, err := os.ReadFile(lf.reportFile)
	var report liveReport
	if err != nil || json.Unmarshal(text, &report) != nil {
		lf.Fatalf("report = %s, %v, want JSON", text, err)
	}

	got := map[string]string{}
	for _, step := range report.Steps {
		if step.Result != "OK" && step.Code != needsPersonCode {
			got[step.ID] = strings.TrimSpace(step.Result + " " + step.Code)
		}
	}
	if !maps.Equal(got, want) {
		lf.Errorf("steps that are not OK = %q, want %q", got, want)
	}
	return string(text)
}

func TestLiveCheckPassesAfterClickAndRefusesOtherCommands(t *testing.T) {
	t.Parallel()
	f := newLiveFixture(t)
	output, wait := f.start(groupWithLee)
	channel := f.pressButton(output)
	reply, err := f.slack.Slash(t.Context(), "U0ANA", "C0DBOPS", "/db status")
	if err != nil || !strings.Contains(string(reply.Response), liveCheckBusyText) {
		t.Errorf("reply to a command = %s, %v, want %q", reply.Response, err, liveCheckBusyText)
	}
	f.submitForm(output)

	if code := wait(); code != 0 {
		t.Errorf("exit %d, want 0:\n%s", code, output)
	}
	t.Log(output)
	if report := f.expectResults(nil); !strings.Contains(report, "slack.submit_form") {
		t.Errorf("report = %s, want the step slack.submit_form", report)
	}
	messages := f.slack.Messages(channel, "U0LEE")
	hasMentionAndAllSQL := func(m workspace.Message) bool {
		return strings.Contains(string(m.Blocks), longCardLastLine) && strings.Contains(string(m.Blocks), "U0LEE")
	}
	if !slices.ContainsFunc(messages, hasMentionAndAllSQL) || !strings.Contains(output.String(), "under Activity") {
		t.Errorf("want a long card with a mention, and the question about it:\n%s", output)
	}

	card := messages[0]
	if blocks := string(card.Blocks); !strings.Contains(blocks, "has ended") || strings.Contains(blocks, liveButton) {
		t.Errorf("card = %s, want the end of the test and no button", blocks)
	}
}

// dbbot's usual fallbacks would hide the first two refusals.
func TestLiveCheckReportsEachRefusalOfSlack(t *testing.T) {
	t.Parallel()
	f := newLiveFixture(t)
	f.slack.FailCalls(workspace.CallFault{Method: "response_url", Error: "invalid_blocks"})
	f.slack.FailCalls(workspace.CallFault{Method: "blocks.validate", Error: "invalid_blocks"})
	f.slack.FailCalls(workspace.CallFault{Method: "views.open", Error: "expired_trigger_id"})
	f.slack.FailCalls(workspace.CallFault{Method: "files.getUploadURLExternal", Error: "missing_scope"})
	output, wait := f.start("", "--user", "lee@shop.example")
	f.pressButton(output)

	if code := wait(); code != 1 {
		t.Errorf("exit %d, want 1:\n%s", code, output)
	}
	f.expectResults(map[string]string{
		"slack.validate_card": "critical invalid_blocks", "slack.attach": "critical missing_scope",
		"slack.reply": "critical invalid_blocks", "slack.open_form": "critical expired_trigger_id",
	})
}

func TestLiveCheckSaysUnknownAboutWhatItCouldNotTry(t *testing.T) {
	t.Parallel()
	f := newLiveFixture(t)
	f.slack.FailCalls(workspace.CallFault{Method: "blocks.validate", Error: "unknown_method"})
	output, wait := f.start(groupWithLee, "--wait", "1")

	if code := wait(); code != 0 {
		t.Errorf("exit %d, want 0:\n%s", code, output)
	}
	f.expectResults(map[string]string{"slack.validate_card": "unknown unknown_method", "slack.click": "unknown timeout"})
}

func TestLiveCheckAsksForNoClickWhileAppHasOtherConnection(t *testing.T) {
	t.Parallel()
	first := newLiveFixture(t)
	firstOutput, waitForFirst := first.start(groupWithLee)
	first.pressButton(firstOutput) // it stays connected until the form is sent
	programtest.WaitForLog(t, firstOutput, `(can open a dialog)`)

	second := first
	second.reportFile += ".second"
	_, waitForSecond := second.start(groupWithLee, "--user", "U0MIA")
	waitForSecond()
	second.expectResults(map[string]string{"slack.click": "unknown other_connections"})

	first.submitForm(firstOutput)
	waitForFirst()
}

func TestInterruptedLiveCheckBlamesNoService(t *testing.T) {
	t.Parallel()
	f := newLiveFixture(t)
	f.vars["VERCEL_TOKEN"] = "vercel-key"
	file := configtest.WriteFile(t, configtest.SmallFile+groupWithLee+"apps: [{name: web, vercel: {project: shop}}]\n"+
		"platform: {vercel: {api: \"http://"+clustertest.UnusedAddress(t)+"\"}}\n")
	args := []string{"check", "--live", "-c", file, "--report", f.reportFile, "--confirm", "Yes"}

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	output, code := new(programtest.LockedBuffer), make(chan int, 1)
	go func() { code <- programtest.Program.Run(ctx, args, configtest.NewEnvironment(f.vars), output, output) }()
	programtest.WaitForLog(t, output, `(In Slack, press)`)
	interrupt()

	if got := <-code; got != 1 || !strings.Contains(output.String(), "The live check was stopped") {
		t.Errorf("exit %d, want 1 and a note about the interruption:\n%s", got, output)
	}
	f.expectResults(map[string]string{})
}

func TestLiveCheckSendsNothingWithoutConfirmationOrPerson(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		flags []string
		code  int
		want  string
	}{
		{[]string{"--user", "U0LEE", "--confirm", "no"}, 1, "Nothing was changed"},
		{nil, 2, "needs a person"},
		{[]string{"--user", "U0GUS"}, 2, "no full member"},
		{[]string{"--user", "nobody@shop.example"}, 2, "no full member"},
		{[]string{"--user", "@gus"}, 2, "no full member"},
		{[]string{"--user", "@Mia", "--confirm", "no"}, 1, "a file to mia in Slack"},
		{[]string{"--wait=-1"}, 2, "must not be negative"},
		{[]string{"--live=false"}, 2, "need --live"},
	} {
		f := newLiveFixture(t)
		output, wait := f.start("", tt.flags...)
		if code := wait(); code != tt.code || !strings.Contains(output.String(), tt.want) {
			t.Errorf("%q: exit %d, want %d and %q:\n%s", tt.flags, code, tt.code, tt.want, output)
		}
		for _, call := range f.slack.Calls() {
			if call.Method != "auth.test" && !strings.HasPrefix(call.Method, "users.") {
				t.Errorf("%q: the check called %s, want only lookups", tt.flags, call.Method)
			}
		}
	}
}

func TestLiveSamplesHaveEveryBlockTypeOfGoldenMessages(t *testing.T) {
	t.Parallel()
	sampled := map[string]bool{}
	for _, post := range []chat.Post{newSampleCard(ops.PersonID{User: "U0LEE"}), newSampleTable(), newSampleChart()} {
		blocks, _ := blockkit.Message(post)
		for _, block := range append(blocks, blockkit.FormView(newSampleForm()).Blocks.BlockSet...) {
			sampled[string(block.BlockType())] = true
		}
	}

	files, _ := filepath.Glob("../../../bot/blockkit/testdata/*.json")
	if len(files) == 0 {
		t.Fatal("got no golden messages, want some")
	}
	for _, file := range files {
		var golden struct{ Blocks []struct{ Type string } }
		text, err := os.ReadFile(file)
		if err != nil || json.Unmarshal(text, &golden) != nil {
			t.Fatalf("%s: %v, want a message", file, err)
		}
		for _, block := range golden.Blocks {
			if !sampled[block.Type] {
				t.Errorf("%s has a block %s, want one in the samples too", file, block.Type)
			}
		}
	}
}
