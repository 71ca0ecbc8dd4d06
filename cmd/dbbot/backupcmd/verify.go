package backupcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
)

type VerifyCommand struct {
	backupStoreFlags
	identityFlag
	backupServerFlag
	Backup string `arg:"" optional:"" default:"latest" help:"The backup's id, the first part of its id, or latest."`
	How    string `enum:"surest,checksum,read,restored" default:"surest"`
}

func (VerifyCommand) FieldHelp() map[string]string {
	return map[string]string{
		"How": "checksum: compare the checksum. read: decrypt, decompress and read the whole backup. restored: " +
			"restore it into a scratch database and compare it with the manifest. surest: the most thorough level " +
			"that the key and the server allow.",
	}
}

func (VerifyCommand) Help() string {
	return `For example, with nothing but the store, the key and some PostgreSQL server:

    dbbot verify latest --store s3://backups/shop --identity key.txt \
        --server postgres://postgres@localhost/postgres

` + "Without --server, dbbot chooses the server as for its own backups, usually a temporary one on this machine. " +
		"If none can serve, it only reads the backup. Without the key of an encrypted backup, dbbot only " +
		"compares its checksum. dbbot stores the result next to the backup, if the store allows this." + `

Exit codes: 0 OK, 1 failed verification, 2 unknown.`
}

func (v VerifyCommand) Run(ctx context.Context, p *terminal.Process) error {
	verification, id, err := v.openAndVerify(ctx, p)
	switch {
	case err != nil:
		terminal.PrintError(p.Stderr, terminal.AdaptError(ctx, err))
		return terminal.ExitUnknown
	case v.JSON:
		err = json.NewEncoder(p.Stdout).Encode(struct {
			ID backup.ID
			backup.Verification
		}{id, verification})
	default:
		printVerification(p, id, verification)
	}
	return terminal.ExitFailureUnless(err, len(verification.Problems) == 0)
}

func (v VerifyCommand) openAndVerify(ctx context.Context, p *terminal.Process) (verification backup.Verification, id backup.ID, err error) {
	d, err := v.openStore(ctx, p, v.Backup, v.applyAgeKey, v.applyRestoreURL)
	if err != nil {
		return verification, "", err
	}
	defer d.Close()
	b, err := d.findBackup(ctx, v.Backup)
	if err != nil {
		return verification, "", err
	}
	verification, err = d.verifyAndRecordBackup(ctx, p, b, v.chooseMethod(b, d))

	lacksServer := d.database.RestoreURL == "" && verification.NotRestoredReason != "" &&
		len(verification.Problems) == 0
	if err == nil && v.How == string(backup.VerifyByRestoring) && lacksServer {
		err = terminal.NewUsageError("dbbot could only read the backup. "+verification.NotRestoredReason,
			"Add --server, or use --how read.")
	}
	return verification, b.ID, err
}

// chooseMethod returns the requested method, else the most thorough one that the key allows.
func (v VerifyCommand) chooseMethod(b backup.Backup, d *backupStoreSession) backup.VerifyMethod {
	switch {
	case v.How != "surest":
		return backup.VerifyMethod(v.How)
	case b.Archive.IsEncrypted && d.database.Identity == "":
		return backup.VerifyByChecksum
	}
	return backup.VerifyByRestoring
}

// verifyAndRecordBackup verifies a backup. The result is stored next to the backup if the store allows it.
func (bss *backupStoreSession) verifyAndRecordBackup(
	ctx context.Context, p *terminal.Process, b backup.Backup, method backup.VerifyMethod,
) (v backup.Verification, err error) {
	if method != backup.VerifyByChecksum && b.Archive.IsEncrypted && bss.database.Identity == "" {
		return v, terminal.NewUsageError("The backup is encrypted, and dbbot has no key for it.",
			"Name the file of the age key with --identity, or use --how checksum.")
	}
	progress := p.NewProgressPrinter()
	v, err = bss.VerifyAndRecord(ctx, bss.database.Name, b.ID, method, services.NewTerminalOrigin(""), progress.Update)
	progress.RemoveProgressLine()
	if errors.Is(err, service.ErrNotRecorded) {
		fmt.Fprintln(p.Stderr, "dbbot:", ops.Redact(err.Error()))
		err = nil
	}
	return v, err
}

func printVerification(p *terminal.Process, id backup.ID, verification backup.Verification) {
	result := map[backup.VerifyMethod]string{
		backup.VerifyByChecksum:  "is unchanged (level checksum). It was not decrypted or restored",
		backup.VerifyByReading:   "was read completely and is intact (level read)",
		backup.VerifyByRestoring: "was restored and equals its manifest (level restored)",
	}[verification.Method]
	if differences := backup.SummarizeIncompleteObjects(verification.IncompleteObjects); differences != "" {
		result = "was restored with all rows, " + differences
	}
	if len(verification.Problems) > 0 {
		result = "FAILED verification"
	}
	fmt.Fprintf(p.Stdout, "%s %s (%s).\n", id, result, verification.Took.Round(100*time.Millisecond))
	for _, problem := range append(verification.Problems, verification.Notes...) {
		fmt.Fprintln(p.Stdout, " ", ops.Printable(problem, terminal.MaxLineLength))
	}
}
