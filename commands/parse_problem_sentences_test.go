package commands_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
)

// problemSentences has what engineers, support people and people with little English type during an incident. The key lists the commands
// that help. If dbbot asks something, its first suggestion counts.
var problemSentences = map[string][]string{
	"status": {
		"customers can't check out", "customers cant check out!!", "costumers can not chekout", "checkout is broken", "nobody can pay",
		"people can't buy anything", "customers complain that they cannot check out", "is it fixed?", "is it fixed now?", "no one can order",
		"the card payment does not work", "payments don't go through since 10 minutes", "payment fails for everyone", "clients can not to pay",
		"users cannot sign up", "no new orders for an hour", "we are not getting any orders", "why can nobody log in??", "i can't log in to the shop",
		"people get an error when they pay", "customers see a blank page", "customers get errors at checkout", "guests can't book a room",
		"the cart doesnt save", "shop not working pls help", "site no work", "web page is broke", "our biggest customer is very angry",
		"cant upload photos", "invoices are not sent", "help nobody can pay", "the app is super slow and then dies", "everythng is down",
		"something is wrong with the checkout", "users report problems", "is the site back online?", "checkout gives 500", "customer cannot finish the order",
		"the button buy does nothing, customers can't order", "login broken for all", "hey customers cant log in can you check",
		"check please nobody can check out", "tickets are coming in, people can't pay", "orders are not saved",
	},
	"restore": {
		"i deleted some orders by accident", "i deleted rows by mistake", "someone deleted customers", "I have deleted wrong customer", "oops i dropped the customers table",
		"we removed all the products by mistake", "a colleague emptied the cart table", "i ran the wrong update", "ran delete without where on customers",
		"i updated all prices by accident", "the intern truncated customers", "accidently deleted an order", "our script overwrote all addresses",
		"i changed the wrong rows", "my script wiped the users", "restore the orders that i deleted by mistake", "i by mistake remove customer data",
		"somebody messed up the prices", "half of the customers are gone", "data disappeared this morning", "the rows i deleted, can i get them back",
		"help i deleted production data", "support deleted a customer by mistake",
	},
	"requests": {"undo the last change", "undo", "undo that please", "can you undo it", "how do i undo my last change", "undo what i did"},
	"cause": {
		"ERROR: locks of the planet Mars are broken", "FATAL:  a replication thing that no one has seen", // a fact, also if nobody knows the reason
		`we get "remaining connection slots are reserved"`, `support says "sorry, too many clients already"`,
	},
	"connections": {"we have too many connectons"},
	"sizes":       {"how much space is left", "how much storage is left on the disk", "disk is allmost full"},
	"explain": {
		"this query is slow: select * from orders where customer_id = 42", "why is select * from customers so slow?",
		"this takes forever: UPDATE customers SET name = lower(name)",
	},
	"slow":                    {"why are the queries so slow today", "which query is the slowest"},
	"help":                    {"what can you do", "what can you do?", "who are you", "hlep", "how does this work", "what are you"},
	"watch":                   {"who is on call", "who is oncall?"},
	"tables":                  {"how many orders came in today", "how many customers do we have"},
	"locks":                   {"lokcs ordres", "who is blocking the checkout table", "update is blocked"},
	"activity":                {"what is running right now", "what is the database doing"},
	"backup list|backup show": {"when was the last backup", "where is last night's backup", "show me the backup of last night", "do we have backups"},
	"backup now":              {"take backup", "make a backup please", "bakcup now"},
	"migrate status":          {"did the migration run", "which migrations are missing"},
	"timeline":                {"what changed in the last hour", "what happened last night", "customers couldn't pay yesterday at 3pm"},
	"deploy list":             {"what is live", "which version is in production"},
	"deploy rollback":         {"roll back the release", "revert the last deploy"},
	"indexes":                 {"do we need an index on orders", "is an index missing"},
	"whoami":                  {"what am i allowed to do", "who am i"},
	"diagnose":                {"the app cannot connect to the database", "cant connect to db"},
}

func TestTypedProblemDescriptionsParseToExpectedCommands(t *testing.T) {
	t.Parallel()
	expectHelpfulCommands(t, problemSentences)
}

// expectHelpfulCommands checks that sentences lead to one of the commands in their key, whatever the databases are called.
func expectHelpfulCommands(t *testing.T, sentences map[string][]string) {
	t.Helper()
	sets := map[string][]ops.Target{
		"two databases": ShopTargets,
		"one database":  {Orders},
		"other names":   {{Database: "customers", Environment: "production"}, {Database: "check", Environment: "staging"}},
	}
	for name, targets := range sets {
		c := AllCommands(Tools{Targets: targets, Apps: []command.App{{Name: "web", Target: targets[0]}}})
		for paths, lines := range sentences {
			for _, line := range lines {
				call, err := c.ParseLine(line)
				path := call.Path
				refused, _ := errors.AsType[*ops.Error](err)
				switch {
				case refused == nil:
				case len(refused.Suggestions) > 0:
					path = refused.Suggestions[0].Call.Path
				default: // dbbot says that it cannot do this, and what may help
					path = strings.TrimSuffix(strings.TrimPrefix(refused.Hint, "See /db "), ".")
				}
				if !slices.Contains(strings.Split(paths, "|"), path) {
					t.Errorf("%s: %q leads to %q, %v; want %s", name, line, path, err, paths)
				}
			}
		}
	}
}

// A line that begins with a command is that command, even if it also sounds like a problem.
func TestLeadingCommandWinsOverProblemDescription(t *testing.T) {
	t.Parallel()
	expectCommands(t, map[string]string{
		"locks orders": "locks orders",
		"run update orders set paid = false where id = 1 orders": "run orders",
		"check orders":   "check orders",
		"undo 12 orders": "undo orders",
		"explain select count(*) from orders orders":     "explain orders",
		"explain select * from customers reporting":      "explain reporting",
		"explain orders select * from orders":            "explain orders",
		"customers can't pay on reporting":               "status reporting",
		"i deleted some orders by accident":              "restore orders",
		"migrate up orders -- customers can't check out": "migrate up orders",
	})
}
