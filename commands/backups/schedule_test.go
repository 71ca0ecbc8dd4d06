package backups_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func TestScheduleNamesRetryAsNextBackup(t *testing.T) {
	const retry, regular = "starts 2026-11-23 09:01", "starts 2026-11-24 03:00"
	for name, tt := range map[string]struct {
		user  string
		state approval.State
		age   time.Duration
		want  string
	}{
		"interrupted a minute ago": {ops.DbbotUser, approval.Interrupted, time.Minute, retry},
		"interrupted long ago":     {ops.DbbotUser, approval.Interrupted, time.Hour, regular},
		"succeeded":                {ops.DbbotUser, approval.Succeeded, time.Minute, regular},
		"a person's request":       {"U0ANA", approval.Interrupted, time.Minute, regular},
	} {
		at := BackupsReadAt.Add(-tt.age)
		tools := BackupTools(NightlyBackups())
		tools.Requests = &FakeRequestStore{Requests: []approval.Request{{
			ID: 1, Command: command.BackupNowInfo.Path, Target: Orders, Requester: ops.PersonID{User: tt.user}, State: tt.state, StartedAt: at, EndedAt: at,
		}}}

		if got := Ask(t, tools, Ana, "backup schedule orders").FirstAnswer().FormatText(); !strings.Contains(got, tt.want) {
			t.Errorf("%s: got\n%s\nwant %q", name, got, tt.want)
		}
	}
}

func TestScheduleOfAllDatabasesMatchesGoldenFile(t *testing.T) {
	tools := BackupTools(service.StoreContents{ReadAt: BackupsReadAt})
	ExpectGolden(t, "backup_schedule_all.golden", AskAsText(t, AllCommands(tools), "backup schedule")+"\n")
}
