package commands

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/endpoint"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/lint/schema"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/redis"
)

type fakeReadiness map[string]postgres.ReadinessReport

func (f fakeReadiness) Readiness(_ context.Context, database string) postgres.ReadinessReport {
	return f[database]
}

type noEndpoints struct{}

func (noEndpoints) CheckAll(context.Context, []string) []endpoint.CheckResult { return nil }

// goodReadiness is a database without any problem.
func goodReadiness(target ops.Target) postgres.ReadinessReport {
	var r postgres.ReadinessReport
	r.Encryption, r.Autovacuum.Value.On = postgres.FullyVerified, true
	r.Target, r.At, r.Thresholds = target, noon, postgres.DefaultThresholds()
	r.Server.Value = postgres.Server{Version: "17.12", User: "dbbot", SeesAllSessions: true}
	r.Settings.Value = postgres.SafetySettings{
		SSL: true, ListenAddresses: "*", SessionEncrypted: true, PasswordEncryption: "scram-sha-256", Checksums: true, Durable: true,
		HasStatStatements: true, LoadsStatStatements: true, Database: target.Database,
	}
	r.Archiver.Value = postgres.Archiver{On: true, SinceLastSuccess: 40 * seconds}
	r.Passwords.Fault = &ops.Error{Message: "no permission to read"}
	r.Connections.Value = postgres.Connections{Used: 23, Max: 100, Reserved: 3}
	r.Wraparound.Value = postgres.Wraparound{XIDAge: 150_000_000}
	return r
}

// badReadiness has problems of all kinds, and one value that could not be read.
func badReadiness(target ops.Target) postgres.ReadinessReport {
	r := goodReadiness(target)
	r.Server.Value.Version, r.Encryption = "15.18 (Debian 15.18-0+deb12u1)", postgres.MaybeEncrypted
	r.Archiver.Value.On, r.Settings.Value.Checksums = false, false
	web := postgres.NameList{Count: 2, First: []string{"web", `"Night Job"`}}
	r.Settings.Value.Timeouts = []postgres.TimeoutSetting{{Name: "statement_timeout", RolesWithout: web}, {Name: "idle_in_transaction_session_timeout", RolesWithout: web}}
	r.Roles.Value = postgres.LoginRoles{Superusers: postgres.NameList{Count: 1, First: []string{"ana"}}, ReaderRole: postgres.ReaderRole{OwnsObjects: true}}
	r.Rows.Value.InactivePolicies = postgres.NameList{Count: 1, First: []string{"public.notes"}}
	r.Tables.Value.WithoutPrimaryKey = postgres.NameList{Count: 12, First: []string{"public.a", "public.b", "public.c", "public.d", "public.e"}}
	r.Sequences.Value = postgres.SequenceUsage{LimitedCount: 4, Hidden: 4, Schemas: []string{"public"}}
	return r
}

func checkTools(t *testing.T) Tools {
	t.Helper()
	silent := goodReadiness(archive)
	silent.Down = &ops.Error{Message: "archive has no free connections.", Hint: "End sessions that are idle."}
	return Tools{
		Targets:      []ops.Target{reporting, archive, orders},
		Reader:       fakeReader(fakeReadiness{"orders": badReadiness(orders), "reporting": goodReadiness(reporting), "archive": silent}),
		BackupReader: &fakeBackupStore{contents: nightlyBackups()},
		Requests:     singleRequestStore{},
		Endpoints:    noEndpoints{}, RedisReader: fakeRedisReport{Findings: []ops.Finding{{Title: redis.EvictionTopic, Severity: ops.OK, Summary: "noeviction"}}},
		Databases: map[string]command.Database{
			"orders": {Backups: ordersBackupRules(), SecretFindings: []ops.Finding{
				{Title: "JWT_SECRET", Severity: ops.Critical, Summary: "a default that everybody knows", Why: "Anybody can sign in as anybody.", Fix: "openssl rand -hex 32"},
			}},
			"reporting": {Backups: ordersBackupRules(), SecretFindings: []ops.Finding{{Title: "JWT_SECRET", Severity: ops.OK, Summary: "set, 32 characters or more, and no known default"}}},
		},
	}
}

func TestCheckAnswersMatchGoldenFiles(t *testing.T) {
	all := All(checkTools(t))
	expectGolden(t, "check_all.golden", withoutReadTime(askAsText(t, all, "check")))
	expectGolden(t, "check_neglected.golden", withoutReadTime(askAsText(t, all, "check orders")))
	expectGolden(t, "check_ready.golden", withoutReadTime(askAsText(t, all, "check reporting")))
	expectGolden(t, "check_down.golden", withoutReadTime(askAsText(t, all, "check archive")))
}

// withoutReadTime removes the time and the duration of the reading.
func withoutReadTime(text string) string {
	before, _, _ := strings.Cut(text, "Checked ")
	_, after, _ := strings.Cut(text[len(before):], ".\n")
	return before + "Read.\n" + after
}

// The button of a check runs the command that the fix names.
func TestCheckButtonsRunTheCommandsOfTheFixes(t *testing.T) {
	tools := checkTools(t)
	tools.BackupReader = &fakeBackupStore{}
	var buttons []string
	for _, part := range ask(t, tools, ana, "check orders").Parts {
		for _, b := range part.Section.Buttons {
			line := "/db " + command.FormatCall(b.Call)
			buttons = append(buttons, line)
			if !slices.Contains(answer.FormatTexts(part.Section.Lines), line) {
				t.Errorf("%s: want %q among the lines, got %v", part.Section.Title, line, part.Section.Lines)
			}
		}
	}
	slices.Sort(buttons)
	if want := []string{"/db backup now orders", "/db setup orders"}; !slices.Equal(buttons, want) {
		t.Errorf("buttons = %q, want %q", buttons, want)
	}
}

// A check that could not run does not count as passed.
func TestUnknownFindingDoesNotPassCheck(t *testing.T) {
	tools := checkTools(t)
	tools.Databases["reporting"].SecretFindings[0].Severity = ops.Unknown
	if text := askAsText(t, All(tools), "check reporting"); !strings.Contains(text, "reporting, staging: unknown") || !strings.Contains(text, "Nothing critical found.") {
		t.Errorf("got %s\nwant severity unknown and nothing critical", text)
	}
}

func TestCheckReportsMissingBackupsAndSchedules(t *testing.T) {
	for what, tt := range map[string]struct {
		modify   func(*fakeBackupStore, *Tools)
		wantText string
	}{
		"well":          {func(*fakeBackupStore, *Tools) {}, "Backup schedule: OK, the next one is due in 18 h\n"},
		"none":          {func(f *fakeBackupStore, _ *Tools) { f.contents.Backups = nil }, "Backups: critical, there is no verified backup"},
		"one missing":   {func(f *fakeBackupStore, _ *Tools) { f.contents.Backups = f.contents.Backups[1:] }, "Backup schedule: critical, the backup that was due 6 h ago is missing"},
		"by hand alone": {func(_ *fakeBackupStore, tools *Tools) { tools.Databases["reporting"].Backups.Schedule = "" }, "Backup schedule: warning, none"},
		"unread": {func(f *fakeBackupStore, _ *Tools) {
			f.err = &ops.Error{Message: "The store does not answer.", Hint: "Is it up?"}
		}, "Backups: unknown, The store does not answer"},
		"nothing written": {func(_ *fakeBackupStore, tools *Tools) { tools.Databases = nil }, "Backups: unknown, not configured in dbbot"},
	} {
		tools := checkTools(t)
		store := &fakeBackupStore{contents: nightlyBackups()}
		tt.modify(store, &tools)
		tools.BackupReader = store
		if text := askAsText(t, All(tools), "check reporting"); !strings.Contains(text, tt.wantText) {
			t.Errorf("%s: got %s\nwant %q", what, text, tt.wantText)
		}
	}
	tools := checkTools(t)
	tools.Requests = nil
	if text := askAsText(t, All(tools), "check reporting"); !strings.Contains(text, "Backup schedule: critical, 0 3 * * *, but it does not run") {
		t.Errorf("without stored requests: got %s\nwant a schedule that does not run", text)
	}
}

// If only one line would be hidden, it is shown instead of a count.
func TestLongFixIsTruncatedToFourLines(t *testing.T) {
	for lines, want := range map[int]string{3: "VACUUM c;", 4: "VACUUM d;", 5: "and 2 more lines"} {
		fixes := []string{"VACUUM a;", "VACUUM b;", "VACUUM c;", "VACUUM d;", "VACUUM e;"}[:lines]
		shown := answer.FormatFixLines(strings.Join(fixes, "\n"))
		if last := shown[len(shown)-1]; len(shown) > 4 || last[0].Text != want {
			t.Errorf("fix of %d lines: last line = %v, want %q", lines, last, want)
		}
	}
}

// The name of a table must not get into a recommended statement.
func TestSQLInsideTableNameIsNotRecommended(t *testing.T) {
	const name = "\"a\nALTER ROLE eve SUPERUSER; -- `DROP TABLE b;`\""
	for fixes, want := range map[string]int{
		"ALTER TABLE " + name + " ADD PRIMARY KEY (…);\nANALYZE " + name + ";": 2,
		"VACUUM FULL " + name + " gives it back, as `VACUUM;` does not.":       1,
	} {
		shown := answer.FormatFixLines(fixes)
		if len(shown) != want {
			t.Errorf("%q: got %d lines, want %d", fixes, len(shown), want)
		}
		for _, span := range slices.Concat(shown...) {
			if span.Kind == answer.Literal && (strings.HasPrefix(span.Text, "ALTER ROLE") || strings.HasPrefix(span.Text, "DROP")) {
				t.Errorf("%q: got the statement %s, want none from inside a name", fixes, span.Text)
			}
		}
	}
}

// The Redis that all databases share has its own line, and its problems count.
func TestCheckCountsSharedRedisAsSeparateItem(t *testing.T) {
	tools := checkTools(t)
	tools.Targets, tools.Databases = []ops.Target{reporting, orders}, databasesWithBackups("orders", "reporting")
	tools.Reader = fakeReader(fakeReadiness{"orders": goodReadiness(orders), "reporting": goodReadiness(reporting)})
	for severity, want := range map[ops.Severity]string{ops.OK: "All checks OK.", ops.Critical: "1 of 3 is critical: Redis, none is required."} {
		tools.RedisReader = fakeRedisReport{Findings: []ops.Finding{{Title: redis.PasswordTopic, Severity: severity, Summary: "none is required"}}}
		if text := askAsText(t, All(tools), "check"); !strings.Contains(text, want) || !strings.Contains(text, "\nRedis: "+severity.String()) {
			t.Errorf("%s: got %s\nwant %q and a line for Redis", severity, text, want)
		}
	}
}

// A check warns of pending migrations that open tables, before somebody plans them.
func TestCheckWarnsOfPendingMigrationThatWidensAccess(t *testing.T) {
	const title = "Access after migrations: "
	for sql, want := range map[string]string{
		"ALTER TABLE orders DISABLE ROW LEVEL SECURITY;":                                               "critical, web can now read all rows of orders",
		"ALTER TABLE orders DISABLE ROW LEVEL SECURITY; ALTER TABLE orders ENABLE ROW LEVEL SECURITY;": "",
		"ALTER TABLE orders ADD note text;":                                                            "",
	} {
		s := newMigrationFixture(t, migrate.GolangMigrate, map[string]string{"0003_total.up.sql": "SELECT 1;", "0004_rows.up.sql": sql})
		table := s.facts.Tables["public.orders"]
		table.Access = schema.Access{Owner: "owner", HasRowSecurity: true, Grants: []schema.Grant{{Role: "web", Right: "SELECT"}}}
		s.facts.Role, s.facts.Tables["public.orders"] = "owner", table
		tools := checkTools(t)
		tools.Migrator = s.fakeMigrator
		tools.Databases["orders"] = s.tools.Databases["orders"]
		text := askAsText(t, All(tools), "check orders")
		if !strings.Contains(text, title+want) && want != "" || want == "" && strings.Contains(text, title) {
			t.Errorf("%s: got %s\nwant finding %q", sql, text, want)
		}
		s.factsErr = &ops.Error{Message: "The database does not answer."}
		if text := askAsText(t, All(tools), "check orders"); !strings.Contains(text, title+"unknown, The database does not answer") {
			t.Errorf("%s without facts: got %s\nwant an unknown finding", sql, text)
		}
	}
}
