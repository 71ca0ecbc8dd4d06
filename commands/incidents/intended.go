package incidents

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// The buttons with which an approver closes an alarm without a repair.
const (
	Intended         = "This was intended"
	IntendedThisTime = "Intended this time"
	ShrinksRegularly = "Shrinks regularly"
)

// IsIntendedButton reports whether a button of an incident closes one of its alarms.
func IsIntendedButton(name string) bool {
	isSame := func(button string) bool { return strings.EqualFold(button, name) }
	return slices.ContainsFunc([]string{Intended, IntendedThisTime, ShrinksRegularly}, isSame)
}

// FindAnsweredAlarm returns the worst alarm that has a button with this name.
func FindAnsweredAlarm(i alarm.Incident, button string) (_ alarm.Alarm, isFound bool) {
	isPressed := func(b answer.Button) bool { return strings.EqualFold(b.Name, button) }
	hasButton := func(a alarm.Alarm) bool { return slices.ContainsFunc(listAnswers(a), isPressed) }
	return ops.Find(i.ActiveAlarms(), hasButton)
}

// listIntendedButtons returns the answers to the worst alarm that has any.
func listIntendedButtons(i alarm.Incident) []answer.Button {
	for _, a := range i.ActiveAlarms() {
		if buttons := listAnswers(a); len(buttons) > 0 {
			return buttons
		}
	}
	return nil
}

func listAnswers(a alarm.Alarm) []answer.Button {
	newButton := func(name, question, text string) answer.Button {
		confirm := &answer.Confirm{Title: question, Text: text, Yes: "Close alarm", No: answer.GoBack}
		return answer.Button{Name: name, Confirm: confirm}
	}
	headline := alarmGroup{a}.headline()

	name := IntendedThisTime
	effect := "dbbot takes this backup as the usual one."
	if a.Kind.Definition().MayBeIntended {
		name = Intended
		effect = "dbbot stops reporting that, and repairs nothing."
	} else if a.NewestBackup == "" {
		return nil
	}
	if a.NewestBackup != "" && (a.Topic == problem.LostRowsTopic || a.Kind == problem.DataWiped) {
		effect = "dbbot restores nothing. The backup from before the loss stays for at least 35 days."
	}

	buttons := []answer.Button{newButton(name, "Was this intended?", headline+". "+effect)}
	if a.NewestBackup == "" || len(a.LostTables) == 0 || len(a.LostTables) > problem.MaxNamedLostTables {
		return buttons
	}

	const maxNamesBytes = 130 // Slack's dialog takes 300 characters
	formatName := func(table string) string { return answer.ShortName(loss.TableName(table).Short()) }
	tables := strings.Join(ops.Map(a.LostTables, formatName), ", ")
	if len(tables) > maxNamesBytes {
		tables = "this alarm's " + ops.FormatCount(len(a.LostTables), "table")
	}
	text := "dbbot will raise no alarm and keep no backup if " + tables + " of " + answer.ShortName(a.Database) +
		ops.Plural(len(a.LostTables), " shrinks", " shrink") + " again. You can take that back in /db watch."
	return append(buttons, newButton(ShrinksRegularly, "Does this happen regularly?", text))
}
