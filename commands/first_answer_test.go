package commands_test

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/commands/queries"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/platform/neon"
	"github.com/dbbot/dbbot/ops/rows/query"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/trend"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// askedFact is what the first answer to a question must contain.
type askedFact struct {
	args        string // what people type after the command
	pattern     string // a regular expression
	perDatabase bool   // the pattern must match once for each database
}

// askedFacts has every question of the catalogue, by its path.
var askedFacts = map[string]askedFact{
	"activity":        {pattern: `Sessions: (\d+ |nobody else)`, perDatabase: true},
	"agent":           {pattern: `not-a-secret`},
	"agent list":      {pattern: `1 valid token|abc`},
	"agent revoke":    {args: "abc", pattern: `abc`},
	"audit":           {pattern: `#42`},
	"audit approvals": {pattern: `Nobody approved a request in the last 31 days`},
	"restore":         {args: "2h orders", pattern: `orders-20261123-030000-7f3a|2026-11-23 03:00`},
	"backup list":     {pattern: `6 h|2026-11-23 03:00`},
	"backup schedule": {pattern: `2026-11-24 03:00|18 h`},
	"backup show":     {args: "orders", pattern: `348 MB`},
	"bloat":           {pattern: `(?i)no table is large enough|\d+ large table`, perDatabase: true},
	"branches":        {args: "orders", pattern: `3 branches`},
	"cause":           {args: `"sorry, too many clients already"`, pattern: `\d+ of \d+`},
	"check":           {pattern: `\d+ of \d+ checks passed`, perDatabase: true},
	"connections":     {pattern: `\d+ of \d+ connections`, perDatabase: true},
	"deploy list":     {pattern: `ccccccc`},
	"diagnose":        {pattern: `\d+ of \d+ steps passed`, perDatabase: true},
	"env":             {args: "web", pattern: `DATABASE_URL`},
	"explain":         {args: "orders SELECT 1 FROM parcels WHERE note = 'x'", pattern: `parcels`},
	"extensions":      {pattern: `plpgsql 1\.0`, perDatabase: true},
	"health":          {pattern: `200 in 43 ms`},
	"help":            {pattern: `status`},
	"indexes":         {pattern: `(?i)no index is invalid, missing or unused\.?\n|no index is invalid, missing or unused: OK`, perDatabase: true},
	"locks":           {pattern: `No session is blocked[.:]`, perDatabase: true},
	"logs":            {args: "web", pattern: `(?i)no error|\d+ error`},
	"migrate history": {args: "orders", pattern: `(?i)migration`},
	"migrate plan":    {args: "orders", pattern: `ALTER TABLE orders ADD COLUMN note text`},
	"migrate status":  {args: "orders", pattern: `1 (migration )?(is )?pending`},
	"ping":            {pattern: `ms, PostgreSQL \d+`, perDatabase: true},
	"query":           {args: "SELECT note FROM parcels orders", pattern: `(?i)(0|no) rows`},
	"redis":           {pattern: `Redis is not configured\n`},
	"replication":     {pattern: `No replica`, perDatabase: true},
	"request":         {args: "42", pattern: `End session 4242`},
	"requests":        {pattern: `#42`},
	"settings":        {pattern: `\d+ settings? differs? from the default`, perDatabase: true},
	"setup":           {args: "orders", pattern: `GRANT pg_monitor TO`},
	"sizes":           {pattern: `\d [kM]B`, perDatabase: true},
	"slow":            {pattern: `pg_stat_statements`},
	"status":          {pattern: `(?s)\d+ of \d+.*?\d [kM]B.*?(?i:backup)`, perDatabase: true},
	"tables":          {args: "orders", pattern: `1 table(?s:.*)parcels`},
	"timeline":        {args: "web 7d", pattern: `No known changes or errors in the last 7 days`},
	"trend":           {args: "orders", pattern: `34 of 40`},
	"vacuum":          {pattern: `0 of 1 table`, perDatabase: true},
	"watch":           {pattern: `(?i)alarm`},
	"whoami":          {pattern: `engineers`},
}

// remnantPattern matches what is left if a text is cut, and what belongs in the details.
var remnantPattern = regexp.MustCompile(`and [\d,]+ (lines )?more|· \d+ more|All checks OK|Checked .* in [\d.]+ m?s`)

func TestEveryQuestionHasAnAskedFact(t *testing.T) {
	questions := ops.Filter(command.Catalog(), func(c command.CommandInfo) bool { return c.Risk == ops.RiskRead })
	for _, question := range questions {
		if _, isListed := askedFacts[question.Path]; !isListed {
			t.Errorf("askedFacts has no row for %q, want the fact that its first answer must contain", question.Path)
		}
	}
	if len(askedFacts) != len(questions) {
		t.Errorf("askedFacts has %d rows, want one for each of the %d questions", len(askedFacts), len(questions))
	}
}

func TestFirstAnswerContainsTheAskedFact(t *testing.T) {
	testkit.SkipIfShort(t)
	cluster := clustertest.Start(t, map[string]string{"fsync": "on", "full_page_writes": "on", "synchronous_commit": "on"})
	urls := map[ops.Target]string{}
	for _, target := range ShopTargets {
		clustertest.Exec(t, cluster.URL("postgres"), "CREATE DATABASE "+target.Database)
		urls[target] = cluster.URL(target.Database)
		clustertest.Exec(t, urls[target], "CREATE TABLE parcels (id bigint PRIMARY KEY, note text)", "ANALYZE parcels")
	}

	for _, state := range []string{"healthy", "forgotten transaction"} {
		if state != "healthy" {
			if _, err := clustertest.Connect(t, urls[Orders]).Exec(t.Context(), "BEGIN; SELECT 1"); err != nil {
				t.Fatal(err)
			}
		}
		for _, targets := range [][]ops.Target{{Orders}, ShopTargets} {
			t.Run(fmt.Sprintf("%s/%d databases", state, len(targets)), func(t *testing.T) {
				set := newTeamCommands(t, targets, urls)
				for path, fact := range askedFacts {
					t.Run(path, func(t *testing.T) { expectAskedFact(t, set, path, fact, len(targets)) })
				}
			})
		}
	}
}

func expectAskedFact(t *testing.T, set parse.CommandSet, path string, fact askedFact, databaseCount int) {
	call, err := set.ParseLine(path + " " + fact.args)
	if err != nil || call.Path != path {
		t.Fatalf("parsed as %q, %v; want %q", call.Path, err, path)
	}
	view, err := call.Answer(t.Context(), Ana, call.Targets)
	if err != nil {
		t.Fatal(err)
	}

	first, wantCount := view.FirstAnswer(), 1
	if fact.perDatabase {
		wantCount = databaseCount
	}
	text := first.FormatText()
	if got := len(regexp.MustCompile(fact.pattern).FindAllString(text, -1)); got < wantCount {
		t.Errorf("got %d matches of %q, want %d in\n%s", got, fact.pattern, wantCount, text)
	}
	if remnant := remnantPattern.FindString(text); remnant != "" {
		t.Errorf("got %q, want no remnant in\n%s", remnant, text)
	}

	isWorse := func(p answer.Part) bool { return p.Section != nil && p.Section.Severity > first.Severity }
	if first.Severity != ops.NoSeverity && slices.ContainsFunc(first.Parts, isWorse) {
		t.Errorf("title is %s, want it no greener than its parts in\n%s", first.Severity, text)
	}
}

// newTeamCommands returns the commands of a team with real databases. Everything else is a fake.
func newTeamCommands(t *testing.T, targets []ops.Target, urls map[ops.Target]string) parse.CommandSet {
	thresholds := postgres.DefaultThresholds()
	thresholds.RestartWarning, thresholds.IdleWarning = 0, time.Nanosecond
	log := slog.New(slog.DiscardHandler)
	reader, err := postgres.NewReader(ops.Map(targets, func(target ops.Target) postgres.Database {
		return postgres.Database{Target: target, URL: ops.Secret(urls[target]), Thresholds: thresholds}
	}), log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(reader.Close)

	app, _ := NewAppFixture(t)
	tools := NewMigrationFixture(t, planner.GolangMigrate, map[string]string{
		"0003_orders.up.sql": "CREATE TABLE orders (id bigint);", "0004_note.up.sql": "ALTER TABLE orders ADD COLUMN note text;",
	}).Tools
	tools.Targets = targets
	tools.Apps = app.Apps
	tools.SetServer(reader)
	tools.Apps[0].RequiredVariables = []string{"DATABASE_URL"}
	tools = WithEndpoints(tools, FakeEndpoints{"orders": {HealthyEndpoint()}})
	tools.Configure("orders", func(d *command.Database) {
		d.Backups, d.Duties = OrdersBackupRules(), []postgres.Duty{{Name: "read", Role: "dbbot"}}
		d.Provider = neonWithBranches{NewFakeNeon()}
	})

	tools.BackupReader, tools.Alarms = FakeBackupStore{Contents: NightlyBackups()}, noAlarms{}
	tools.Requests = &FakeRequestStore{Requests: []approval.Request{PendingRequest(ApprovedBy(LeeID))}}
	tools.Audit = FakeAudit{Entries: []audit.Entry{{At: Noon, Database: "orders", RequestID: 42, Team: AnaID.Team, User: AnaID.User}}}
	point := trend.Point{At: Noon, Looks: 1, Up: 1}
	point.Connections, point.Usable = new(int64(34)), new(int64(40))
	tools.Trends = &FakeTrends{History: trend.History{
		ReadAt: Noon, FirstPointAt: Noon, OldestSampleAt: Noon, PointWidth: time.Minute, Points: []trend.Point{point}, LatestPoint: &point,
	}}

	tools.AgentTokens = fakeAgentTokens{}
	tools.AgentURL = "https://dbbot.example.com/mcp"
	wired := tools.Subjects()

	mayQuery := map[ops.Risk]policy.Rule{policy.QueryRows: {Allow: Ana.Groups}}
	wired.Queries = queries.Tools{
		Service: emptyTableService{}, Audit: emptyTableService{},
		Policy: policy.Policy{Entries: []policy.Entry{{Environments: []string{"*"}, Rules: mayQuery}}},
	}
	return commands.All(wired)
}

type fakeAgentTokens struct{}

var agentToken = ops.AgentToken{ID: "abc", Secret: "not-a-secret", CreatedAt: Noon, ExpiresAt: Noon.Add(time.Hour)}

func (fakeAgentTokens) CreateAgentToken(context.Context, ops.Person) (ops.AgentToken, error) {
	return agentToken, nil
}

func (fakeAgentTokens) ListAgentTokens(context.Context, ops.PersonID) ([]ops.AgentToken, error) {
	return []ops.AgentToken{agentToken}, nil
}

func (fakeAgentTokens) ListAllAgentTokens(context.Context) ([]ops.AgentToken, error) { return nil, nil }

func (fakeAgentTokens) RevokeAnyAgentToken(context.Context, ops.Person, string) error { return nil }

func (fakeAgentTokens) RevokeAgentToken(context.Context, ops.Person, string) error { return nil }

// emptyTableService answers every query without rows. It is the audit log, too.
type emptyTableService struct{ queries.Service }

func (emptyTableService) IsConfigured(string) bool { return true }

func (emptyTableService) Run(context.Context, string, query.Statement) (r query.Result, err error) {
	return r, nil
}

func (emptyTableService) PlanGrants(context.Context, string) (g query.Grants, err error) {
	return g, nil
}

func (emptyTableService) ApplyGrants(context.Context, string, query.Grants) error { return nil }

func (emptyTableService) RecordAuditEntry(context.Context, audit.Entry) error { return nil }

type noAlarms struct{}

func (noAlarms) ReadAlarmState(context.Context) (alarm.State, error) { return alarm.State{}, nil }

// neonWithBranches is a project with three branches, which are all in use.
type neonWithBranches struct{ *FakeProvider }

func (neonWithBranches) ReadBranchUsage(context.Context) (neon.BranchUsage, error) {
	return neon.BranchUsage{BranchCount: 3}, nil
}

func (neonWithBranches) DeleteStaleBranches(context.Context, []string, func(int)) ([]string, error) {
	return nil, nil
}
