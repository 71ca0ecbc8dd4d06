package initcmd

import (
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/app"
	"github.com/dbbot/dbbot/cmd/dbbot/check"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
)

// commandLine has the sub-commands that these tests run.
type commandLine struct {
	Init  Command        `cmd:""`
	Check check.Command  `cmd:""`
	Ask   app.AskCommand `cmd:""`
}

func TestMain(m *testing.M) {
	programtest.Main(m, terminal.RunCommandLine[commandLine])
}
