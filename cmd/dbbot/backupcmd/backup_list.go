package backupcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/ops/backup"
)

type BackupCommand struct {
	Now  backupNowCommand  `cmd:"" help:"Take a backup now, and read it completely."`
	List backupListCommand `cmd:"" help:"List the backups in a store, the newest first."`
	Show backupShowCommand `cmd:"" help:"Show the details of one backup."`
}

type backupListCommand struct {
	databaseArgument
	backupStoreFlags
}

func (backupListCommand) Help() string {
	return "For example: dbbot backup list --store file:///var/backups\n\n" +
		"Exit codes: 0 all backups are complete, 1 there is no backup or one is damaged, 2 unknown."
}

// backupJSONLine is the JSON of a backup for scripts. Fields may be added, but never renamed or removed.
type backupJSONLine struct {
	ID          backup.ID           `json:"id"`
	Database    string              `json:"database"`
	Environment string              `json:"environment"`
	Started     time.Time           `json:"started"`
	Seconds     float64             `json:"seconds"`
	Bytes       int64               `json:"bytes"`
	By          string              `json:"by"`
	Server      string              `json:"server_version"`
	Encrypted   bool                `json:"encrypted"`
	Verified    *time.Time          `json:"verified,omitempty"` // the last verification, also if it failed
	How         backup.VerifyMethod `json:"verified_how,omitempty"`
	Good        bool                `json:"good"` // true if the last verification found no problem
	Kept        bool                `json:"kept"`
	WithoutRows []string            `json:"without_rows,omitempty"` // the tables whose rows are left out
}

func (b backupListCommand) Run(ctx context.Context, p *terminal.Process) error {
	if err := b.setDatabaseFromArgument(b.PositionalDatabase, "The argument names "+b.PositionalDatabase); err != nil {
		return err
	}
	d, err := b.openStore(ctx, p, "")
	if err != nil {
		return printBackupStoreError(ctx, p, err)
	}
	defer d.Close()
	found, faults, err := d.listBackups(ctx)
	if err != nil {
		return printBackupStoreError(ctx, p, err)
	}
	if b.JSON {
		err = terminal.WriteJSONLines(p, found, newBackupJSONLine)
	} else {
		_, err = fmt.Fprintln(p.Stdout, backups.ListBackups(d.newStoreContents(found), d.backupRules()).FormatText())
	}
	for _, fault := range faults {
		fmt.Fprintln(p.Stderr, "dbbot:", fault)
	}
	return terminal.ExitFailureUnless(err, len(faults) == 0)
}

func newBackupJSONLine(b backup.Backup) backupJSONLine {
	line := backupJSONLine{
		ID: b.ID, Database: b.Database, Environment: b.Environment, Started: b.Started,
		Seconds: b.Finished.Sub(b.Started).Seconds(), Bytes: b.StoredBytes(),
		By: b.By, Server: b.Server.Version, Encrypted: b.Archive.IsEncrypted, Good: b.PassedVerification(), Kept: b.KeepReason != nil,
		WithoutRows: b.WithoutRows.ListNames(),
	}
	if b.LastVerification != nil {
		line.Verified, line.How = &b.LastVerification.At, b.LastVerification.Method
	}
	return line
}

type backupShowCommand struct {
	backupStoreFlags
	Backup string `arg:"" optional:"" default:"latest" help:"The backup's id, the first part of its id, or latest."`
}

func (backupShowCommand) Help() string {
	return "With --json, this prints the stored manifest and the last verification. Exit codes: 0 the backup is verified, 1 it is not, 2 unknown."
}

func (bsc backupShowCommand) Run(ctx context.Context, p *terminal.Process) error {
	d, err := bsc.openStore(ctx, p, bsc.Backup)
	if err != nil {
		return printBackupStoreError(ctx, p, err)
	}
	defer d.Close()
	b, err := d.findBackup(ctx, bsc.Backup)
	if err != nil {
		return printBackupStoreError(ctx, p, err)
	}
	if bsc.JSON {
		out := json.NewEncoder(p.Stdout)
		out.SetIndent("", "  ")
		err = out.Encode(omitObjectAccess(b))
	} else {
		var all []backup.Backup
		all, _, err = d.List(ctx, d.database.Name) // the retention of one backup depends on the others
		if err == nil {
			_, err = fmt.Fprintln(p.Stdout, backups.ShowBackup(ctx, d.newStoreContents(all), d.backupRules(), b).FormatText())
		}
	}
	return terminal.ExitFailureUnless(err, b.PassedVerification())
}

// omitObjectAccess shortens a backup for printing. Only a restore needs that long list.
func omitObjectAccess(b backup.Backup) backup.Backup {
	b.Contents.ObjectAccess = nil
	return b
}
