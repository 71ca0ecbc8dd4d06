package statecmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/statedb"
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
		fmt.Fprintln(p.Stderr, "period:", describePeriod(period))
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
	if err := statedb.CheckAuditKey(ctx, store.Pool(), key); err != nil {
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
		Detail: "to a terminal, " + describePeriod(period),
	})
	if err != nil { // no export without a record of it
		return signature, err
	}
	firstSeq := int64(1)
	entries := store.ReadAuditChain(ctx, firstSeq)
	if !period.Start.IsZero() {
		firstSeq = 0
		entries = selectPeriod(entries, period, key)
	}
	out := bufio.NewWriter(p.Stdout)
	signature, err = audit.Export(out, entries, firstSeq, key)
	return signature, errors.Join(err, out.Flush())
}

// refuseEmptyDay keeps an export that cannot be signed out of the audit log. Today has at least the export's own entry.
func refuseEmptyDay(ctx context.Context, store *statedb.Store, period parse.Period) error {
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

func describePeriod(period parse.Period) string {
	switch {
	case period.IsDay():
		return "only " + period.FormatDay()
	case period.Start.IsZero():
		return "all of it"
	}
	return "since " + period.Start.UTC().Format("2006-01-02 15:04:05 UTC")
}

// selectPeriod returns one unbroken part of the chain, because an export with a gap would not verify. It trusts the
// time of an entry only with a valid seal. Otherwise a changed time could hide entries from a signed export.
func selectPeriod(
	entries iter.Seq2[audit.Entry, error], period parse.Period, key audit.Key,
) iter.Seq2[audit.Entry, error] {
	isEarlier := func(e audit.Entry) bool { return e.At.Before(period.Start) && key.HasSealed(e) }

	return func(yield func(audit.Entry, error) bool) {
		for entry, err := range skipEntriesWhile(entries, isEarlier) {
			isLater := err == nil && period.IsDay() && !entry.At.Before(period.End) && key.HasSealed(entry)
			if isLater || !yield(entry, err) {
				return
			}
		}
	}
}
