package statecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"slices"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/state"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
)

type AuditCommand struct {
	Verify auditVerifyCommand `cmd:"" help:"Check that no entry of the audit log was changed, removed or inserted."`
	Export auditExportCommand `cmd:"" help:"Export the audit log as signed lines of JSON, so that others can verify it."`
}

type auditVerifyCommand struct {
	terminal.ConfigFlag
	From       int64  `placeholder:"NUMBER" help:"Begin with this entry, and skip all earlier ones."`
	Checkpoint string `placeholder:"FILE" help:"The checkpoint file to compare with: dbbot's own, or lines copied from the channel. Default: audit.file."`
	File       string `placeholder:"FILE" help:"Verify an exported file instead. For standard input, use -."`
}

func (auditVerifyCommand) Help() string {
	return "Without a checkpoint, nobody can see whether the last entries were removed. " +
		"An exported file is OK only with --checkpoint, or with the secret in DBBOT_AUDIT_KEY. " +
		"Exit codes: 0 OK, 1 an entry was tampered with, 2 unknown."
}

// auditVerifier compares a chain of audit entries with a key and with checkpoints.
type auditVerifier struct {
	entries      iter.Seq2[audit.Entry, error]
	firstSeq     int64
	key          audit.Key // zero to verify without a key
	checkpoints  []audit.Checkpoint
	exportReader *audit.ExportReader // nil if the entries come from the database
	closeSource  func()
}

// Run verifies the audit. Exit code 1 means tampering only; every other obstacle is exit code 2.
func (a auditVerifyCommand) Run(ctx context.Context, p *terminal.Process) error {
	verifier, err := a.openVerifier(ctx, p)
	if err != nil {
		terminal.PrintError(p.Stderr, err)
		return terminal.ExitUnknown
	}
	defer verifier.closeSource()
	return verifier.verifyAndReport(p.Stdout)
}

func (a auditVerifyCommand) openVerifier(ctx context.Context, p *terminal.Process) (verifier *auditVerifier, err error) {
	checkpointFile := a.Checkpoint
	if a.File != "" {
		verifier, err = a.openExport(p)
		if err != nil {
			return nil, err
		}
	} else {
		cfg, store, key, err := openStateDBForAudit(ctx, a.Config, p)
		if err != nil {
			return nil, err
		}
		firstSeq := max(a.From, 1)
		verifier = &auditVerifier{entries: store.ReadAuditChain(ctx, firstSeq), firstSeq: firstSeq, key: key, closeSource: store.Close}
		checkpointFile = cmp.Or(checkpointFile, cfg.CheckpointFile())
	}
	if checkpointFile == "" {
		return verifier, nil
	}
	err = a.checkCheckpointFileExists()
	if err == nil {
		err = verifier.loadCheckpoints(checkpointFile)
	}
	if err != nil {
		verifier.closeSource()
	}
	return verifier, err
}

func (a auditVerifyCommand) checkCheckpointFileExists() error {
	if a.Checkpoint == "" {
		return nil
	}
	if _, err := os.Stat(a.Checkpoint); err != nil {
		return terminal.NewUsageError("The checkpoint file "+a.Checkpoint+" cannot be read: "+terminal.InnermostErrorMessage(err)+".",
			"Check the path after --checkpoint.")
	}
	return nil
}

// openExport reads no configuration: whoever verifies an export may only have that file.
func (a auditVerifyCommand) openExport(p *terminal.Process) (*auditVerifier, error) {
	verifier := &auditVerifier{firstSeq: a.From, closeSource: func() {}}
	secret, err := terminal.ReadSecretVariable(p, "DBBOT_AUDIT_KEY")
	if err == nil && secret != "" {
		verifier.key, err = audit.NewKey(secret)
	}
	if err != nil {
		return nil, err
	}
	var source io.Reader = os.Stdin
	if a.File != "-" {
		file, err := os.Open(a.File)
		if err != nil {
			return nil, terminal.NewUsageError("The export "+a.File+" cannot be read: "+terminal.InnermostErrorMessage(err)+".", "Check the path after --file.")
		}
		source = file
		verifier.closeSource = func() { file.Close() }
	}
	verifier.exportReader = audit.NewExportReader(source)
	isEarlier := func(e audit.Entry) bool { return e.Seq < a.From }
	verifier.entries = audit.SkipWhile(verifier.exportReader.Entries, isEarlier)
	return verifier, nil
}

// loadCheckpoints reads the checkpoints of a file if they can be trusted. The key must have signed all of them. Without a
// key, one unknown key must have signed all of them.
func (a *auditVerifier) loadCheckpoints(path string) error {
	checkpoints, damaged, err := audit.ReadCheckpointFileIfExists(path)
	if err != nil {
		return terminal.NewUsageError("The checkpoint file "+path+" cannot be read: "+terminal.InnermostErrorMessage(err)+".",
			"Check the path and the rights of the file.")
	}
	for _, c := range checkpoints {
		switch {
		case a.key.IsSet() && !a.key.HasSigned(c):
			return terminal.NewUsageError(fmt.Sprintf("The checkpoint of entry %d was not signed with this audit key.", c.Seq),
				"Use the key that dbbot had at that time, or the correct checkpoint file.")
		case c.PublicKey != checkpoints[0].PublicKey:
			return terminal.NewUsageError("The checkpoints were signed with different keys.",
				"Keep only the checkpoints with the key that the channel has always shown.")
		}
	}
	if len(damaged) > 0 && len(checkpoints) == 0 {
		return terminal.NewUsageError("The checkpoint file "+path+" has no valid checkpoint.", "Copy the checkpoints from the channel.")
	}
	a.checkpoints = checkpoints
	return nil
}

// openStateDBForAudit opens dbbot's own database with the audit key. It also works if the configuration forbids changes.
func openStateDBForAudit(ctx context.Context, configPath string, p *terminal.Process) (cfg config.Config, store *storage.Store, key audit.Key, err error) {
	cfg, err = config.Load(configPath, p.Env, config.Need{})
	if err != nil {
		return cfg, nil, key, err
	}
	store, key, err = openStateDB(ctx, cfg)
	return cfg, store, key, err
}

func openStateDB(ctx context.Context, cfg config.Config) (store *storage.Store, key audit.Key, err error) {
	if cfg.Audit.Key == "" {
		return nil, key, &ops.Error{
			Message: "There is no audit key.",
			Hint:    "Set audit.key or DBBOT_AUDIT_KEY to the key of the running dbbot.",
		}
	}
	key, err = audit.NewKey(cfg.Audit.Key)
	if err != nil {
		return nil, key, err
	}
	store, err = state.OpenForCommand(ctx, cfg, key)
	return store, key, err
}

// verifyAndReport prints the result on the first line, and the details below.
func (a *auditVerifier) verifyAndReport(out io.Writer) error {
	report, err := audit.Verify(a.entries, a.firstSeq, a.key, a.checkpoints)
	fault, isForged := errors.AsType[*audit.ChainFault](err)
	switch {
	case report.Fault != nil && !a.hasGrownSinceExport(report.Fault):
		return reportTampering(out, report.Fault)
	case isForged:
		return reportTampering(out, fault)
	case err != nil:
		return reportUncertainty(out, ops.ExplainError(err, ops.NewReference()).Message, err)
	case a.exportReader != nil:
		return a.verifyExportSignature(out, report)
	case report.UncertaintyReason != "":
		return reportUncertainty(out, report.UncertaintyReason+".", nil)
	}
	a.reportIntact(out, report)
	return nil
}

// hasGrownSinceExport reports whether a seemingly truncated chain only grew after its export. In that case, only checkpoints
// that are newer than the export know later entries.
func (a *auditVerifier) hasGrownSinceExport(fault *audit.ChainFault) bool {
	if fault.Kind != audit.ChainTruncated || a.exportReader == nil || a.exportReader.Signature == nil || !a.exportReader.IsIntact {
		return false
	}
	signature := a.exportReader.Signature
	return !slices.ContainsFunc(a.checkpoints, func(c audit.Checkpoint) bool {
		return c.Seq > signature.LastSeq && c.At.Before(signature.At.Truncate(time.Second)) // checkpoints have whole seconds
	})
}

// verifyExportSignature also checks the signature at the end of an export. The signature proves that the end was not cut
// off, and replaces the key if there is none.
func (a *auditVerifier) verifyExportSignature(out io.Writer, report audit.Report) error {
	signature := a.exportReader.Signature
	lastSeq := report.LastEntry.Seq
	tampered := func(message string) error {
		return reportTampering(out, &audit.ChainFault{Seq: lastSeq, Message: message})
	}
	switch {
	case signature == nil && report.UncertaintyReason == "":
		return reportUncertainty(out, fmt.Sprintf("Entries %d to %d are OK, but the signature at the end is missing. "+
			"The exported file is incomplete.", lastSeq-report.EntryCount+1, lastSeq), nil)
	case signature == nil:
		return reportUncertainty(out, report.UncertaintyReason+".", nil)
	case !a.exportReader.IsIntact:
		return tampered("The export's signature belongs to other entries")
	case a.key.IsSet() && report.UncertaintyReason != "":
		return reportUncertainty(out, report.UncertaintyReason+".", nil)
	case a.key.IsSet() && signature.PublicKey != a.key.PublicKey():
		return tampered("The export and its entries were signed with different keys")
	case !a.key.IsSet() && len(a.checkpoints) == 0:
		return reportUncertainty(out, "The export is complete and signed with the key "+signature.PublicKey+
			". To check whose key this is, add --checkpoint or set DBBOT_AUDIT_KEY.", nil)
	case !a.key.IsSet() && a.checkpoints[0].PublicKey != signature.PublicKey:
		return tampered("The export and the checkpoints were signed with different keys")
	}
	a.reportIntact(out, report)
	return nil
}

func (a *auditVerifier) reportIntact(out io.Writer, report audit.Report) {
	last := report.LastEntry
	fmt.Fprintf(out, "OK: entries %d to %d are unchanged and complete. The last one is from %s.\n",
		last.Seq-report.EntryCount+1, last.Seq, last.At.UTC().Format("2006-01-02 15:04:05 UTC"))
	switch {
	case report.CheckpointCount > 0:
		fmt.Fprintf(out, "    They match %s.\n", ops.FormatCount(report.CheckpointCount, "checkpoint"))
	case len(a.checkpoints) > 0:
		fmt.Fprintln(out, "    All checkpoints are from earlier entries.")
	default:
		fmt.Fprintln(out, "    There is no checkpoint, so nobody can see whether later entries were removed.")
	}
}

func reportTampering(out io.Writer, fault *audit.ChainFault) error {
	fmt.Fprintf(out, "TAMPERED at entry %d: %s.\n", fault.Seq, fault.Message)
	return terminal.ExitFailure
}

// reportUncertainty prints why the audit could not be verified. cause may be nil.
func reportUncertainty(out io.Writer, reason string, cause error) error {
	fmt.Fprintln(out, "unknown:", reason)
	if cause != nil {
		fmt.Fprintln(out, "      ", ops.Redact(cause.Error()))
	}
	return terminal.ExitUnknown
}
