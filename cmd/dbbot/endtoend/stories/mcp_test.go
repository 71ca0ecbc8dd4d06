package stories

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops/testkit"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// startProgramForAgent runs `dbbot mcp` until the test ends, and connects the SDK's client to it. The client fails if anything but the protocol
// is on the standard output.
func startProgramForAgent(t *testing.T, vars map[string]string, version string, flags ...string) *mcp.ClientSession {
	t.Helper()
	toProgram, fromClient := io.Pipe()
	toClient, fromProgram := io.Pipe()
	var errs bytes.Buffer
	ended := make(chan error, 1)
	go func() {
		p := &terminal.Process{Env: configtest.NewEnvironment(vars), Stdin: toProgram, Stdout: fromProgram, Stderr: &errs}
		err := programtest.Program(context.WithoutCancel(t.Context()), append([]string{"mcp"}, flags...), p)
		_ = fromProgram.Close()
		ended <- err
	}()
	client := mcp.NewClient(&mcp.Implementation{Name: "test", Version: "1"}, nil)
	session, err := client.Connect(t.Context(), &mcp.IOTransport{Reader: toClient, Writer: fromClient}, &mcp.ClientSessionOptions{ProtocolVersion: version})
	if err != nil {
		t.Fatalf("%v; the program ended with %v", err, <-ended)
	}
	t.Cleanup(func() {
		_ = session.Close()
		if err := <-ended; err != nil || errs.Len() > 0 {
			t.Errorf("want a clean end, got %v:\n%s", err, errs.String())
		}
	})
	return session
}

func TestMCPOverStdioAnswersQuestionsAndRefusesChanges(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	vars := map[string]string{"DATABASE_URL": programtest.TakeDatabases(t).ReaderURL("orders")}
	for _, version := range []string{"", "2025-06-18", "2024-11-05"} {
		session := startProgramForAgent(t, vars, version)
		for line, want := range map[string]string{
			"status orders":         "orders",
			"/db ping":              "PostgreSQL 1",
			"terminate 4242 orders": "Use Slack for changes",
			"agent":                 "Only a person can do this",
		} {
			if text := readAsAgent(t, session, line); !strings.Contains(text, want) {
				t.Errorf("%s: want %q in:\n%s", line, want, text)
			}
		}
	}
}
