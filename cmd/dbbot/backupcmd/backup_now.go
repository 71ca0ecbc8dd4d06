package backupcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"

	"golang.org/x/term"
)

type backupNowCommand struct {
	databaseArgument
	backupStoreFlags
	identityFlag
	backupServerFlag
	EncryptTo []string `placeholder:"age1…"`
	Parallel  int      `placeholder:"N" help:"Number of parallel dump sessions. The whole backup must fit on this machine's disk."`
	Why       string   `placeholder:"TEXT" help:"The reason for the backup, which is stored in its manifest."`
}

func (backupNowCommand) FieldHelp() map[string]string {
	return map[string]string{
		"EncryptTo": "Public age keys to encrypt the backup with. Name two, and keep one private key elsewhere. " +
			"Default: the configured keys, then that of the private key. Without a key, it is not encrypted.",
	}
}

func (backupNowCommand) Help() string {
	return `For example, without a configuration file:

    dbbot backup now --store file:///mnt/disk --database shop \
        --server postgres://postgres@db.example/shop

The server's URL names the database to back up. --database is the name for its backups. ` +
		`If a migration runs on the same database, dbbot waits a moment. ` +
		`If the migration continues, dbbot takes no backup and says who runs the migration.

Exit codes: 0 taken and read completely, 1 failed, 2 wrong usage.`
}

// Run takes a backup and verifies it.
func (bnc backupNowCommand) Run(ctx context.Context, p *terminal.Process) error {
	if err := bnc.setDatabaseFromArgument(bnc.PositionalDatabase, "The argument names "+bnc.PositionalDatabase); err != nil {
		return err
	}
	isValidName := bnc.Database != "" && backup.NewID(bnc.Database, time.Now()).Database() == bnc.Database
	if bnc.Store != "" && !isValidName {
		return terminal.NewUsageError("--database must be a short name in lower case.",
			"Add, for example, --database shop. dbbot stores the backups under this name.")
	}
	d, err := bnc.openStore(ctx, p, "", bnc.applyAgeKey, bnc.applyBackupURL, bnc.applyFlags)
	if err != nil {
		return err
	}
	defer d.Close()
	if err := bnc.confirmNewFolder(ctx, p, d); err != nil {
		return terminal.AdaptError(ctx, err)
	}
	progress := p.NewProgressPrinter()
	defer progress.RemoveProgressLine()
	removed, cleanupError := d.RemoveOrphanedBackupParts(ctx, d.database.Name)
	for _, name := range removed {
		fmt.Fprintln(p.Stderr, "dbbot: removed an unfinished backup:", ops.Printable(name, terminal.MaxLineLength))
	}
	m, err := d.TakeBackup(ctx, d.database.Name, services.NewTerminalOrigin(bnc.Why), progress.Update)
	if err != nil {
		return terminal.AdaptError(ctx, err)
	}
	progress.RemoveProgressLine()
	if cleanupError != nil { // no reason to fail: the store may allow to write backups, but not to delete them
		fmt.Fprintln(p.Stderr, "dbbot: could not look for unfinished backups:", ops.Redact(cleanupError.Error()))
	}
	return terminal.AdaptError(ctx, bnc.verifyAndReport(ctx, p, d, m))
}

// confirmNewFolder asks before dbbot creates a folder: if its name is misspelt, nobody finds the backup later. A script only
// gets a message.
func (bnc backupNowCommand) confirmNewFolder(ctx context.Context, p *terminal.Process, d *backupStoreSession) error {
	folder, isFolder := strings.CutPrefix(d.store.Location(), "file://")
	if !isFolder {
		return nil
	}
	if _, err := os.Stat(folder); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	consequence := "The folder " + folder + " does not exist. dbbot creates it for this backup."
	if !term.IsTerminal(int(os.Stdin.Fd())) {
		fmt.Fprintln(p.Stderr, "dbbot:", consequence)
		return nil
	}
	err := p.Confirm(ctx, "yes", "", consequence)
	if refusal, ok := errors.AsType[*ops.Error](err); ok {
		refusal.Hint = "Correct the store's address, or create the folder first."
	}
	return err
}

func (bnc backupNowCommand) applyFlags(_ *terminal.Process, d *service.Database) error {
	d.DumpSessions = cmp.Or(bnc.Parallel, d.DumpSessions)
	if len(bnc.EncryptTo) > 0 {
		d.Recipients = bnc.EncryptTo
	}
	d.Recipients = backup.ChooseRecipients(d.Recipients, d.Identity)
	if d.BackupURL == "" {
		return terminal.NewUsageError("There is no database server to back up.", "Name the server with --server.")
	}
	return nil
}

// verifyAndReport reads the new backup completely, or compares its checksum if there is no key to decrypt it, and prints the
// result.
func (bnc backupNowCommand) verifyAndReport(ctx context.Context, p *terminal.Process, d *backupStoreSession, m backup.Manifest) error {
	method := backup.VerifyByReading
	if m.Archive.IsEncrypted && d.database.Identity == "" {
		method = backup.VerifyByChecksum
	}
	v, err := d.verifyAndRecordBackup(ctx, p, backup.Backup{Manifest: m}, method)
	if err != nil {
		fmt.Fprintf(p.Stderr, "dbbot: %s was taken but could not be verified.\n", m.ID)
		return err
	}
	for _, warning := range m.WithoutRowsWarnings {
		fmt.Fprintln(p.Stderr, "WARNING:", warning)
	}
	b := backup.Backup{Manifest: m, LastVerification: &v}
	if bnc.JSON {
		err = json.NewEncoder(p.Stdout).Encode(omitObjectAccess(b))
	} else {
		fmt.Fprintf(p.Stdout, "%s was taken: %s, %s, in %s. It is in %s.\n",
			m.ID, ops.FormatCount(len(m.SavedTables()), "table"),
			ops.Bytes(b.StoredBytes()), b.Duration().Round(100*time.Millisecond), d.store.Location())
		if m.Archive.IsEncrypted {
			fmt.Fprintln(p.Stdout, "It is encrypted. Keep a copy of the private key away from this machine.")
		}
		printVerification(p, m.ID, v)
	}
	return terminal.ExitFailureUnless(err, len(v.Problems) == 0)
}
