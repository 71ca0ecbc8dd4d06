package statecmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/statedb"
)

type auditExportCommand struct {
	terminal.ConfigFlag
	Since string `placeholder:"TIME" help:"Export only entries since this time: 72h, 2026-11-01 or 2026-11-01T03:00:00Z. Default: all."`
}

func (auditExportCommand) Help() string {
	return "This prints one entry per line, the oldest first. The last line is a signature for all entries. The audit log also records the export. " +
		"To verify the file on any machine: dbbot audit verify --file export.jsonl. " +
		"Exit codes: 0 exported and signed, 1 an entry was tampered with, so no signature, 2 failed."
}

// Run writes the entries to standard output. If an entry was tampered with, the export ends before it and has no signature.
func (a auditExportCommand) Run(ctx context.Context, p *terminal.Process) error {
	signature, err := a.recordAndWriteExport(ctx, p)
	if fault, wrong := errors.AsType[*audit.ChainFault](err); wrong {
		return reportTampering(p.Stderr, fault)
	}
	if err != nil {
		terminal.PrintError(p.Stderr, err)
		return terminal.ExitUnknown
	}
	fmt.Fprintf(p.Stderr, "entries %d to %d, signed by %s\n", signature.FirstSeq, signature.LastSeq, signature.PublicKey)
	return nil
}

func (a auditExportCommand) recordAndWriteExport(ctx context.Context, p *terminal.Process) (signature audit.ExportSignature, err error) {
	since, err := parseSince(a.Since, time.Now())
	if err != nil {
		return signature, err
	}
	_, store, key, err := openStateDBForAudit(ctx, a.Config, p)
	if err != nil {
		return signature, err
	}
	defer store.Close()
	if err := statedb.CheckAuditKey(ctx, store.Pool(), key); err != nil {
		return signature, err
	}
	user, period := terminal.User(), "all of it"
	if a.Since != "" {
		period = "since " + a.Since
	}
	err = store.RecordAuditEntry(ctx, audit.Entry{
		Team: user.ID.Team, User: user.ID.User, Name: user.Name, Event: audit.AuditExported, Detail: "to a terminal, " + period,
	})
	if err != nil { // no export without a record of it
		return signature, err
	}
	firstSeq := int64(1)
	entries := store.ReadAuditChain(ctx, firstSeq)
	if !since.IsZero() {
		firstSeq = 0
		entries = skipEntriesWhile(entries, func(e audit.Entry) bool { return e.At.Before(since) })
	}
	out := bufio.NewWriter(p.Stdout)
	signature, err = audit.Export(out, entries, firstSeq, key)
	return signature, errors.Join(err, out.Flush())
}

// parseSince parses a duration before now, a day or a time. It returns the zero time for an empty text.
func parseSince(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if age, ok := ops.ParseDuration(text); ok && age > 0 {
		return now.Add(-age), nil
	}
	for _, layout := range []string{time.DateOnly, time.RFC3339} {
		if since, err := time.Parse(layout, text); err == nil {
			return since, nil
		}
	}
	return time.Time{}, terminal.NewUsageError("--since "+ops.Printable(text, terminal.MaxLineLength)+" is not a time.",
		"Write 72h, 2026-11-01 or 2026-11-01T03:00:00Z. Times without a zone are in UTC.")
}
