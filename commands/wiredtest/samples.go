package wiredtest

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/overview"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/status/redis"
)

// StatusTools has three databases: one without problems, one with problems, and one that is down.
func StatusTools(t *testing.T) Tools {
	t.Helper()
	tools := Tools{
		Targets: commandtest.ThreeTargets, Version: "1.2.3", RedisPinger: commandtest.FakePinger{},
		RedisReader: commandtest.HealthyRedis, Chat: ConnectedChat, Self: fakeProcess{},
		Databases: map[string]command.Database{"orders": {Migrations: commandtest.NewSampleFolder(t)}},
	}
	tools.SetStatus(commandtest.SampleStatuses())
	return tools
}

// CheckTools has three databases: one that passes the checklist, one that fails it, and one that is down.
func CheckTools(t *testing.T) Tools {
	t.Helper()
	silent := commandtest.GoodReadiness(commandtest.Archive)
	silent.Down = &ops.Error{Message: "archive has no free connections.", Hint: "End sessions that are idle."}
	reports := commandtest.FakeReadiness{
		"orders":    commandtest.BadReadiness(commandtest.Orders),
		"reporting": commandtest.GoodReadiness(commandtest.Reporting), "archive": silent,
	}

	return Tools{
		Targets:      commandtest.ThreeTargets,
		Readers:      databases.Readers{ReadReadiness: reports.Readiness},
		BackupReader: &commandtest.FakeBackupStore{Contents: commandtest.NightlyBackups()},
		Requests:     commandtest.SingleRequestStore{},
		RedisReader: commandtest.FakeRedisReport{
			Findings: []ops.Finding{{Topic: redis.EvictionTopic, Severity: ops.OK, Summary: "noeviction"}},
		},
		Databases: map[string]command.Database{
			"orders": {Backups: commandtest.OrdersBackupRules(), SecretFindings: []ops.Finding{
				{
					Topic: ops.Topic{ID: "secret", Title: "JWT_SECRET"}, Severity: ops.Critical,
					Summary: "a default that everybody knows",
					Why:     "Anybody can sign in as anybody.", Fix: ops.Words("openssl rand -hex 32"),
				},
			}},
			"reporting": {Backups: commandtest.OrdersBackupRules(), SecretFindings: []ops.Finding{
				{
					Topic: ops.Topic{ID: "secret", Title: "JWT_SECRET"}, Severity: ops.OK,
					Summary: "set, 32 characters or more, and no known default",
				},
			}},
		},
	}
}

// BackupTools has two databases, of which orders has these backups.
func BackupTools(contents service.StoreContents) Tools {
	return Tools{
		Targets: commandtest.ShopTargets, Databases: commandtest.DatabasesWithBackups("orders"),
		BackupReader: commandtest.FakeBackupStore{Contents: contents},
	}
}

type FakeChat databases.ChatState

func (f FakeChat) State() databases.ChatState { return databases.ChatState(f) }

var ConnectedChat = FakeChat{
	OpenSockets: 2, WantedSockets: 2, Connections: 2, Since: commandtest.Noon,
	GrantedScopes: []string{"chat:write", "commands"},
	NeededScopes:  []string{"chat:write", "commands"},
}

type fakeProcess struct{}

func (fakeProcess) ReadProcessState() overview.ProcessState {
	return overview.ProcessState{StartedAt: time.Now().Add(-25 * time.Hour), ActiveCommands: 1, AnsweredCommands: 4711}
}
