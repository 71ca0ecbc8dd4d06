package requests

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
)

// maxAuditFileMB limits the signed file, which stays in memory until Slack has it.
const maxAuditFileMB = 30

// auditExportLock lets one export at a time use that memory.
var auditExportLock sync.Mutex

const exportAtTerminal = "In a terminal, dbbot audit export prints the signed log."

// IsAuditExport reports whether a call asks for the audit log as a file.
func IsAuditExport(call ops.CommandCall) bool {
	word := command.Values{Args: call.Args}.Word("person|request")
	return call.Path == command.AuditInfo.Path && strings.EqualFold(word, command.ExportWord)
}

// sendAuditLog sends a CSV file for reading, and the signed file for verifying. Both have all databases, because a
// chain with gaps would not verify.
func (t Tools) sendAuditLog(ctx context.Context, asker command.Asker, period parse.Period) (answer.View, error) {
	if !auditExportLock.TryLock() {
		return answer.View{}, &ops.Error{Message: "dbbot is busy with another export.", Hint: "Try again in a minute."}
	}
	defer auditExportLock.Unlock()

	if err := checkReadsAll(asker, t.Targets); err != nil {
		return answer.View{}, err
	}
	signed, count, err := t.exportSignedLog(ctx, period)
	if err != nil {
		return answer.View{}, err
	}
	table, databases, err := convertLogToCSV(signed)
	if err != nil {
		return answer.View{}, err
	}
	if err := checkReadsAll(asker, t.listRemovedDatabases(databases)); err != nil {
		return answer.View{}, err
	}

	err = t.Exporter.RecordAuditEntry(ctx, audit.Entry{
		Team:   asker.Person.ID.Team,
		User:   asker.Person.ID.User,
		Name:   asker.Person.Name,
		Event:  audit.AuditExported,
		Detail: "to Slack, " + period.Describe(),
	})
	if err != nil { // no export without a record of it
		return answer.View{}, err
	}

	name := "audit-" + time.Now().UTC().Format("2006-01-02-150405")
	for _, file := range []command.File{newAuditFile(name+".csv", table), newAuditFile(name+".jsonl", signed)} {
		if err := asker.SendFile(ctx, file); err != nil {
			return answer.View{}, err
		}
	}

	view := answer.NewShort(ops.NoSeverity, "The audit log is in your direct messages with dbbot")
	view.Lead = answer.Textf("That is %s: %s about all databases. The CSV file is for reading. "+
		"The other file is signed, and an auditor can check it with %v.",
		period.Describe(), answer.FormatGroupedCount(count, "event"), answer.LiteralSpan("dbbot audit verify --file"))
	view.Notes = answer.NonEmptyLines("Slack keeps the files. The audit log records this export.")
	return *view, nil
}

func newAuditFile(name string, content []byte) command.File {
	return command.File{
		Name:        name,
		Title:       name,
		Content:     bytes.NewReader(content),
		Size:        len(content),
		Alternative: exportAtTerminal,
	}
}

func checkReadsAll(asker command.Asker, targets []ops.Target) error {
	for _, target := range targets {
		if isAllowed, reason := asker.CheckPermission(ops.RiskRead, target); !isAllowed {
			return &ops.Error{
				Message: "You cannot export the audit log, because it has events of a database that you cannot read.",
				Hint:    reason,
			}
		}
	}
	return nil
}

// listRemovedDatabases takes the environments of databases by their names. It returns those that are no longer
// configured. One without a recorded environment counts as production.
func (t Tools) listRemovedDatabases(environments map[string]string) (removed []ops.Target) {
	for name, environment := range environments {
		if name != "" && !slices.Contains(parse.DatabaseNames(t.Targets), name) {
			removed = append(removed, ops.Target{Database: name, Environment: cmp.Or(environment, "production")})
		}
	}
	return removed
}

func (t Tools) exportSignedLog(ctx context.Context, period parse.Period) (_ []byte, count int64, _ error) {
	entries, err := t.Audit.ListAuditEntries(ctx, audit.Filter{Since: period.Start, Until: period.End, Limit: 1})
	if err != nil {
		return nil, 0, err
	}
	if len(entries) == 0 {
		return nil, 0, &ops.Error{
			Message: "The audit log has no events of that period: " + period.Describe() + ".",
			Hint:    "Name a longer period, such as “since monday”, or none.",
		}
	}

	var file auditFile
	signature, err := t.Exporter.ExportAudit(ctx, &file, period.Start, period.End)
	if fault, isTampered := errors.AsType[*audit.ChainFault](err); isTampered {
		err = &ops.Error{
			Message: "The audit log was tampered with, so dbbot does not sign it. " + fault.Error() + ".",
			Hint:    "Tell dbbot's operator, who can examine it with dbbot audit verify.",
			Cause:   err,
		}
	}
	return file.content, signature.LastSeq - signature.FirstSeq + 1, err
}

// auditFile refuses more than maxAuditFileMB.
type auditFile struct{ content []byte }

func (a *auditFile) Write(line []byte) (int, error) {
	if len(a.content)+len(line) > maxAuditFileMB*1_000_000 {
		return 0, &ops.Error{
			Message: fmt.Sprintf("The audit log has more than %d MB, which is the limit in Slack.", maxAuditFileMB),
			Hint:    "Name a period, as in /db audit export 90d. " + exportAtTerminal,
		}
	}
	a.content = append(a.content, line...)
	return len(line), nil
}

// convertLogToCSV also returns the databases that the entries name, each with its environment.
func convertLogToCSV(signed []byte) (table []byte, environments map[string]string, _ error) {
	var encoder answer.CSVEncoder
	environments = map[string]string{}
	table = encoder.AppendHeader([]byte(answer.ByteOrderMark), strings.Fields(
		"entry time_utc person person_id event request command database environment outcome detail"))

	for e, err := range audit.NewExportReader(bytes.NewReader(signed)).Entries {
		if err != nil {
			return nil, nil, err
		}
		environments[e.Database] = cmp.Or(e.Environment, environments[e.Database])

		request := ""
		if e.RequestID != 0 {
			request = approval.RequestID(e.RequestID).String()
		}
		cells := []string{
			fmt.Sprint(e.Seq), e.At.UTC().Format(time.DateTime), e.Name, e.User, nameEvent(e), request,
			ops.RenameCommand(e.Command), e.Database, e.Environment, e.Outcome, e.Detail,
		}
		table = encoder.AppendRow(table, ops.Map(cells, func(cell string) []byte { return []byte(cell) }))
	}
	return table, environments, nil
}
