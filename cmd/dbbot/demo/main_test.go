package demo

import (
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
)

// commandLine has the sub-commands that these tests run.
type commandLine struct {
	Demo Command `cmd:""`
}

func TestMain(m *testing.M) {
	programtest.Main(m, terminal.RunCommandLine[commandLine])
}
