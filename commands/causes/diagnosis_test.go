package causes_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/causes"
	"github.com/dbbot/dbbot/commands/causes/errorfacts"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/errorcause"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

func newDatabase(status postgres.Status, address string) causes.Database {
	status.ServerAddress = address
	return causes.Database{Status: status, Facts: errorfacts.Report{ReportHeader: status.ReportHeader}}
}

func diagnose(pasted string, databases ...causes.Database) answer.View {
	found, _ := errorcause.Find(pasted)
	return answer.View{Short: causes.Diagnose(command.UnrestrictedAsker, found, databases).Short()}
}

func TestEveryCheckAnswersWithoutNamesAndWithoutServer(t *testing.T) {
	healthy, down := newDatabase(HealthyStatus(Orders), "a:1"), newDatabase(DownStatus(Archive), "b:1")
	for check := range errorcause.CheckCount {
		pasted := errorcause.Error{Kind: &errorcause.Kind{Title: "It failed", Fix: "Fix it.", Check: check, Question: "locks"}}
		for _, databases := range [][]causes.Database{nil, {healthy}, {down}, {down, healthy}} {
			short := causes.Diagnose(command.UnrestrictedAsker, pasted, databases).Short()
			if text := short.FormatText(); short.Severity < ops.Warning || !strings.Contains(text, "It failed") || strings.Contains(text, "%!") {
				t.Errorf("check %d with %d databases: got %s, want a warning that explains the error", check, len(databases), text)
			}
		}
	}
}

func TestNamedHostDecidesWhetherOutageIsTheCause(t *testing.T) {
	healthy := newDatabase(HealthyStatus(Orders), "ep-a.aws.neon.tech:5432")
	down := newDatabase(DownStatus(Archive), "ep-b.aws.neon.tech:5432")

	for host, wants := range map[string][]string{
		"ep-b-pooler.aws.neon.tech": {"dbbot cannot connect to archive either", "Diagnose connection"},
		"ep-a-pooler.aws.neon.tech": {"did not reach Neon in time", "dbbot connects now.", "connect_timeout=15", "Also on archive"},
		"db.other.supabase.co":      {"did not reach Supabase's direct host", "IPv6", "shared pooler"},
	} {
		expectFirstAnswer(t, host, diagnose("Can't reach database server at "+host, healthy, down), wants...)
	}
}

func TestMissingTableLeadsToPendingMigrations(t *testing.T) {
	database := newDatabase(HealthyStatus(Orders), "a:1")
	database.KnowsMigrations = true
	expectFirstAnswer(t, "none pending", diagnose(`relation "carts" does not exist`, database), "No migration is pending", "timeline orders")

	database.PendingMigrations = 2
	expectFirstAnswer(t, "pending", diagnose(`relation "carts" does not exist`, database), "2 migrations are pending", "migrate plan orders")

	database.UndoneMigrations = []planner.UndoneMigration{{Name: "3_b", Request: 7}, {Name: "4_c", Request: 7}}
	expectFirstAnswer(t, "undone", diagnose(`relation "carts" does not exist`, database),
		"Request #7 has undone 3_b, 4_c.", "Revert their commits")
}

func TestTimeoutLeadsToLoad(t *testing.T) {
	database := newDatabase(HealthyStatus(Orders), "a:1")
	database.Problems = []command.Item{{
		Topic: checks.LoadTopic, Severity: ops.Warning, Headline: answer.PlainText("12 sessions are busy"),
		Buttons: []answer.Button{command.SlowInfo.Button(Orders)},
	}}
	expectFirstAnswer(t, "timeout", diagnose("canceling statement due to statement timeout", database),
		"longer than its timeout", "12 sessions are busy", "slow orders")
}

func TestUnrelatedProblemGetsLastLineAndButton(t *testing.T) {
	production, staging := newDatabase(HealthyStatus(Orders), "a:1"), newDatabase(HealthyStatus(Reporting), "b:1")
	staging.Problems = []command.Item{{
		Topic: checks.BlockedTopic, Severity: ops.Critical, Headline: answer.PlainText("3 sessions are blocked."),
		Advice: answer.NonEmptyLines("End the blocker."),
	}}

	short := diagnose(`relation "carts" does not exist`, staging, production).Short
	last := short.Parts[len(short.Parts)-1].Section
	isOneLine := last.Summary.String() == "Also on reporting: 3 sessions are blocked." && len(last.Lines) == 0 && len(last.Buttons) == 1
	if short.Title != "orders has no table carts" || !isOneLine {
		t.Errorf("got %s, want the explanation, then one line about reporting with a button", short.FormatText())
	}
}
