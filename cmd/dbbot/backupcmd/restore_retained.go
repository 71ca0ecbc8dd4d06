package backupcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/procedure"
	"github.com/dbbot/dbbot/ops/backup/service"
)

// undoRestore makes the database live again that a restore has replaced. retainedName may be empty.
func (r RestoreCommand) undoRestore(ctx context.Context, p *terminal.Process, database, retainedName string) error {
	target, err := r.newLiveTarget(p, database)
	if err != nil {
		return err
	}
	server, retained, err := r.findRetained(ctx, p, target, retainedName)
	if err != nil {
		return terminal.AdaptError(ctx, err)
	}

	printLines(p, target.formatHeading("This replaces"))
	returningData := restores.DescribeRetainedData(retained.IsUndone)
	effect := "It will replace " + database + ", which is closed and kept."
	if retained.IsInPlace {
		effect = restores.InPlaceUndoText
	}
	consequence := retained.Name + " has " + returningData + ". " + effect
	if r.Look {
		fmt.Fprintln(p.Stderr, consequence)
		return r.printPreviewAsJSON(p, retained)
	}
	if err := p.Confirm(ctx, database, r.Confirm, consequence); err != nil {
		return terminal.AdaptError(ctx, err)
	}
	progress := p.NewProgressPrinter()
	report, err := procedure.UndoReplacement(ctx, server, retained.Name, progress.Update)
	progress.RemoveProgressLine()
	for _, note := range slices.Concat(report.Notes, report.Leftovers) {
		fmt.Fprintln(p.Stderr, " ", ops.Printable(note, terminal.MaxLineLength))
	}
	if err != nil {
		return terminal.AdaptError(ctx, err)
	}
	if r.JSON {
		return json.NewEncoder(p.Stdout).Encode(report)
	}

	keptData := answer.Capitalize(restores.DescribeRetainedData(report.RetainedIsUndone))
	fmt.Fprintf(p.Stdout, "%s now has %s. %s is kept as %s.\n",
		report.Name, returningData, keptData, report.RetainedName)
	return printObjectsAndWriteRepairScript(p, report)
}

// confirmAndDropRetainedDatabase drops the database that a restore has replaced. retainedName may be empty.
func (r RestoreCommand) confirmAndDropRetainedDatabase(
	ctx context.Context, p *terminal.Process, database, retainedName string,
) error {
	target, err := r.newLiveTarget(p, database)
	if err != nil {
		return err
	}
	server, retained, err := r.findRetained(ctx, p, target, retainedName)
	if err != nil {
		return terminal.AdaptError(ctx, err)
	}

	printLines(p, target.formatHeading("This deletes the previous database of"))
	unsaved := dbserver.FindUnsavedRows(ctx, server.URL, retained, func(id backup.ID) (backup.Backup, error) {
		return r.readRestoredBackup(ctx, p, target.config, id)
	})
	if unsaved.Fault != nil {
		fmt.Fprintln(p.Stderr, "WARNING:", restores.DescribeUncheckedRows(unsaved.Fault))
	}
	if len(unsaved.Tables) > 0 {
		warning, advice := restores.DescribeUnsavedRows(unsaved)
		fmt.Fprintln(p.Stderr, "WARNING:", warning, advice)
		printLines(p, unsaved.CopyCommands)
	}
	consequence := fmt.Sprintf("%s (%s) will be deleted for good. It was %s until %s UTC.",
		retained.Name, ops.Bytes(retained.Bytes), database, retained.Since.UTC().Format("2006-01-02 15:04"))
	if r.Look {
		fmt.Fprintln(p.Stderr, consequence)
		return r.printPreviewAsJSON(p, retained)
	}
	if err := p.Confirm(ctx, retained.Name, r.Confirm, consequence); err != nil {
		return terminal.AdaptError(ctx, err)
	}
	freedBytes, err := dbserver.DropRetainedDatabase(ctx, server, retained.Name)
	if err == nil {
		fmt.Fprintf(p.Stdout, "%s is deleted. This freed %s.\n", retained.Name, ops.Bytes(freedBytes))
	}
	return terminal.AdaptError(ctx, err)
}

// readRestoredBackup finds the store of a backup by its id, unless --store names it.
func (r RestoreCommand) readRestoredBackup(
	ctx context.Context, p *terminal.Process, cfg config.Config, id backup.ID,
) (backup.Backup, error) {
	if r.Store == "" && !cfg.HasBackups(cfg.Database(id.Database())) {
		return backup.Backup{}, &ops.Error{Message: "Its store is not configured. Name it with --store."}
	}

	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	r.Database = id.Database()
	session, err := r.openStore(ctx, p, string(id))
	if err != nil {
		return backup.Backup{}, err
	}
	defer func() { _ = session.Close() }() // it has only read

	return session.findBackup(ctx, string(id))
}

// findRetained finds the server, and on it the database that a restore has replaced. It identifies the target.
func (r RestoreCommand) findRetained(
	ctx context.Context, p *terminal.Process, target *liveTarget, retainedName string,
) (server restore.Target, retained restore.RetainedDatabase, err error) {
	source, err := r.findSource(p, target)
	if err != nil {
		return server, retained, err
	}
	hasReplaced := func(use dbserver.NameUse) bool { return use.HasReplaced }
	if err := target.applyConfiguredName(ctx, &source, listRestoreServers(source), hasReplaced); err != nil {
		return server, retained, err
	}

	for _, url := range listRestoreServers(source) {
		server = restore.Target{URL: url, Name: target.name, By: services.TerminalRequester}
		retained, err = findRetainedDatabase(ctx, url, target.name, retainedName)
		if !errors.Is(err, restore.ErrNotRetained) {
			break
		}
	}
	if err != nil {
		return server, retained, err
	}

	target.identify(ctx, server.URL, source.Name)
	return server, retained, target.checkIsUnambiguous(ctx, server.URL)
}

// findSource returns the database on whose servers the typed name is looked up first. A store is not needed. The
// result is zero if only the configured name says which database is meant.
func (r RestoreCommand) findSource(p *terminal.Process, target *liveTarget) (source service.Database, _ error) {
	if target.isServerNamed {
		err := r.applyRestoreURL(p, &source)
		return source, err
	}

	cfg, err := config.Load(r.Config, p.Env, config.Need{})
	if err != nil {
		return source, err
	}
	selected, err := r.selectDatabase(cfg)
	if err == nil {
		return services.BackupDatabase(selected), nil
	}

	isTargetNamed := r.Database == "" || r.Database == target.typedName
	if isTargetNamed && target.findNamesake().Name != "" {
		return source, nil
	}
	return source, err
}

// findRetainedDatabase returns the retained database with this name, or the last one if retainedName is empty.
func findRetainedDatabase(
	ctx context.Context, server ops.Secret, database, retainedName string,
) (restore.RetainedDatabase, error) {
	retained, err := dbserver.ListReplacedDatabases(ctx, server, database)
	if err != nil {
		return restore.RetainedDatabase{}, err
	}
	var names []string
	for _, r := range retained {
		if retainedName == "" || r.Name == retainedName {
			return r, nil
		}
		names = append(names, r.Name)
	}
	if len(names) == 0 {
		return restore.RetainedDatabase{}, &ops.Error{
			Message: "There is no previous database of " + ops.Printable(database, terminal.MaxLineLength) + ".",
			Cause:   restore.ErrNotRetained,
		}
	}
	return restore.RetainedDatabase{}, terminal.NewUsageError("There is no previous database with this name.",
		"Choose one of: "+strings.Join(names, ", ")+".")
}
