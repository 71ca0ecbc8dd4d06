package databases

import (
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

func SettingsCommand(read ReadFunc[postgres.SettingsReport]) command.Command {
	question := command.ReportQuestion{OKTitle: "The checked settings of {databases} are OK", IsChecklist: true}
	return newReportCommand("Settings", command.SettingsInfo, question, read, reportSettings)
}

// mainSettings are the settings that people look for first.
var mainSettings = []string{"max_connections", "shared_buffers", "work_mem"}

// reportSettings shows unsafe settings first, then a table of the others that differ from the default.
func reportSettings(_ command.Asker, s postgres.SettingsReport) command.Report {
	r := command.Report{ReportHeader: s.ReportHeader, Tables: []answer.Table{nonDefaultSettingTable(s.Settings.Value)}}
	r.AddFindings(checks.SettingsFindings(s)...)
	if s.Settings.Fault != nil {
		return r
	}

	changedCount := len(r.Tables[0].Rows)
	r.Fact = ops.FormatCount(changedCount, "setting") + ops.Plural(changedCount, " differs", " differ") + " from the default"
	r.Short.Title = "The checked settings are OK"

	var figures []answer.Text
	for _, setting := range s.Settings.Value.Settings {
		if slices.Contains(mainSettings, setting.Name) {
			figures = append(figures, answer.Figure(setting.Name, answer.PlainText(answer.ShortName(setting.FormatValue()))))
		}
		if setting.Name == "random_page_cost" && setting.Value == setting.Default {
			r.Notes = append(r.Notes,
				answer.Textf("random_page_cost is %s, which is for hard disks. For SSDs, 1.1 is usual.", setting.FormatValue()))
		}
	}
	r.Short.AddParagraph(ops.NoSeverity, figures...)

	if s.Settings.Value.Hidden {
		r.Notes = append(r.Notes, answer.Textf("Some settings are hidden from dbbot: %v", ops.SQL(s.GrantMonitorSQL())))
	}
	return r
}

// nonDefaultSettingTable lists the settings that differ from the default, and those of single roles and databases.
func nonDefaultSettingTable(v postgres.Settings) answer.Table {
	table := answer.Table{
		ID: "changed_settings", Title: "Not the default",
		Columns: []answer.Column{
			{ID: "setting", Name: "setting"},
			{ID: "value", Name: "value"},
			{ID: "default", Name: "default"},
			{ID: "source", Name: "from"},
		},
	}
	add := func(setting, value, defaultValue, from string, secret bool) {
		if secret {
			value, defaultValue = "not shown", "" // the setting may hold a password
		}
		shown := answer.Span{Text: ops.Printable(value, answer.MaxQueryRunes), ExactValue: value}
		defaultCell := answer.PlainText(answer.ShortName(defaultValue))
		table.Rows = append(table.Rows, []answer.Text{{answer.LiteralName(setting)}, {shown}, defaultCell, answer.PlainText(from)})
	}
	defaults := map[string]string{}
	for _, s := range v.Settings {
		defaults[s.Name] = s.FormatDefault()
		if s.DiffersFromDefault && !comesFromRoleSetting(v.RoleSettings, s) {
			add(s.Name, s.FormatValue(), s.FormatDefault(), settingOrigin(s), s.Secret)
		}
	}
	for _, s := range v.RoleSettings {
		add(s.Name, s.Value, defaults[s.Name], roleSettingScope(s), s.Secret)
	}
	return table
}

// comesFromRoleSetting reports whether only dbbot's session has this value, because of a setting of its role or database. The
// table lists that setting anyway.
func comesFromRoleSetting(roleSettings []postgres.RoleSetting, s postgres.Setting) bool {
	return slices.Contains([]string{"database", "user", "database user"}, s.Source) &&
		slices.ContainsFunc(roleSettings, func(o postgres.RoleSetting) bool { return o.Name == s.Name })
}

// settingOrigin says where a value was set: with ALTER SYSTEM, in a file, or elsewhere.
func settingOrigin(s postgres.Setting) string {
	switch {
	case s.File == "postgresql.auto.conf":
		return "ALTER SYSTEM"
	case s.File != "":
		return fmt.Sprintf("%s, line %d", answer.ShortName(s.File), s.Line)
	}
	return answer.ShortName(s.Source)
}

func roleSettingScope(s postgres.RoleSetting) string {
	switch {
	case s.Role != "" && s.InThisDatabase:
		return "role " + answer.ShortName(s.Role) + " in this database"
	case s.Role != "":
		return "role " + answer.ShortName(s.Role)
	case s.InThisDatabase:
		return "this database"
	}

	return "every role"
}
