package command

import (
	"cmp"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

// buttonNames are the names of buttons whose command does not read well after "Show".
var buttonNames = map[string]string{
	"backup before":   "Find lost data",
	"backup list":     "List backups",
	"backup now":      "Take backup",
	"backup schedule": "Show schedule",
	"backup show":     "Show backup",
	"backup verify":   "Verify backup",
	"check":           "Show checklist",
	"deploy list":     "List deployments",
	"deploy promote":  "Promote deployment",
	"deploy rollback": "Roll back deployment",
	"deploy wait":     "Make builds wait",
	"diagnose":        "Diagnose connection",
	"env":             "Show variables",
	"migrate history": "Show migration history",
	"migrate plan":    "Show migration plan",
	"migrate status":  "Show migrations",
	"migrate up":      "Request migration",
	"ping":            "Ping services",
	"redis":           "Show Redis",
	"slow":            "Show slow statements",
	"tables":          "List tables",
	"watch":           "Show alarms",
}

// ButtonName names a button that runs a command, with a verb and an object.
func ButtonName(path string) string {
	if infoByPath[path].Risk == ops.RiskRead {
		return cmp.Or(buttonNames[path], "Show "+path)
	}
	return cmp.Or(buttonNames[path], "Request "+path)
}

// CallButton builds a button that runs a call. Its id is the call as people type it.
func CallButton(call ops.CommandCall) answer.Button {
	return answer.Button{Name: ButtonName(call.Path), ID: FormatCall(call), Call: call}
}

// DatabaseCallButton builds a button that runs a command for the database that its message is about.
func DatabaseCallButton(path string, target ops.Target) answer.Button {
	id := path + " " + answer.ShortName(target.Database)
	return answer.Button{Name: ButtonName(path), ID: id, Call: DatabaseCall(path, target.Database)}
}

// NamedDatabaseCallButton is DatabaseCallButton for a message about several databases: "Show locks of orders".
func NamedDatabaseCallButton(path string, target ops.Target) answer.Button {
	button := DatabaseCallButton(path, target)
	button.Name += " of " + answer.ShortName(target.Database)
	return button
}

// TableButton shows the details of a table.
func TableButton(full string, target ops.Target) answer.Button {
	name := ops.Printable(answer.WithoutPublicSchema(full), 40)
	call := NewCall("tables", strings.ReplaceAll(full, `"`, ""), target.Database)
	return answer.Button{Name: "Show table " + name, ID: "table " + name, Call: call}
}
