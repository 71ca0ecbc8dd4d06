package backupcmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// printResultAndWriteRepairScript prints missing rows first, then other differences from the backup, and the file with SQL that corrects them.
func printResultAndWriteRepairScript(p *terminal.Process, b backup.Backup, r restore.Report) error {
	name := ops.Printable(r.Name, terminal.MaxLineLength)
	took := r.Took.Round(100 * time.Millisecond)
	for _, missing := range r.IncompleteTables {
		fmt.Fprintln(p.Stdout, "ROWS ARE MISSING:", ops.Printable(missing, terminal.MaxLineLength))
	}
	differences := backup.SummarizeIncompleteObjects(r.IncompleteObjects)
	switch {
	case len(r.IncompleteTables) > 0:
		fmt.Fprintf(p.Stdout, "%s is restored from %s in %s, but rows are missing.\n", name, b.ID, took)
	case differences != "":
		fmt.Fprintf(p.Stdout, "%s is restored from %s in %s, with all rows: %s.\n", name, b.ID, took, differences)
	case r.IsInPlace:
		fmt.Fprintf(p.Stdout, "The application in %s has the schema and rows of %s. It took %s.\n", name, b.ID, took)
	default:
		fmt.Fprintf(p.Stdout, "%s is restored from %s and matches its manifest. It took %s.\n", name, b.ID, took)
	}
	if omitted := r.WithoutRows.Describe(); omitted != "" {
		fmt.Fprintln(p.Stdout, omitted)
	}
	if r.RemovedUsers > 0 {
		fmt.Fprintln(p.Stdout, restores.DescribeReplacedUsers(r))
	}
	return printObjectsAndWriteRepairScript(p, r)
}

func printObjectsAndWriteRepairScript(p *terminal.Process, r restore.Report) error {
	for i, object := range r.IncompleteObjects {
		if i == maxListedObjects {
			fmt.Fprintf(p.Stdout, "  … and %d more in the file\n", len(r.IncompleteObjects)-maxListedObjects)
			break
		}
		fmt.Fprintln(p.Stdout, " ", ops.Printable(object.String(), terminal.MaxLineLength))
	}
	hasRepair := func(o backup.IncompleteObject) bool { return o.RepairSQL != "" }
	if !slices.ContainsFunc(r.IncompleteObjects, hasRepair) && len(r.IncompleteObjects) <= maxListedObjects {
		return nil
	}
	file, err := writeRepairScript(r)
	if err == nil {
		fmt.Fprintln(p.Stdout, "The SQL to repair them is in "+file+".")
	}
	return err
}

// maxListedObjects limits the list of incomplete objects at a terminal.
const maxListedObjects = 20

// unsafeFileCharacters are replaced in the names of files.
var unsafeFileCharacters = lazyregexp.New(`[^A-Za-z0-9_.-]+`)

// writeRepairScript writes SQL that creates the missing objects into a new file in the current folder, or, if that is not
// writable, in the folder for temporary files.
func writeRepairScript(r restore.Report) (path string, err error) {
	name := unsafeFileCharacters.ReplaceAllString(r.Name, "_") + "-left-out"
	for _, dir := range []string{".", os.TempDir()} {
		var file *os.File
		file, err = createNumberedFile(dir, name)
		if err == nil {
			_, err = file.WriteString(backup.FormatRepairScript(r.IncompleteObjects))
			return file.Name(), errors.Join(err, file.Close())
		}
	}
	return "", fmt.Errorf("the SQL of the skipped objects could not be written: %w", err)
}

// createNumberedFile creates name.sql, or the first of name-2.sql to name-100.sql that does not exist.
func createNumberedFile(dir, name string) (*os.File, error) {
	path := filepath.Join(dir, name+".sql")
	for next := 2; ; next++ {
		file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if !errors.Is(err, fs.ErrExist) || next > 100 {
			return file, err
		}
		path = filepath.Join(dir, name+fmt.Sprintf("-%d", next)+".sql")
	}
}
