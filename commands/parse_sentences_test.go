package commands_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops/pg/errorcause"
)

// TestSentencesLeadToCommandAndDatabases checks what people type at night: descriptions of a problem and messages of PostgreSQL. dbbot answers a question
// at once, and never makes a change from a sentence.
func TestSentencesLeadToCommandAndDatabases(t *testing.T) {
	t.Parallel()
	expectCommands(t, map[string]string{
		"is orders down?":                           "status orders",
		"who approved what this month?":             "audit approvals orders reporting",
		"the site is down":                          "status orders reporting",
		"the checkout does not work":                "status orders reporting",
		"everything is broken 🔥":                    "status orders reporting",
		"what’s wrong with orders?":                 "status orders",
		"why is orders so slow?":                    "slow orders",
		"what is running on orders":                 "activity orders",
		"who is blocking the orders table?":         "locks orders",
		"status orders production":                  "status orders",
		"the site is slow":                          "status orders reporting",
		"what’s up with orders?":                    "status orders",
		"status orders,reporting":                   "status orders reporting",
		"locks orders/reporting":                    "locks orders reporting",
		"slow orders by mean time":                  "slow orders",
		"index usage orders":                        "indexes orders",
		"help me the site is down":                  "status orders reporting",
		"HELP!! orders is slow":                     "slow orders",
		"help what is locks":                        "help",
		"who has locked the orders table":           "locks orders",
		"users can’t log in":                        "status orders reporting",
		"is replication ok":                         "replication orders reporting",
		"replication lag":                           "replication orders reporting",
		"orders cache hit ratio":                    "status orders",
		"vercel is down":                            "status orders reporting",
		"why is my query on orders slow":            "slow orders",
		"how much disk is left":                     "sizes orders reporting",
		"is there a backup from last night?":        "backup list orders reporting",
		"is the migration of orders done":           "migrate status orders",
		"hello":                                     "help",
		`\d orders`:                                 "tables orders",
		"status orders thx":                         "status orders",
		"reporting is slow today":                   "slow reporting",
		"was orders down at 3am":                    "timeline orders",
		"why was reporting slow last night?":        "timeline reporting",
		"row count orders":                          "tables orders",
		"site’s down!!":                             "status orders reporting",
		"Orders’ locks":                             "locks orders",
		"status order's":                            "status orders",
		"orders locks now please":                   "locks orders",
		"when was the last backup":                  "backup list orders reporting",
		"is the backup ok?":                         "backup list orders reporting",
		"when is the next backup":                   "backup schedule orders reporting",
		"how big is orders":                         "sizes orders",
		"who is using all the connections":          "connections orders reporting",
		"tables order items orders":                 "tables orders",
		"the site on orders and reporting is slow":  "status orders reporting",
		"is orders up":                              "status orders",
		"connections—orders":                        "connections orders",
		"diagnose orders…":                          "diagnose orders",
		"who’s blocking orders":                     "locks orders",
		"migrate up production orders":              "migrate up orders",
		"the login on orders is slow":               "slow orders",
		"locks orders | grep shop":                  "locks orders",
		"status prod":                               "status orders",
		"migrate status prod":                       "migrate status orders",
		"lcoks orders":                              "locks orders",
		"status orders and reporting":               "status orders reporting",
		"terminate 31,539 orders":                   "terminate orders",
		"status #orders":                            "status orders",
		"orders’s locks":                            "locks orders",
		"status\u200b orders\u200f":                 "status orders",
		"ｓｔａｔｕｓ orders":                             "status orders",
		"status orders :fire: 🙏":                    "status orders",
		"help locks orders":                         "help",
		"migrate down orders":                       "migrate down orders",
		"cancel query 4242 orders":                  "cancel orders",
		"terminate pid=4242 orders":                 "terminate orders",
		"terminate session #4242 of orders, please": "terminate orders",
		"payments are failing":                      "status orders reporting",
		"explain the slow query on orders":          "slow orders",
		"restore orders from yesterday":             "restore orders",
		"kill all queries on orders":                "activity orders",
	})
}

// TestPastedErrorsAndSQLParseToCauseOrExplainCommand checks pasted messages of PostgreSQL, log lines, SQL and psql commands.
func TestPastedErrorsAndSQLParseToCauseOrExplainCommand(t *testing.T) {
	t.Parallel()
	expectCommands(t, map[string]string{
		"FATAL: sorry, too many clients already":                  "cause orders reporting",
		"too many connections":                                    "connections orders reporting",
		"ERROR: no space left":                                    "cause orders reporting",
		"connection refused orders":                               "cause orders",
		"canceling statement due to statement timeout":            "cause orders reporting",
		"Can't reach database server at `db`:`5432`":              "cause orders reporting",
		"deadlock detected":                                       "cause orders reporting",
		"FATAL:  password authentication failed for user \"app\"": "cause orders reporting",
		"2026-12-20 21:09:31 UTC [10658] ERROR:  canceling statement due to lock timeout":                                                "cause orders reporting",
		"remaining connection slots are reserved for non-replication superuser connections":                                              "cause orders reporting",
		"2026-12-20 03:12:44 UTC [31539]: [1-1] user=shop,db=orders LOG:  process 31539 still waiting for ShareLock on transaction 4711": "locks orders",
		"ERROR: deadlock detected":              "cause orders reporting",
		"explain analyze orders selct * from x": "explain orders",
		"explain orders /* nightly */ select 1": "explain orders",
		"explain orders -- nightly\nselect 1":   "explain orders",
		"explain orders ```sql\nselect 1\n```":  "explain orders",
	})
}

// TestErrorPastedAfterQuestionParsesToCauseCommand checks errors without quotes after a question, whose own answer could be OK.
func TestErrorPastedAfterQuestionParsesToCauseCommand(t *testing.T) {
	t.Parallel()
	expectCommands(t, map[string]string{
		"cause orders No space left on device":                        "cause orders",
		"cause deadlock detected orders":                              "cause orders",
		"Cause: ERROR: deadlock detected":                             "cause orders reporting",
		`cause relation "orders" does not exist`:                      "cause orders reporting",
		"cause strange failure":                                       "cause orders reporting",
		"cause orders the lock is odd":                                "cause orders",
		"status orders ERROR: deadlock detected":                      "cause orders",
		"explain this: ERROR: deadlock detected":                      "cause orders reporting",
		"help me ERROR: could not extend file":                        "cause orders reporting",
		"sizes No space left on device":                               "cause orders reporting",
		"diagnose FATAL: password authentication failed for user app": "cause orders reporting",
		"explain orders select 'deadlock detected'":                   "explain orders",
		"run orders update t set a = 'ERROR: deadlock detected'":      "run orders",
	})
	c := AllCommands(Tools{Targets: ShopTargets})
	for _, text := range []string{"too many connections for role app", "can't reach database server", "permission denied for table orders"} {
		call, err := c.ParseLine("cause " + text)
		if got, _ := errorcause.Find(fmt.Sprint(call.Call.Args["error"])); err != nil || got.Kind == nil {
			t.Errorf("%q: got %v, %v, want a known error", text, call.Call.Args, err)
		}
	}
	if _, err := c.ParseLine(`cause "deadlock detected" ordrs`); err == nil || !strings.Contains(err.Error(), "no database called") {
		t.Errorf("a mistyped database: got %v", err)
	}
}

// expectCommands checks the command and the databases of each line.
func expectCommands(t *testing.T, lines map[string]string) {
	t.Helper()
	c := AllCommands(Tools{Targets: ShopTargets})
	for line, want := range lines {
		call, err := c.ParseLine(line)
		got := call.Path
		for _, target := range call.Targets {
			got += " " + target.Database
		}
		if err != nil || got != want {
			t.Errorf("%q: got %q, %v, want %q", line, got, err, want)
		}
	}
}

// TestUnclearSentencesGetValidSuggestions checks that a line that dbbot does not understand gets a suggestion that works and loses nothing.
func TestUnclearSentencesGetValidSuggestions(t *testing.T) {
	t.Parallel()
	c := AllCommands(Tools{Targets: ShopTargets})
	for line, want := range map[string]string{
		"Warum ist die Datenbank langsam?":     "status",
		"por qué está lenta la base de datos?": "status",
		"who ran the migration":                "migrate history orders|migrate history reporting",
		"run pending migrations on orders":     "migrate up orders",
		"undo the last 2 migrations on orders": "migrate down 2 orders",
		"why was it slow at 3 am":              "timeline orders 24h|timeline reporting 24h",
		"payments locks":                       "status",
		"selct count(*) from events":           `query select count(*) from events orders|query select count(*) from events reporting`,
		"explain selct count(*) from events":   `explain select count(*) from events orders|explain select count(*) from events reporting`,
		"migrate status orders and reporting":  "migrate status orders|migrate status reporting",
		"backup now orders and reporting":      "backup now orders|backup now reporting",
		"terminate 31,539 orders reporting":    "terminate 31539 orders|terminate 31539 reporting",
		"cancl 42 orders":                      "cancel 42 orders",
		"migrate down one orders":              "migrate down 1 orders",
		"ERROR: migrate up orders":             "status",
		"how do I run a migration?":            "migrate up orders|migrate up reporting",
		"run the migration on orders":          "migrate up orders",
		"roll back the last deploy":            "",
		"backup orders":                        "backup list orders|backup now orders|backup verify orders",
		"back up orders now":                   "backup now orders",
		"timeline orders 3xm":                  "timeline orders",
		"kill the blocking session on orders":  "locks orders",
		"status orders --verbose":              "status orders",
		"What happened at 3am?":                "timeline orders 24h|timeline reporting 24h",
		"logs errors last 2 hours":             "logs orders errors 120m|logs reporting errors 120m",
		"make a backup of orders":              "backup now orders",
		"cancel that":                          "activity",
		"approve 12":                           "requests",
		"clone production to staging":          "backup list orders",
		"restart the database":                 "check",
		"snooze orders 1h":                     "watch",
		"DROP TABLE orders;":                   `run DROP TABLE orders orders|run DROP TABLE orders reporting`,
		"```select 1```":                       `query select 1 orders|query select 1 reporting`,
		"delete from orders where id = 5 -- x": `run delete from orders where id = 5 orders|run delete from orders where id = 5 reporting|` +
			"explain delete from orders where id = 5 orders|explain delete from orders where id = 5 reporting",
		"migrate up oders": "migrate up orders",
		"restore the last backup into copy": `restore last into "copy" orders|` +
			`restore last into "copy" reporting`,
		"restore orders into copy":         `restore latest into "copy" orders`,
		"backup now orders before deploy":  "backup now orders",
		"backup orders before the release": "backup now orders",
		"cancel the backup":                "requests",
		"undo my last delete":              "restore|requests mine",
		"migrate up orders, it’s urgent":   "migrate status orders",
	} {
		for _, words := range expectSuggestions(t, c, line, want) {
			if _, err := c.ParseLine(words); err != nil {
				t.Errorf("%q: suggestion %q gives %v, want no error", line, words, err)
			}
		}
	}
}

func TestClockTimesAndDatesAreOneArgument(t *testing.T) {
	t.Parallel()
	c := AllCommands(Tools{Targets: ShopTargets})
	at3, _ := parse.ParseRecentClockTime("3am", time.Now())
	words := expectSuggestions(t, c, "restore live at 3am orders",
		"restore copy "+at3.Format(command.PointTimeFormat)+" orders")
	if _, err := c.ParseLine(words[0]); err != nil {
		t.Error(err)
	}
	call, err := c.ParseLine("restore copy 2026-12-20 02:15 orders")
	if err != nil || FormatBoundCall(call) != `restore copy 2026-12-20T02:15 orders` {
		t.Errorf("date and time: got %+v, %v, want one argument", call.Call, err)
	}
}

// TestSentencesAboutAppLeadToDeployCommands checks that a question about an application does not lead to migrations.
func TestSentencesAboutAppLeadToDeployCommands(t *testing.T) {
	t.Parallel()
	c := AllCommands(Tools{Targets: ShopTargets, Apps: []command.App{{Name: "web", Target: Orders}}})
	expectSuggestions(t, c, "rollback web", "deploy rollback web")
	expectSuggestions(t, c, "roll back web", "deploy rollback web")
	expectSuggestions(t, c, "revert", "deploy rollback web")
	expectSuggestions(t, c, "revert the last deploy", "deploy rollback web")
	expectSuggestions(t, c, "revert orders", "migrate down orders")
	expectSuggestions(t, c, "roll back orders", "migrate down orders")
	expectSuggestions(t, c, "timeline web and reporting", "timeline web|timeline reporting")
	for line, want := range map[string]string{
		"deploy rollback production": "deploy rollback web", "deploy promote to production": "deploy promote web",
		"deploy rollback 1f0c3ab": "deploy rollback to 1f0c3ab web", "deploy promote latest": "deploy promote to latest web",
	} {
		if call, err := c.ParseLine(line); err != nil || FormatBoundCall(call) != want {
			t.Errorf("%q: got %q, %v, want %q", line, FormatBoundCall(call), err, want)
		}
	}
	expectSuggestions(t, c, "deploy rollback staging", "")
	two := AllCommands(Tools{Targets: ShopTargets, Apps: []command.App{{Name: "web", Target: Orders}, {Name: "admin", Target: Orders}}})
	expectSuggestions(t, two, "deploy rollback prod", "deploy rollback web|deploy rollback admin")
	if call, err := two.ParseLine("deploy rollback admin prod"); err != nil || FormatBoundCall(call) != "deploy rollback admin" {
		t.Errorf("got %q, %v, want deploy rollback admin", FormatBoundCall(call), err)
	}
	expectSuggestions(t, c, "revert commit 1f0c3ab", "deploy rollback to 1f0c3ab web")
	expectSuggestions(t, c, "revert PR 12", "deploy rollback web")
	for line, want := range map[string]string{"what happened at 3am": "timeline", "last deploy": "deploy list", "what is live": "deploy list", "which commit is in production": "deploy list", "who deployed web": "deploy list", "timeline web orders": "timeline", "logs web errors": "logs"} {
		if call, err := c.ParseLine(line); err != nil || call.Path != want || len(call.Targets) != 1 || call.Targets[0] != Orders {
			t.Errorf("%q: got %s %v, %v, want %s about orders", line, call.Path, call.Targets, err, want)
		}
	}
}

func TestClockTimeMeansItsMostRecentOccurrence(t *testing.T) {
	t.Parallel()
	for word, want := range map[string]string{
		"3am": "2026-12-20T03:00Z", "3:15 pm": "", "3:15pm": "2026-12-19T15:15Z", "3.15p.m": "2026-12-19T15:15Z", "11:30": "2026-12-20T11:30Z",
		"11:31": "2026-12-19T11:31Z", "12am": "2026-12-20T00:00Z", "25:00": "", "3h": "", "orders-3am": "",
	} {
		at, ok := parse.ParseRecentClockTime(word, time.Date(2026, 12, 20, 11, 30, 5, 0, time.UTC))
		if got := at.Format(command.PointTimeFormat); ok != (want != "") || ok && got != want {
			t.Errorf("%s: got %s, %v, want %s", word, got, ok, want)
		}
	}
}

// A line leads to a change only if it contains the names of the change and of its database.
func TestChangeParsesOnlyIfCommandNameAndDatabaseAreTyped(t *testing.T) {
	c := AllCommands(Tools{Targets: ShopTargets, Apps: []command.App{{Name: "web", Target: Orders}}})
	vocabulary := strings.Fields("orders reporting ordres web production prod site is down the slow 3am last night now one 42 31,539 latest migrate migrat migration up run " +
		"apply backup back take terminate kill cancel stop rollback roll deploy restore into over rewind live look help ERROR: LOG: FATAL: explain selct from — -- orders—now")
	for _, command := range c.Commands() {
		vocabulary = append(vocabulary, strings.Fields(command.Path)...)
	}
	rapid.Check(t, func(t *rapid.T) {
		line := strings.Join(rapid.SliceOfN(rapid.SampledFrom(vocabulary), 1, 8).Draw(t, "words"), " ")
		call, err := c.ParseLine(line)
		if err != nil || call.Change == nil {
			return
		}
		typed, _, _ := strings.Cut(strings.ReplaceAll(line, "—", " -- "), "--")
		wanted := strings.Fields(call.Path)
		if !strings.Contains(call.Path, "deploy") && !strings.Contains(typed, "latest") { // an application or a backup can name it
			wanted = append(wanted, call.Targets[0].Database)
		}
		for _, word := range wanted {
			if !slices.Contains(strings.Fields(typed), word) {
				t.Fatalf("%q: parsed as %q, want no change that the line does not name", line, FormatBoundCall(call))
			}
		}
	})
}

// dbbot explains that it shows no passwords and exports no rows. A complaint about such a feature of the application is no such wish.
func TestComplaintAboutPasswordsOrExportsGetsStatus(t *testing.T) {
	t.Parallel()
	const status = "status orders reporting"
	expectCommands(t, map[string]string{
		"users cannot reset their password, the page hangs": status,
		"password reset is broken":                          status,
		"password reset returns 500":                        status,
		"the password page hangs":                           status,
		"csv export times out":                              status,
		"upgrade page is down":                              status,
	})

	c := AllCommands(Tools{Targets: ShopTargets})
	for line, want := range map[string]string{
		"what is the database password": "does not show or change URLs and passwords",
		"restart the database":          "cannot restart",
		"prisma migrate reset":          "no command that empties",
	} {
		if _, err := c.ParseLine(line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", line, err, want)
		}
	}
}
