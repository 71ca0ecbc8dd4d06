package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/testkit"
)

// officialClientsTimeout is the timeout for all official clients together, which also wait for rate limits and a refresh.
const officialClientsTimeout = 3 * time.Minute

var passCountPattern = regexp.MustCompile(`(?m)^# pass ([1-9]\d*)$`)

// TestOfficialSlackClientsWorkWithWorkspace runs Slack's own Node clients (bolt, socket-mode, web-api) against the built program. They test
// commands, clicks, modals, the Home tab, files, mentions, rate limits and a refresh.
func TestOfficialSlackClientsWorkWithWorkspace(t *testing.T) {
	testkit.SkipIfShort(t)
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("node is not installed: apt-get install nodejs")
	}
	judge := filepath.Join("..", "..", ".ci", "npm", "judge")
	if _, err := os.Stat(filepath.Join(judge, "node_modules", "@slack", "bolt")); err != nil {
		t.Skip("the official clients are not installed: (cd .ci/npm/judge && npm ci)")
	}
	testkit.TrackFolders(t, ".", "../../bot/workspace", judge)

	program := filepath.Join(t.TempDir(), "workspace")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", program, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	ctx, cancel := context.WithTimeout(t.Context(), officialClientsTimeout)
	defer cancel()
	run := exec.CommandContext(ctx, node, "--test-reporter=tap", "judge.test.mjs")
	run.Dir = judge
	run.Env = append(os.Environ(), "WORKSPACE="+program)
	run.Cancel = func() error { return run.Process.Signal(os.Interrupt) } // an interrupt lets it end the program that it has started
	run.WaitDelay = 5 * time.Second
	out, err := run.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	count := passCountPattern.FindSubmatch(out)
	if count == nil {
		t.Fatalf("output has no passed checks, want some:\n%s", out)
	}
	t.Logf("the official clients passed %s checks", count[1])
}
