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
	programtest.Main(m, terminal.RunCommandLine[commandLine], onRequest...)
}

// onRequest are long tests. Smaller tests find the same faults.
var onRequest = []string{
	// ops/postgres/privateserver tests the cleanup after a killed process, and the browser test ends the demo normally
	"TestDemoCleansUpAfterKilledEarlierRun",
	// the test that interrupts the start also ends the running parts
	"TestDemoExitsAndCleansUpIfStartFails",
}
