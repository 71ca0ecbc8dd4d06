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
)

// A container waits for a valid configuration if there is none, if it is incomplete, and while somebody is writing it.
func TestAContainerWaitsUntilItIsSetUp(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), config.DefaultFile)
	variables := configtest.ExampleVariables
	env := func(name string) (string, bool) { value := variables[name]; return value, value != "" }
	says := &spoken{heard: make(chan string, 10)}
	var cfg config.Config
	var err error
	var waiting sync.WaitGroup
	command := serveCommand{Wait: true}
	command.Config = file
	waiting.Go(func() {
		cfg, err = command.loadCreateOrAwaitConfig(t.Context(), &terminal.Process{Env: env, Stdin: strings.NewReader(""), Stderr: says})
	})
	says.wait(t, "dbbot init")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Error(err)
		}
	}
	write("databases: []\n")
	says.wait(t, "no database is configured")
	done, free := terminal.LockConfigFolder(filepath.Dir(file))
	for !free {
		done, free = terminal.LockConfigFolder(filepath.Dir(file))
	}
	write(strings.Replace(configtest.SmallFile, "${DATABASE_URL}", "postgres://half@localhost/written", 1))
	write(strings.Replace(configtest.SmallFile, "${DATABASE_URL}", "postgres://whole@localhost/orders", 1))
	done()
	waiting.Wait()
	if err != nil || !strings.Contains(cfg.Databases[0].URL.Reveal(), "whole") {
		t.Errorf("%+v, %v", cfg.Databases, err)
	}
}

// spoken sends everything that is written to a channel.
type spoken struct{ heard chan string }

func (l *spoken) Write(text []byte) (int, error) { l.heard <- string(text); return len(text), nil }

func (l *spoken) wait(t *testing.T, part string) {
	t.Helper()
	for !strings.Contains(<-l.heard, part) {
	}
}
