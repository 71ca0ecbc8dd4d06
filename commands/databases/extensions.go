package databases

import (
	"context"
	"fmt"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

func ExtensionsCommand(reader postgres.JSONQuerier) command.Command {
	question := command.ReportQuestion{OKTitle: "The extensions of {databases} are up to date"}
	return question.Command("Extensions", command.ExtensionsInfo, func(ctx context.Context, _ command.Asker, target ops.Target) command.Report {
		return reportExtensions(postgres.QueryFile[[]extension](ctx, reader, target.Database, "extensions"))
	})
}

func reportExtensions(header postgres.ReportHeader, installed postgres.Reading[[]extension]) command.Report {
	r := command.Report{ReportHeader: header, Tables: []answer.Table{extensionTable(installed.Value)}}
	r.AddFindings(checks.CheckReading(extensionsTopic, installed, judgeExtensions))
	if installed.Fault != nil {
		return r
	}

	count := ops.FormatCount(len(installed.Value), "extension")
	names := answer.JoinTexts(", ", ops.Map(installed.Value, func(e extension) answer.Text {
		return answer.Textf("%v %s", answer.LiteralName(e.Name), answer.ShortName(e.Version))
	})...)

	r.Fact = count + ops.Plural(len(installed.Value), " is", " are") + " installed"
	if r.Severity() == ops.OK {
		r.Fact += ", none with an update"
	}
	r.Lines = []answer.Text{answer.JoinTexts(": ", answer.PlainText(count), names)}
	r.Short.AddParagraph(ops.NoSeverity, names)
	return r
}

// extension is a row of sql/extensions.sql.
type extension struct {
	Name         string `json:"name"` // with quotes if SQL needs them
	Schema       string `json:"schema"`
	Version      string `json:"version"`
	NewerVersion string `json:"newer"` // the version to which an update leads; empty if there is none
	FilesMissing bool   `json:"missing"`
	Description  string `json:"about"`
}

func judgeExtensions(extensions []extension) ops.Finding {
	var outdated, missing []extension
	for _, e := range extensions {
		switch {
		case e.FilesMissing:
			missing = append(missing, e)
		case e.NewerVersion != "":
			outdated = append(outdated, e)
		}
	}
	switch {
	case len(missing) > 0:
		return ops.Finding{
			Severity: ops.Warning,
			Summary:  fmt.Sprintf("the files of %s are not on this server, so its functions fail", answer.ShortName(missing[0].Name)),
			Fix:      ops.Words("Install its package for this version of PostgreSQL, or drop the extension."),
		}
	case len(outdated) > 0:
		first := outdated[0]
		count := ops.FormatCount(len(outdated), "extension") + ops.Plural(len(outdated), " has", " have")
		return ops.Finding{
			Severity: ops.Warning, Fix: ops.SQL("ALTER EXTENSION " + first.Name + " UPDATE;"),
			Summary: fmt.Sprintf("%s an update: %s %s can be updated to %s",
				count, answer.ShortName(first.Name), answer.ShortName(first.Version), answer.ShortName(first.NewerVersion)),
		}
	}
	return ops.Finding{Severity: ops.OK, Summary: ops.FormatCount(len(extensions), "extension") + ", none with an update"}
}

func extensionTable(extensions []extension) answer.Table {
	table := answer.Table{ID: "extensions", Title: "Installed", Columns: []answer.Column{
		{ID: "extension", Name: "extension"},
		{ID: "version", Name: "version"},
		{ID: "update_to", Name: "update to"},
		{ID: "schema", Name: "schema"},
		{ID: "purpose", Name: "purpose"},
	}}
	for _, e := range extensions {
		table.Rows = append(table.Rows, []answer.Text{
			answer.NameCell(e.Name), answer.NameCell(e.Version), answer.PlainText(answer.ShortName(e.NewerVersion)), answer.NameCell(e.Schema),
			answer.PlainText(ops.Printable(e.Description, answer.MaxQueryRunes)),
		})
	}
	return table
}
