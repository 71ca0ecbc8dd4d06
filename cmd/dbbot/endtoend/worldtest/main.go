// Package worldtest runs the whole bot against real servers and the local Slack, and plays conversations with it. Read
// world.go first.
package worldtest

import (
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/app"
	"github.com/dbbot/dbbot/cmd/dbbot/backupcmd"
	"github.com/dbbot/dbbot/cmd/dbbot/check"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/statecmd"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
)

// commandLine has the sub-commands that these tests run.
type commandLine struct {
	Serve   app.ServeCommand         `cmd:""`
	Ask     app.AskCommand           `cmd:""`
	MCP     app.MCPCommand           `cmd:"" name:"mcp"`
	Init    initcmd.Command          `cmd:""`
	Check   check.Command            `cmd:""`
	Audit   statecmd.AuditCommand    `cmd:""`
	State   statecmd.StateCommand    `cmd:""`
	Backup  backupcmd.BackupCommand  `cmd:""`
	Restore backupcmd.RestoreCommand `cmd:""`

	ServeWithQuickPings quickPingsCommand `cmd:""`
}

// Main is the TestMain of a package that uses this one.
func Main(m *testing.M) {
	programtest.Main(m, terminal.RunCommandLine[commandLine])
}
