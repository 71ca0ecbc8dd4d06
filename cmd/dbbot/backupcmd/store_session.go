// Package backupcmd has the sub-commands backup, verify and restore, which also work without Slack and without a
// configuration. Read store_session.go first.
package backupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/state"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
)

// backupStoreFlags identify a backup store: through the configuration file, or only by the store's URL, for an emergency in which
// nothing else is left.
type backupStoreFlags struct {
	terminal.ConfigFlag
	Store    string `placeholder:"URL"`
	Database string `short:"d" placeholder:"NAME" help:"The name of the database in dbbot.yml. You can omit it if there is only one."`
	JSON     bool   `name:"json" help:"Print the answer as JSON, for scripts."`
}

func (backupStoreFlags) FieldHelp() map[string]string {
	return map[string]string{
		"Store": "The store of the backups. With this flag, dbbot needs no configuration file. Use a folder, " +
			"s3://bucket/prefix?endpoint=https://host&region=name, gs://bucket/prefix or " +
			"azblob://container/prefix. Credentials come from the environment, such as AWS_ACCESS_KEY_ID and " +
			"AWS_SECRET_ACCESS_KEY.",
	}
}

// databaseArgument allows to name the database as in Slack: backup now orders.
type databaseArgument struct {
	PositionalDatabase string `name:"name" arg:"" optional:"" help:"The name of the database, like --database."`
}

// setDatabaseFromArgument sets the database that an argument names, and fails if --database names another one. argumentDescription describes the
// argument for the error.
func (b *backupStoreFlags) setDatabaseFromArgument(database, argumentDescription string) error {
	if b.Database != "" && database != "" && b.Database != database {
		return terminal.NewUsageError(ops.Printable(argumentDescription, terminal.MaxLineLength)+", but --database names "+
			ops.Printable(b.Database, terminal.MaxLineLength)+".",
			"Remove --database, or use the same name twice.")
	}
	b.Database = cmp.Or(b.Database, database)
	return nil
}

// setDatabaseFromID sets the database whose name is at the beginning of a backup's id.
func (b *backupStoreFlags) setDatabaseFromID(id string) error {
	database := backup.ID(id).Database()
	return b.setDatabaseFromArgument(database, id+" is a backup of "+database)
}

// backupStoreSession is the backup service for one store and one database.
type backupStoreSession struct {
	*service.Service
	database service.Database
	store    backup.Store
}

// databaseOption changes the settings of a database, usually to the values of flags.
type databaseOption func(*terminal.Process, *service.Database) error

// openStore opens the store. idOrLatest is the backup for which the command needs the store: an id, the beginning of it, latest,
// or "".
func (b backupStoreFlags) openStore(ctx context.Context, p *terminal.Process, idOrLatest string, options ...databaseOption) (*backupStoreSession, error) {
	d := &backupStoreSession{database: service.Database{StoreURL: services.StoreURL(b.Store), TimeZone: time.UTC}}
	usesTemporaryServer := true
	var logSettings config.Log
	if b.Store != "" {
		if err := b.setDatabaseFromID(idOrLatest); err != nil {
			return nil, err
		}
		d.database.Name = b.Database

		variables, err := config.ReadStoreVariables(b.Config, p.Env, b.Store)
		if err != nil {
			return nil, err
		}
		d.database.StoreVariables = variables
	} else {
		cfg, err := config.Load(b.Config, p.Env, config.Need{})
		if err != nil {
			fmt.Fprintln(p.Stderr, "dbbot: With --store, you need no configuration file. See `dbbot restore --help`.")
			return nil, err
		}
		wantedDatabase := backup.ID(idOrLatest).Database()
		if cfg.HasBackups(cfg.Database(wantedDatabase)) { // otherwise, it had another name at the time of the backup
			if err := b.setDatabaseFromID(idOrLatest); err != nil {
				return nil, err
			}
		}
		chosen, err := b.selectDatabase(cfg)
		if err != nil {
			return nil, err
		}
		d.database = services.BackupDatabaseAtProvider(cfg, chosen)
		usesTemporaryServer = cfg.UsesTemporaryServer()
		logSettings = cfg.Log
	}
	for _, apply := range options {
		if err := apply(p, &d.database); err != nil {
			return nil, err
		}
	}
	d.Service = service.New(nil, d.database)
	d.Machine = scratchserver.NewMachine(usesTemporaryServer)
	d.Log = terminal.NewLog(p.Stderr, logSettings)
	var err error
	d.store, err = d.Store(ctx, d.database.Name)
	return d, err
}

func (bss *backupStoreSession) Close() error {
	return errors.Join(bss.Service.Close(), bss.Machine.Close())
}

// selectDatabase returns the configured database that --database names, or the only one with backups.
func (b backupStoreFlags) selectDatabase(cfg config.Config) (config.Database, error) {
	databases := ops.Filter(cfg.Databases, cfg.HasBackups)
	names := ops.Map(databases, func(d config.Database) string { return d.Name })
	i := slices.Index(names, b.Database)
	switch {
	case b.Database == "" && len(databases) == 1:
		return databases[0], nil
	case i >= 0:
		return databases[i], nil
	case len(databases) == 0:
		return config.Database{}, terminal.NewUsageError("No configured database has a store for backups.",
			"Set backup.store of the database, or add --store.")
	}
	return config.Database{}, terminal.NewUsageError("Which database do you mean?", "Add --database with one of: "+strings.Join(names, ", ")+".")
}

func (bss *backupStoreSession) newStoreContents(all []backup.Backup) service.StoreContents {
	return service.StoreContents{Backups: all, ReadAt: time.Now()}
}

func (bss *backupStoreSession) backupRules() command.BackupRules {
	return command.BackupRules{
		StoreLocation: bss.store.Location(), TimeZone: bss.database.TimeZone,
		Retention: bss.database.Retention, VerifyPolicy: bss.database.VerifyPolicy,
	}
}

// errNoBackups marks an error that is also an answer: dbbot has read the store, and it is empty.
var errNoBackups = errors.New("no backup")

// printBackupStoreError returns exit code 2, unless the error is itself an answer about the backups.
func printBackupStoreError(ctx context.Context, p *terminal.Process, err error) error {
	err = terminal.AdaptError(ctx, err)
	if errors.Is(err, errNoBackups) || errors.Is(err, backup.ErrMissing) {
		return err
	}
	terminal.PrintError(p.Stderr, err)
	return terminal.ExitUnknown
}

// listBackups returns the newest backups first. If there are neither backups nor faults, the error has the cause errNoBackups.
func (bss *backupStoreSession) listBackups(ctx context.Context) (found []backup.Backup, faults []string, err error) {
	found, faults, err = bss.List(ctx, bss.database.Name)
	// dbbot's own tables share the store of a database. People who name no database do not mean them.
	if ofTeam := ops.Filter(found, func(b backup.Backup) bool { return b.Database != state.BackupName }); len(ofTeam) > 0 {
		found = ofTeam
	}
	if err != nil || len(found)+len(faults) > 0 {
		return found, faults, err
	}
	ofDatabase := ""
	if bss.database.Name != "" {
		ofDatabase = " of " + ops.Printable(bss.database.Name, terminal.MaxLineLength)
	}
	return nil, nil, &ops.Error{
		Message: "There is no backup" + ofDatabase + " in " + bss.store.Location() + ".", Hint: bss.wrongFolderHint(ctx), Cause: errNoBackups,
	}
}

// wrongFolderHint explains where the backups are if somebody named a folder above or below the store.
func (bss *backupStoreSession) wrongFolderHint(ctx context.Context) string {
	if folder, ok := strings.CutPrefix(bss.store.Location(), "file://"); ok {
		if _, err := os.Stat(folder); errors.Is(err, os.ErrNotExist) {
			return "The folder " + folder + " does not exist."
		}
	}
	objects, _ := bss.store.List(ctx, "")
	databases := map[string]bool{}
	for _, o := range objects {
		if path.Base(o.Name) != backup.ManifestFile {
			continue
		}
		parts := strings.Split(path.Dir(o.Name), "/")
		switch id := backup.ID(parts[len(parts)-1]); {
		case o.Name == backup.ManifestFile:
			return "This is the folder of one backup. The store is two folders above it."
		case id.Database() != "" && len(parts) == 1:
			return "This is the folder of one database. The store is the folder above it."
		case id.Database() != "" && len(parts) > 2:
			return "The backups are in its folder " + strings.Join(parts[:len(parts)-2], "/") + "."
		case id.Database() != "":
			databases[id.Database()] = true
		}
	}
	if len(databases) > 0 {
		return "It has backups of " + strings.Join(slices.Sorted(maps.Keys(databases)), ", ") + "."
	}
	return "A store has one folder for each database."
}

// findBackup finds a backup by its id, by the beginning of its id, or, for latest, the newest one.
func (bss *backupStoreSession) findBackup(ctx context.Context, idOrLatest string) (backup.Backup, error) {
	if idOrLatest == latestBackup {
		all, err := bss.listBackupsOfOnlyDatabase(ctx)
		if err != nil {
			return backup.Backup{}, err
		}
		return all[0], nil
	}
	if backup.ID(idOrLatest).Database() != "" {
		return bss.Get(ctx, bss.database.Name, backup.ID(idOrLatest))
	}
	all, _, err := bss.listBackups(ctx)
	if err != nil {
		return backup.Backup{}, err
	}
	all = slices.DeleteFunc(all, func(b backup.Backup) bool { return !strings.HasPrefix(string(b.ID), idOrLatest) })
	switch len(all) {
	case 1:
		return bss.Get(ctx, bss.database.Name, all[0].ID)
	case 0:
		id := ops.Printable(idOrLatest, terminal.MaxLineLength)
		return backup.Backup{}, terminal.NewUsageError("There is no complete backup "+id+" in "+bss.store.Location()+".",
			"To list all backups: dbbot backup list")
	}
	return backup.Backup{}, terminal.NewUsageError(fmt.Sprintf("%d backup ids begin with %s.", len(all), ops.Printable(idOrLatest, terminal.MaxLineLength)),
		"Type more of the id.")
}

const latestBackup = "latest"

// findBackupToRestore is findBackup, except that latest skips backups whose verification failed, and prints a note about them.
// If the latest backup is from after a loss, it refuses a replacement, and otherwise warns.
func (bss *backupStoreSession) findBackupToRestore(
	ctx context.Context, p *terminal.Process, idOrLatest string, replacesLive bool,
) (backup.Backup, error) {
	if idOrLatest != latestBackup {
		return bss.findBackup(ctx, idOrLatest)
	}
	all, err := bss.listBackupsOfOnlyDatabase(ctx)
	if err != nil {
		return backup.Backup{}, err
	}
	b, note := backup.LatestRestorable(all)
	if note != "" {
		fmt.Fprintln(p.Stderr, "dbbot:", note)
	}
	if replacesLive {
		return b, backup.CheckLatestMayReplace(all, b.ID)
	}
	if earlier, loss := backup.FindBackupBeforeLoss(all, b.ID); loss != "" {
		fmt.Fprintf(p.Stderr, "dbbot: Warning: %s may lack the data that you want. %s is the last backup before a loss: %s. "+
			"To restore that one, type its id instead of latest.\n", b.ID, earlier.ID, loss)
	}
	return b, nil
}

// listBackupsOfOnlyDatabase returns the newest backups first. It fails if the store has backups of several databases, because
// latest would be ambiguous.
func (bss *backupStoreSession) listBackupsOfOnlyDatabase(ctx context.Context) ([]backup.Backup, error) {
	all, faults, err := bss.listBackups(ctx)
	if err != nil {
		return nil, err
	}
	names := map[string]bool{}
	for _, b := range all {
		names[b.Database] = true
	}
	switch {
	case len(names) > 1:
		return nil, terminal.NewUsageError("The store has backups of several databases.",
			"Add --database with one of: "+strings.Join(slices.Sorted(maps.Keys(names)), ", ")+".")
	case len(all) == 0:
		return nil, &ops.Error{Message: "No backup there is complete.", Hint: strings.Join(faults, " ")}
	}
	return all, nil
}
