package statecmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
)

type auditExportCommand struct {
	terminal.ConfigFlag
	Period string `arg:"" optional:"" help:"Export only this day, in UTC: yesterday, monday or 2026-11-01."`
	Since  string `placeholder:"TIME" help:"Export only entries since this time: 72h, yesterday or 2026-11-01T03:00Z."`
}

func (auditExportCommand) Help() string {
	return "This prints one entry per line, the oldest first. The last line is a signature for all entries. " +
		"The audit log also records the export. " +
		"To verify the file on any machine: dbbot audit verify --file export.jsonl. " +
		"Exit codes: 0 exported and signed, 1 an entry was tampered with, so no signature, 2 failed."
}

// Run writes the entries to standard output. If an entry was tampered with, the export ends before it and has no
// signature.
func (a auditExportCommand) Run(ctx context.Context, p *terminal.Process) error {
	period, err := a.parsePeriod(time.Now())
	if err != nil {
		terminal.PrintError(p.Stderr, err)
		return terminal.ExitUnknown
	}
	if !period.Start.IsZero() {
		fmt.Fprintln(p.Stderr, "period:", period.Describe())
	}

	signature, err := a.recordAndWriteExport(ctx, p, period)
	if fault, wrong := errors.AsType[*audit.ChainFault](err); wrong {
		return reportTampering(p.Stderr, fault)
	}
	if err != nil {
		terminal.PrintError(p.Stderr, err)
		return terminal.ExitUnknown
	}
	fmt.Fprintf(p.Stderr, "entries %d to %d, signed by %s\n",
		signature.FirstSeq, signature.LastSeq, signature.PublicKey)
	return nil
}

func (a auditExportCommand) recordAndWriteExport(
	ctx context.Context, p *terminal.Process, period parse.Period,
) (signature audit.ExportSignature, err error) {
	_, store, key, err := openStateDBForAudit(ctx, a.Config, p)
	if err != nil {
		return signature, err
	}
	defer store.Close()
	if err := storage.CheckAuditKey(ctx, store.Pool(), key); err != nil {
		return signature, err
	}
	if err := refuseEmptyDay(ctx, store, period); err != nil {
		return signature, err
	}

	user := terminal.User()
	err = store.RecordAuditEntry(ctx, audit.Entry{
		Team:   user.ID.Team,
		User:   user.ID.User,
		Name:   user.Name,
		Event:  audit.AuditExported,
		Detail: "to a terminal, " + period.Describe(),
	})
	if err != nil { // no export without a record of it
		return signature, err
	}
	out := bufio.NewWriter(p.Stdout)
	signature, err = store.ExportAudit(ctx, out, period.Start, period.End)
	return signature, errors.Join(err, out.Flush())
}

// refuseEmptyDay keeps an export that cannot be signed out of the audit log. Today has at least the export's own entry.
func refuseEmptyDay(ctx context.Context, store *storage.Store, period parse.Period) error {
	if !period.IsDay() || period.End.After(time.Now()) {
		return nil
	}

	entries, err := store.ListAuditEntries(ctx, audit.Filter{Since: period.Start, Until: period.End, Limit: 1})
	if err != nil || len(entries) > 0 {
		return err
	}
	return &ops.Error{
		Message: "The audit log has no entry of " + period.FormatDay() + ", so nothing was exported.",
		Hint:    "Name another day, or use --since.",
	}
}

// parsePeriod reads days in UTC. Without arguments, the period is all time.
func (a auditExportCommand) parsePeriod(now time.Time) (parse.Period, error) {
	text := cmp.Or(a.Period, a.Since)
	switch {
	case text == "":
		return parse.Period{}, nil
	case a.Period != "" && a.Since != "":
		return parse.Period{}, terminal.NewUsageError("A day and --since exclude each other.", "Leave out one of them.")
	}

	if age, ok := ops.ParseDuration(text); ok && age > 0 {
		return parse.Period{Start: now.Add(-age)}, nil
	}
	period, ok := parse.ReadPeriod(text, now.UTC())
	if !ok {
		return period, terminal.NewUsageError("“"+ops.Printable(text, terminal.MaxLineLength)+"” is not a time.",
			"Write 72h, yesterday, 2026-11-01 or 2026-11-01T03:00:00Z. Times without a zone are in UTC.")
	}
	if a.Since != "" {
		period.End = time.Time{}
	}
	return period, nil
}
