package endtoend

import (
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/app"
	"github.com/dbbot/dbbot/cmd/dbbot/check"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/statecmd"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
)

// commandLine has the sub-commands that these tests run.
type commandLine struct {
	Serve app.ServeCommand      `cmd:""`
	Ask   app.AskCommand        `cmd:""`
	MCP   app.MCPCommand        `cmd:"" name:"mcp"`
	Init  initcmd.Command       `cmd:""`
	Check check.Command         `cmd:""`
	Audit statecmd.AuditCommand `cmd:""`
}

func TestMain(m *testing.M) {
	programtest.Main(m, terminal.RunCommandLine[commandLine], onRequest...)
}

// onRequest are long tests of the whole program. Smaller tests find the same faults.
var onRequest = []string{
	// ops/job, ops/statedb, ops/backup/dump and ops/backup/restore kill at each of their steps, and the crash test of
	// migrations kills the whole program
	"TestCrashAtEachStepNeverRunsChangeTwiceOrUnapproved",
	"TestCrashAtRandomTimesNeverRunsChangeTwiceOrUnapproved",
	"TestCrashDuringBackupOrRestoreLeavesTrueResultAndNoLeftovers",
	// they always run with one instance
	"TestScriptedSlackConversationsGetExpectedReplies/expired/2",
	"TestScriptedSlackConversationsGetExpectedReplies/watch/2",
	// Supabase has the same story, and rewind_neon and rewind_rds test the other providers
	"TestDemoRecoversFromBadReleaseWithEachProvider/neon",
	"TestDemoRecoversFromBadReleaseWithEachProvider/aurora",
	// ops/job runs periodic work once, and backup_quiet and backup_late test the schedule
	"TestScriptedSlackConversationsGetExpectedReplies/backup_schedule/2",
}
