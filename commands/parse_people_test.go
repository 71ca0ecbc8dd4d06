package commands_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
)

func TestQuestionsAboutPeopleAndTheAuditLogGetTheirCommand(t *testing.T) {
	t.Parallel()
	c := AllCommands(Tools{Targets: ShopTargets})

	for want, lines := range map[string][]string{
		"whoami orders team": {
			"who has access to production?", "who can read prod", "does sam have access to orders",
			"is production read-only for contractors?",
		},
		"whoami team": {
			"who can approve", "who are the approvers?", "list admins", "who else can run queries", "approvers",
			"which people are allowed to delete rows", "can sam approve?", "show me who has write permissions",
			"who approves migrations", "access", "whoami team",
			"who's able to sign off on migrations?", "what can contractors do?",
		},
		"whoami orders manage": {"give me access to production", "revoke ben's access to orders"},
		"whoami manage": {
			"give sam read access", "grant access to ana", "make <@U0SAM|sam> an approver", "add sam to leads",
			"make @ben a lead",
			"sam needs read-only access", "I need access", "request access", "let sam approve", "offboard mia",
			"mia left the company", "how do I add a colleague?", "who do I ask for access",
			"our intern should be able to query",
		},
		"whoami": {"my permissions", "what access do I have", "do I have access?", "what can I do", "permissions"},
		"audit export": {
			"export audit log", "download the audit trail", "audit log as csv", "the auditor needs the log",
			"send the audit log to our auditor", "audit export",
			"can I get a csv of all approvals for Q4 for SOC2", "compliance wants a record of every change",
		},
		"audit export 90d":       {"export the audit log for the last 90 days"},
		"audit":                  {"audit log", "show me the audit trail", "who did what", "who queried the database"},
		"audit orders yesterday": {"who accessed production yesterday"},
		`audit "<@U0LEE>"`:       {"what did <@U0LEE> do?"},
	} {
		for _, line := range lines {
			call, err := c.ParseLine(line)
			if got := command.FormatCall(call.Call); err != nil || got != want || call.Call.IsComplaint {
				t.Errorf("%q: got %+v, %v, want %q and no complaint", line, call.Call, err, want)
			}
		}
	}
}

func TestSimilarSentencesAreNotAboutPeople(t *testing.T) {
	t.Parallel()
	c := AllCommands(Tools{Targets: ShopTargets})

	for _, line := range []string{
		"customers can't access their orders", "I get permission denied", "who has an access exclusive lock",
		"add an index to leads", "how big is the audit table", "what is blocking leads",
		"we lost access to the database", "can you read the logs", "who is connected", "who deleted leads",
	} {
		call, err := c.ParseLine(line)
		isExport := call.Call.Args["person|request"] == command.ExportWord
		if err == nil && (call.Path == command.WhoamiInfo.Path || isExport) {
			t.Errorf("%q: got %q, want something else", line, command.FormatCall(call.Call))
		}
	}
}

func TestOneWordSelectsNoAdvice(t *testing.T) {
	t.Parallel()
	c := AllCommands(Tools{Targets: ShopTargets})

	for line, want := range map[string]string{
		"restart":              "dbbot has no command “restart”. Did you mean /db check?",
		"export everything":    "Did you mean /db help query?",
		"sam's password":       "Did you mean /db help?",
		"mute sam":             "Did you mean /db watch?",
		"restart the database": "dbbot cannot restart",
		"restart orders":       "dbbot cannot restart",
		"approve #12":          "To approve or reject a request",
	} {
		_, err := c.ParseLine(line)
		if got := ops.ErrorMessageWithHint(err, ""); !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
}
