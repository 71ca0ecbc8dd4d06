package main

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops/testkit"
)

// A container waits for a valid configuration if there is none, if it is incomplete, and while somebody is writing it.
func TestServeWaitBlocksUntilConfigurationIsValid(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	file := filepath.Join(t.TempDir(), config.DefaultFile)
	variables := configtest.ExampleVariables
	env := func(name string) (string, bool) { value := variables[name]; return value, value != "" }
	stderr := &channelWriter{writes: make(chan string, 10)}
	var cfg config.Config
	var err error
	var waiting sync.WaitGroup
	command := serveCommand{Wait: true}
	command.Config = file
	waiting.Go(func() {
		cfg, err = command.loadCreateOrAwaitConfig(t.Context(), &terminal.Process{Env: env, Stdin: strings.NewReader(""), Stderr: stderr})
	})
	stderr.waitForText(t, "dbbot init")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Error(err)
		}
	}
	write("databases: []\n")
	stderr.waitForText(t, "no database is configured")
	unlock, isLocked := terminal.LockConfigFolder(filepath.Dir(file))
	for !isLocked {
		unlock, isLocked = terminal.LockConfigFolder(filepath.Dir(file))
	}
	write(strings.Replace(configtest.SmallFile, "${DATABASE_URL}", "postgres://half@localhost/written", 1))
	write(strings.Replace(configtest.SmallFile, "${DATABASE_URL}", "postgres://whole@localhost/orders", 1))
	unlock()
	waiting.Wait()
	if err != nil || !strings.Contains(cfg.Databases[0].URL.Reveal(), "whole") {
		t.Errorf("databases = %+v, %v, want the completely written one", cfg.Databases, err)
	}
}

// channelWriter sends everything that is written to a channel.
type channelWriter struct{ writes chan string }

func (c *channelWriter) Write(text []byte) (int, error) {
	c.writes <- string(text)
	return len(text), nil
}

func (c *channelWriter) waitForText(t *testing.T, part string) {
	t.Helper()
	for !strings.Contains(<-c.writes, part) {
	}
}
