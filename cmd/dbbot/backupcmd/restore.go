package backupcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/service"
)

type RestoreCommand struct {
	backupStoreFlags
	identityFlag
	backupServerFlag
	Words   []string `arg:"" name:"what"`
	Jobs    int      `short:"j" placeholder:"N" help:"Number of parallel sessions. Default: 1 up to 32 MB, otherwise one for each processor, up to 4."`
	Look    bool     `help:"Only show what the restore would do, and what prevents it."`
	Confirm string   `placeholder:"NAME" help:"For scripts: the name that you must otherwise type before dbbot replaces something."`
}

func (RestoreCommand) FieldHelp() map[string]string {
	return map[string]string{
		"Words": "<backup> into <new database>, <backup> over <live database>, undo <database>, release <database>, or roles <backup>. " +
			"A backup is its id, the first part of its id, or latest. The word latest skips backups that failed " +
			"their verification.",
	}
}

// Help is written for an emergency: it needs no other documentation.
func (RestoreCommand) Help() string {
	return "This works even if you have lost Slack, dbbot's own database or the whole server. You need this " +
		"program, the store's URL and its credentials, and a PostgreSQL server with a role that can create " +
		"databases. For encrypted backups, you also need the age key. You need no configuration file." + `

1. List the backups:

    export AWS_ACCESS_KEY_ID=… AWS_SECRET_ACCESS_KEY=…      (a store in S3)
    dbbot backup list --store s3://backups/shop

2. Restore a backup into a new database. This changes no existing database:

    export PGPASSWORD=…
    dbbot restore latest into shop_new --store s3://backups/shop \
        --identity key.txt --server postgres://postgres@localhost/postgres

` + "The database gets its name only after dbbot has compared it with the backup's manifest. If " +
		"PostgreSQL refuses an object, such as a view, dbbot still restores all rows. It lists the object and " +
		"writes its SQL to a file. dbbot creates missing roles without a login and without a password." + `

3. Or replace a live database. dbbot closes the old database and keeps it under a name with the date:

    dbbot restore latest over shop …
    dbbot restore undo shop …             make the old database live again
    dbbot restore release shop …          delete the old database for good

4. On a new server, give the roles their logins, passwords and memberships. The server's own roles do not change:

    dbbot restore roles latest …

Add --look for a preview. Before dbbot replaces or deletes a database, you must type its name.

` + "After over, undo and release, you can write a name from dbbot.yml. dbbot then uses the server and the " +
		"login of that database. --server and DBBOT_SERVER_URL come first. dbbot refuses any other name " +
		"that fits two databases. The preview's first line names the target." + `

To restore without dbbot, run this in the backup's folder. The server must not have a database with the same name:

    age -d -i key.txt globals.sql.zst.age | zstd -d |
      ` + backups.NewRolesFilter + ` |
      psql -d postgres
    age -d -i key.txt archive.dump.zst.age | zstd -d | PGOPTIONS='-c lc_monetary=C' pg_restore --create -d postgres

If a name does not end in .age, omit age. If it has no .zst, omit zstd. Extract a .tar file, and give pg_restore the folder.

Exit codes: 0 restored, 1 failed or rows are missing, 2 wrong usage. After a failure, no partial database remains.`
}

func (r RestoreCommand) Run(ctx context.Context, p *terminal.Process) error {
	words := r.Words
	switch {
	case len(words) == 3 && words[1] == "into":
		return r.restoreBackup(ctx, p, words[0], service.Destination{Name: words[2]})
	case len(words) == 3 && words[1] == "over":
		return r.restoreBackup(ctx, p, words[0], service.Destination{Name: words[2], ReplacesLive: true})
	case len(words) == 2 && words[0] == "roles":
		return r.restoreRoles(ctx, p, words[1])
	case (len(words) == 2 || len(words) == 3) && words[0] == "undo":
		return r.undoRestore(ctx, p, words[1], strings.Join(words[2:], ""))
	case (len(words) == 2 || len(words) == 3) && words[0] == "release":
		return r.confirmAndDropRetainedDatabase(ctx, p, words[1], strings.Join(words[2:], ""))
	}
	return terminal.NewUsageError("Unknown restore command: "+ops.Printable(strings.Join(words, " "), terminal.MaxLineLength)+".",
		"Use: <backup> into <new database>, <backup> over <live database>, undo <database>, release <database>, or roles <backup>.")
}

// restoreBackup restores a backup into a new database, or replaces a live one. idOrLatest is the backup's id, the beginning of
// it, or latest.
func (r RestoreCommand) restoreBackup(ctx context.Context, p *terminal.Process, idOrLatest string, to service.Destination) error {
	target, err := r.newLiveTarget(p, to.Name)
	if err != nil {
		return err
	}
	applyTarget := func(_ *terminal.Process, source *service.Database) error {
		if !to.ReplacesLive {
			return nil
		}
		return terminal.AdaptError(ctx, target.applyToReplacement(ctx, source))
	}
	d, b, err := r.openBackup(ctx, p, idOrLatest, applyTarget)
	if err != nil {
		return err
	}
	defer d.Close()

	to.Name = target.name
	sourceName := cmp.Or(d.database.Name, b.Database)
	server, err := d.FindRestoreServer(ctx, d.database.Name, to)
	if err == nil {
		target.identify(ctx, server, sourceName)
	}
	if err == nil && to.ReplacesLive {
		err = target.checkIsUnambiguous(ctx, server)
	}
	if err != nil {
		return terminal.AdaptError(ctx, err)
	}

	direction := findDirection(target, sourceName, b)
	to.OwnerRole = services.BackupDatabase(direction.target).OwnerRole()
	to.IsOtherDatabase = direction.leadsToOtherDatabase
	preview, err := d.PreviewRestore(ctx, d.database.Name, b.ID, to)
	if err != nil {
		return terminal.AdaptError(ctx, err)
	}

	to.MaxRemovedUsers = preview.CountRemovedUsers()
	isDone, err := r.printPreviewAndConfirm(ctx, p, b, to, preview, target, direction)
	if isDone || err != nil {
		return terminal.AdaptError(ctx, err)
	}
	progress := p.NewProgressPrinter()
	report, err := d.Restore(ctx, d.database.Name, b.ID, to, services.NewTerminalOrigin(""), progress.Update)
	progress.RemoveProgressLine()
	if err != nil {
		for _, problem := range slices.Concat(report.Problems, report.Leftovers) {
			fmt.Fprintln(p.Stderr, " ", ops.Printable(problem, terminal.MaxLineLength))
		}
		return terminal.AdaptError(ctx, err)
	}

	_, undone := restores.DescribeUndoneMigrations(preview)
	for _, sentence := range undone {
		fmt.Fprintln(p.Stderr, sentence)
	}
	return r.printReport(p, b, report, target, direction)
}

// openBackup finds a backup, and checks that the server and the key for its restore are given. The caller closes the session.
func (r RestoreCommand) openBackup(
	ctx context.Context, p *terminal.Process, idOrLatest string, moreOptions ...databaseOption,
) (*backupStoreSession, backup.Backup, error) {
	setSessions := func(_ *terminal.Process, d *service.Database) error {
		d.RestoreSessions = r.Jobs
		return nil
	}
	options := append([]databaseOption{r.applyAgeKey, r.applyRestoreURL, setSessions}, moreOptions...)
	d, err := r.openStore(ctx, p, idOrLatest, options...)
	if err != nil {
		return nil, backup.Backup{}, err
	}

	b, err := d.findBackupToRestore(ctx, p, idOrLatest, r.Words[1] == "over")
	switch {
	case err != nil:
		err = terminal.AdaptError(ctx, err)
	case d.database.RestoreURL == "":
		err = terminal.NewUsageError("This needs a PostgreSQL server to restore the backup on.", "Add --server.")
	case b.Archive.IsEncrypted && d.database.Identity == "":
		err = terminal.NewUsageError("The backup is encrypted, and dbbot has no key for it.", "Name the file of the age key with --identity.")
	default:
		return d, b, nil
	}
	d.Close()
	return nil, b, err
}

// printPreviewAndConfirm prints what the restore would do, and asks before it replaces a live database. isPreviewOnly
// is true if somebody only asked for the preview.
func (r RestoreCommand) printPreviewAndConfirm(
	ctx context.Context, p *terminal.Process, b backup.Backup, to service.Destination, preview restore.Preview,
	target *liveTarget, direction restoreDirection,
) (isPreviewOnly bool, err error) {
	printLine := func(format string, args ...any) { fmt.Fprintf(p.Stderr, format+"\n", args...) }
	if to.ReplacesLive {
		printLines(p, target.formatHeading("This replaces"))
	}
	printLine("Backup %s of %s, taken %s UTC, %s", b.ID, ops.Printable(b.Database, terminal.MaxLineLength),
		b.Started.UTC().Format(time.DateTime), backups.VerificationSummary(b))
	free := ""
	if preview.Current.FreeBytes >= 0 {
		free = ", and " + ops.Bytes(preview.Current.FreeBytes).String() + " are free"
	}
	printLine("dbbot restores it into %s on %s (PostgreSQL %d). It needs about %s%s.", ops.Printable(preview.Name, terminal.MaxLineLength),
		preview.ServerAddress, preview.Major, ops.Bytes(preview.Current.NeededBytes), free)
	if len(preview.MissingRoles) > 0 {
		roles := strings.Join(preview.MissingRoles, ", ")
		printLine("dbbot creates these missing roles without a login: %s.", ops.Printable(roles, terminal.MaxLineLength))
	}
	for _, note := range preview.Notes {
		printLine("%s", note)
	}
	if preview.SpaceWarning != "" {
		printLine("WARNING: %s", preview.SpaceWarning)
	}
	for _, sentence := range restores.DescribeEmptyTables(preview) {
		printLine("WARNING: %s", sentence)
	}
	printDataLoss(printLine, preview)
	warnings := direction.listWarnings(b, preview)
	if to.ReplacesLive {
		warnings = append(warnings, describeErasures(ctx, target.config, direction.source.Name, b.Started)...)
	}
	for _, warning := range warnings {
		printLine("WARNING: %s", warning)
	}
	if err := r.printPreviewAsJSON(p, preview); err != nil {
		return false, err
	}
	switch {
	case len(preview.Faults) > 0 && to.ReplacesLive:
		return false, target.suggestOwnLogin(preview.FaultsError(), direction.source.Name)
	case len(preview.Faults) > 0:
		return false, preview.FaultsError()
	case r.Look:
		return true, nil
	case to.ReplacesLive:
		consequence := "The live database of " + target.describe() + " will be closed and kept as " +
			preview.ReplacedDatabase.RetainedName + "."
		if preview.ReplacedDatabase.IsInPlace {
			consequence = restores.InPlaceRestoreText + " The current data of " + target.describe() +
				" will be kept in " + preview.ReplacedDatabase.RetainedName + "."
		}
		return false, p.Confirm(ctx, target.typedName, r.Confirm, consequence)
	}
	return false, nil
}

// printPreviewAsJSON prints nothing without --look, because the result is then the only JSON.
func (r RestoreCommand) printPreviewAsJSON(p *terminal.Process, preview any) error {
	if !r.Look || !r.JSON {
		return nil
	}
	return json.NewEncoder(p.Stdout).Encode(preview)
}

func printLines(p *terminal.Process, lines []string) {
	for _, line := range lines {
		fmt.Fprintln(p.Stderr, line)
	}
}

// printDataLoss prints which data of the live database is newer than the backup.
func printDataLoss(printLine func(format string, args ...any), preview restore.Preview) {
	loss := preview.Current.DataLoss
	if loss == nil {
		return
	}
	if loss.RemovedUsers > 0 {
		printLine("WARNING: %s", restores.DescribeRemovedUsers(*loss))
	}
	undone, _ := restores.DescribeUndoneMigrations(preview)
	for _, sentence := range undone {
		printLine("%s", sentence)
	}

	since := loss.Since.UTC().Format(time.DateTime)
	differences := restores.DescribeDataLoss(*loss)
	if loss.NewUsers > 0 {
		differences = append(differences, restores.DescribeNewUsers(*loss))
	}
	if len(differences)+len(loss.Sessions) == 0 {
		subject := "Every table"
		if len(loss.EmptiedTables) > 0 {
			subject = "Every other table"
		}
		printLine("All changes since %s UTC will no longer be live. %s still has the same number of rows.",
			since, subject)
		return
	}
	printLine("All changes since %s UTC will no longer be live:", since)
	for _, difference := range differences {
		printLine("  %s", ops.Printable(difference, terminal.MaxLineLength))
	}
	for _, s := range loss.Sessions {
		printLine("  disconnects: %s", ops.Printable(s, terminal.MaxLineLength))
	}
}

// printReport prints the result of a restore. The exit code is 1 if rows are missing.
func (r RestoreCommand) printReport(
	p *terminal.Process, b backup.Backup, report restore.Report, target *liveTarget, direction restoreDirection,
) error {
	if r.JSON {
		return terminal.ExitFailureUnless(json.NewEncoder(p.Stdout).Encode(report), len(report.IncompleteTables) == 0)
	}
	if err := printResultAndWriteRepairScript(p, b, report); err != nil {
		return err
	}
	if report.RetainedName != "" {
		words := r.formatTargetWords(target)
		fmt.Fprintf(p.Stdout, "The previous database is kept as %s. To undo the restore: dbbot restore undo %s. "+
			"To delete the previous database: dbbot restore release %s\n",
			report.RetainedName, words, words)
	}
	if len(report.CreatedRoles) > 0 {
		advice := " To restore their logins: dbbot restore roles " + string(b.ID)
		if direction.leadsToOtherDatabase { // it must not get the passwords of the backup's environment
			advice = ""
		}
		fmt.Fprintf(p.Stdout, "Roles created without a login: %s.%s\n",
			ops.Printable(strings.Join(report.CreatedRoles, ", "), terminal.MaxLineLength), advice)
	}
	for _, note := range report.Notes {
		fmt.Fprintln(p.Stdout, " ", ops.Printable(note, terminal.MaxLineLength))
	}
	return terminal.ExitFailureUnless(nil, len(report.IncompleteTables) == 0)
}
