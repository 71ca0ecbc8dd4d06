package commandtest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/redis"
	"github.com/dbbot/dbbot/ops/testkit"
)

func CheckTools(t *testing.T) Tools {
	t.Helper()
	silent := GoodReadiness(Archive)
	silent.Down = &ops.Error{Message: "archive has no free connections.", Hint: "End sessions that are idle."}
	return Tools{
		Targets:      []ops.Target{Reporting, Archive, Orders},
		Reader:       FakeReadiness{"orders": badReadiness(Orders), "reporting": GoodReadiness(Reporting), "archive": silent},
		BackupReader: &FakeBackupStore{Contents: NightlyBackups()},
		Requests:     SingleRequestStore{},
		Endpoints:    noEndpoints{},
		RedisReader: FakeRedisReport{
			Findings: []ops.Finding{{Topic: redis.EvictionTopic, Severity: ops.OK, Summary: "noeviction"}},
		},
		Databases: map[string]command.Database{
			"orders": {Backups: OrdersBackupRules(), SecretFindings: []ops.Finding{
				{
					Topic: ops.Topic{ID: "secret", Title: "JWT_SECRET"}, Severity: ops.Critical,
					Summary: "a default that everybody knows",
					Why:     "Anybody can sign in as anybody.", Fix: ops.Words("openssl rand -hex 32"),
				},
			}},
			"reporting": {Backups: OrdersBackupRules(), SecretFindings: []ops.Finding{
				{
					Topic: ops.Topic{ID: "secret", Title: "JWT_SECRET"}, Severity: ops.OK,
					Summary: "set, 32 characters or more, and no known default",
				},
			}},
		},
	}
}

func LockTools(t *testing.T) Tools {
	tools := StatusTools(t)
	left := HealthyStatus(Reporting)
	left.Locks.Value.IdleAdvisoryHolders = []postgres.Session{
		{
			PID: 31, User: "shop", Application: "prisma", State: "idle", StateAge: 9 * Minutes,
			Query: "SELECT pg_advisory_lock(?)",
		},
	}
	status := FakeStatus{"orders": BlockedStatus(Orders), "reporting": left, "archive": DownStatus(Archive)}
	tools.Reader = status
	return tools
}

func SlowTools(t *testing.T) Tools {
	tools := StatusTools(t)
	quiet := postgres.SlowStatementReport{ReportHeader: postgres.ReportHeader{Target: Reporting, At: Noon}}
	statements := FakeSlow{
		"orders": SlowSearchReport(Orders), "reporting": quiet,
		"archive": {ReportHeader: postgres.ReportHeader{Target: Archive, At: Noon, Down: DownStatus(Archive).Down}},
	}
	tools.Use(databases.SlowStatementsCommand(statements.SlowStatements, nil, (&FakeExplainer{}).Explain, tools.Targets))
	return tools
}

// StatusTools has three databases: one without problems, one with problems, and one that is down.
func StatusTools(t *testing.T) Tools {
	t.Helper()
	dir := t.TempDir()
	for _, file := range []string{
		"1_customers.up.sql", "2_orders.up.sql", "3_add_total.up.sql", "4_index_customer.up.sql", "5-typo.up.sql",
	} {
		testkit.FailOnError(t, os.WriteFile(filepath.Join(dir, file), []byte("SELECT 1;"), 0o600))
	}
	return Tools{
		Targets: []ops.Target{Reporting, Archive, Orders}, Version: "1.2.3", RedisPinger: FakePinger{},
		RedisReader: healthyRedis, Chat: ConnectedChat, Self: fakeProcess{},
		Reader: FakeStatus{
			"orders": IncidentStatus(Orders), "reporting": HealthyStatus(Reporting), "archive": DownStatus(Archive),
		},
		Databases: map[string]command.Database{"orders": {Migrations: migrate.Folder{Tool: migrate.GolangMigrate, Dir: dir}}},
	}
}
