package app

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// If the project's files leave open which migrations belong to the database, a trial asks for its migration histories.

// historySearchTimeout includes the logins and a cold start.
const historySearchTimeout = 20 * time.Second

// tableVariables name the history in `.env`, for the tools whose history dbbot also recognizes by its columns.
var tableVariables = map[planner.Tool]string{planner.Goose: "GOOSE_TABLE", planner.Dbmate: "DBMATE_MIGRATIONS_TABLE"}

// chooseFolder returns the migrations of the database. The explanation has a line for each choice that dbbot has made.
func (t *trial) chooseFolder(ctx context.Context, cfg config.Config) (_ planner.Folder, explanation string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, historySearchTimeout)
	defer cancel()

	folder, err := t.findOnlyFolder()
	if err == nil {
		explanation = t.describeSkippedFolders(folder)
	} else {
		folder, err = t.findFolderByHistory(ctx, cfg, err)
		explanation = "Of this project's folders, the database has the migrations of " +
			ops.PrintableName(folder.Dir) + ". To use another folder, run the command in it.\n"
	}
	if err != nil {
		return folder, "", err
	}

	folder, tableExplanation, err := t.adoptRenamedHistory(ctx, cfg, folder)
	return folder, explanation + tableExplanation, err
}

// findFolderByHistory returns searchErr if the database adds nothing to it.
func (t *trial) findFolderByHistory(
	ctx context.Context, cfg config.Config, searchErr error,
) (none planner.Folder, _ error) {
	folders, _ := t.findFolders() // searchErr has the error
	var used []planner.Folder
	for _, folder := range folders {
		comparison, err := t.compareWithHistory(ctx, cfg, folder)
		if err != nil {
			t.reportUnreadHistory(err)
			return none, searchErr
		}
		if comparison.hasRun {
			used = append(used, folder)
		}
	}
	if len(used) > 0 {
		return selectOnlyFolder(used)
	}

	tables, err := t.listUsedHistories(ctx, cfg)
	if err != nil {
		t.reportUnreadHistory(err)
	}
	if len(tables) == 0 {
		return none, searchErr
	}
	return none, newMissingFilesError(tables, folders)
}

// reportUnreadHistory is silent in the status, which reports a database that it cannot read.
func (t *trial) reportUnreadHistory(err error) {
	if t.isAboutMigrations() {
		fmt.Fprintln(t.process.Stderr, "dbbot could not ask the database for its migration tool.",
			ops.ErrorMessage(err, "It did not answer."))
	}
}

// folderComparison is what a database knows of a folder.
type folderComparison struct {
	renamedTable string // has the columns of the tool's missing history; the other fields are then about this table
	hasRun       bool   // the history has some of the folder's migrations
	hasOthers    bool   // the history has migrations that the folder lacks
}

// compareWithHistory finds nothing for a folder that cannot be read, or if another tool has the name of its history.
func (t *trial) compareWithHistory(
	ctx context.Context, cfg config.Config, folder planner.Folder,
) (none folderComparison, _ error) {
	set, err := folder.Load()
	if err != nil {
		return none, nil
	}

	migrator := services.NewMigrations(t.withMigrations(cfg, folder), nil, nil, nil)
	_, found, err := migrator.ReadHistory(ctx, cfg.Databases[0].Name)
	if unreadable, ok := errors.AsType[*history.UnreadableError](err); ok && unreadable.Obstacle == history.Foreign {
		return none, nil
	}
	if err != nil {
		return none, err
	}

	if found.SimilarTable != "" && folder.Table != found.SimilarTable {
		folder.Table = found.SimilarTable
		comparison, err := t.compareWithHistory(ctx, cfg, folder)
		comparison.renamedTable = folder.Table
		return comparison, err
	}

	status := set.CompareWith(found)
	return folderComparison{
		hasRun:    len(status.Applied)+len(status.Failed) > 0,
		hasOthers: len(status.MissingFromFolder) > 0,
	}, nil
}

// adoptRenamedHistory sets the folder's table if a flag or the application's code has given the history another name.
func (t *trial) adoptRenamedHistory(
	ctx context.Context, cfg config.Config, folder planner.Folder,
) (_ planner.Folder, explanation string, _ error) {
	variable, canBeRenamed := tableVariables[folder.Tool]
	if !canBeRenamed {
		return folder, "", nil
	}

	comparison, err := t.compareWithHistory(ctx, cfg, folder)
	if err != nil || comparison.renamedTable == "" { // the question reads the history again, and reports the error
		return folder, "", nil
	}

	table := ops.PrintableName(comparison.renamedTable)
	finding := "There is no table " + folder.Tool.Definition().HistoryTable.Name
	setting := "set " + variable + "=schema.table in .env."
	if comparison.hasOthers && !comparison.hasRun {
		message := fmt.Sprintf("%s. %s looks like a history of %s, but has none of the migrations in %s.",
			finding, table, folder.Tool, ops.PrintableName(folder.Dir))
		return folder, "", terminal.NewUsageError(message, "To name their history, "+setting)
	}

	folder.Table = comparison.renamedTable
	explanation = finding + ", so dbbot reads the history in " + table + ". To use another table, " + setting + "\n"
	return folder, explanation, nil
}

// listUsedHistories returns the history tables of all known tools, except the empty ones.
func (t *trial) listUsedHistories(ctx context.Context, cfg config.Config) ([]toolhistory.Table, error) {
	d := cfg.Databases[0]
	d.MigrateURL = findDirectURL(d.URL, t.process.Env)
	cfg.Databases = []config.Database{d}

	session := services.NewMigrations(cfg, nil, nil, nil).NewSession(d.Name)
	defer session.Close()
	_, found, err := session.ReadWatchedHistory(ctx)
	return ops.Filter(found.Tables, func(h toolhistory.Table) bool { return h.IsUnread() || h.Rows.Count > 0 }), err
}

// newMissingFilesError names the tools of a database that has run none of the folders.
func newMissingFilesError(tables []toolhistory.Table, folders []planner.Folder) error {
	tools := toolhistory.State{Tables: tables}.ListTools()
	message := planner.OtherToolHistory{Tool: tables[0].Tool, Table: tables[0].Name}.Describe()
	if len(tools) > 1 {
		message = "This database has histories of " + strings.Join(tools, " and ") + "."
	}

	if len(folders) > 0 {
		message += " The database has run none of the migrations in " + joinFolderNames(folders) + "."
		return terminal.NewUsageError(message, "To use these folders anyway, run the command in one of them.")
	}

	message += " dbbot has found no migrations here that it can run."
	if _, canRun := migrations.FindRunnableTool(tools); canRun {
		return terminal.NewUsageError(message, "Run the command in your application's folder.")
	}
	return &ops.Error{
		Message: message,
		Hint:    "The status, backups and queries work without migrations.",
		Cause:   errors.Join(terminal.ExitUnknown, planner.OtherToolError{IsNamed: true}),
	}
}
