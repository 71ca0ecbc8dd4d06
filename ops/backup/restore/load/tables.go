package load

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/access"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/backup/restore/preflight"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
)

// CopyTables restores a backup into a scratch database, with all objects. It restores the rows of all tables if they
// fit, because triggers may use any table, and otherwise those of the selected ones. It reads the archive only up to the last
// of these tables, and needs no space for it on dbbot's machine. Errors are *ops.Error or the cause of ctx.
func CopyTables(
	ctx context.Context, s restore.Source, t restore.Target, selection scratchdb.TableSelection,
) (c scratchdb.Copy, err error) {
	defer func() { err = restore.WithContextCause(ctx, err) }()
	if s.LacksIdentity() {
		return c, &ops.Error{Message: "dbbot has no key that opens the backup.", Hint: "Set backup.identity or DBBOT_AGE_IDENTITY."}
	}
	address, fault := connect.ParseAddress(t.URL)
	if fault != nil {
		return c, fault.ErrorFor("The address of the restore server")
	}
	server, err := dbserver.Connect(ctx, t, dbserver.ApplicationName(t, s.Backup.ID))
	if err != nil {
		return c, err
	}
	defer func() {
		if err != nil {
			server.Close()
		}
	}()
	server.TryCleanUpOrphanedRestores(ctx)
	s.IsReadOnce = true
	a, err := fetch.StartArchive(ctx, s, func(string, int64, int64) {})
	if err != nil {
		return c, explainDamage(err)
	}
	defer a.Close()
	tables, err := chooseTableData(ctx, server, s.Backup, a.Entries, selection)
	if err != nil {
		return c, err
	}
	d, err := server.CreateScratchDatabase(ctx, s.Backup, "", restore.PurposeRehearsal)
	if err != nil {
		return c, err
	}
	if err := restoreTables(ctx, d, a, tables); err != nil {
		return c, errors.Join(explainDamage(err), d.Drop(ctx))
	}
	ops.MarkCrashPoint(ctx, "copied")
	login := connect.Login{User: address.User, Password: address.Password(), Database: d.Name}
	return scratchdb.Copy{
		URL: address.URLForLogin(login), EmptyTables: listOmittedTables(a.Entries, tables),
		Drop: func(ctx context.Context) error {
			defer server.Close()
			return d.Drop(ctx)
		},
	}, nil
}

// explainDamage describes damage of the backup as a sentence. It returns other errors unchanged.
func explainDamage(err error) error {
	problems, other := restore.SplitDamage(err)
	if other != nil || err == nil {
		return other
	}
	return &ops.Error{Message: "The backup cannot be read. " + strings.Join(problems, " "), Hint: "Verify it: /db backup verify.", Cause: err}
}

// restoreTables restores everything except for owners, privileges, event triggers, large objects, and the rows of other tables.
func restoreTables(ctx context.Context, s *dbserver.Scratch, a *fetch.Archive, tables map[int]bool) error {
	omitted, err := preflight.FindOmissions(ctx, s.Server, a.Source.Backup)
	if err == nil {
		err = access.ApplySourceSettings(ctx, s, a.Source.Backup)
	}
	if err != nil {
		return err
	}
	omitted.IsScratch = true
	run, err := newRun(ctx, s, a, omitted, func(string, int64, int64) {})
	if err != nil {
		return err
	}
	defer run.closeSessions()
	run.selectedTables = tables
	phases, tableIndexes := run.buildScriptsByPhase()
	err = run.restoreAllBeforeRowSecurity(ctx, phases, tableIndexes)
	if err == nil {
		err = run.runAndAwaitWorkers(ctx, run.analyseTables)
	}
	if err == nil {
		err = run.restoreAndRetryEntries(ctx, phases[phaseRowSecurity])
	}
	if err == nil && len(run.outcome.IncompleteTables) > 0 {
		return &ops.Error{Message: run.outcome.IncompleteTables[0], Hint: "Verify the backup: /db backup verify."}
	}
	return dbserver.ExplainServerError(err)
}

// chooseTableData returns the data entries of all tables or, if these do not fit, of the selected ones.
func chooseTableData(
	ctx context.Context, s *dbserver.Server, b backup.Backup, entries []*archive.Entry,
	selection scratchdb.TableSelection,
) (map[int]bool, error) {
	all := map[int]bool{}
	for _, e := range entries {
		if e.Kind == archive.KindTableData {
			all[e.ID] = true
		}
	}
	if preflight.CheckRoomForTables(ctx, s, b, entries, all, selection.MaxBytes) == nil {
		return all, nil
	}

	isUsed := selection.IsUsed
	selection.IsUsed = func(schema, name string) bool { // the history says which migrations the rows have missed
		return isUsed(schema, name) || b.IsRecord(backup.Table{Schema: schema, Name: name})
	}
	selected := selectTableData(entries, selection)
	return selected, preflight.CheckRoomForTables(ctx, s, b, entries, selected, selection.MaxBytes)
}

// listOmittedTables returns the tables whose data entries were not chosen, with their schema.
func listOmittedTables(entries []*archive.Entry, chosen map[int]bool) (tables []string) {
	for _, e := range entries {
		if e.Kind == archive.KindTableData && !chosen[e.ID] {
			tables = append(tables, e.Schema+"."+e.Name)
		}
	}
	return tables
}

// selectTableData returns the data entries of the selected tables, by ID. It follows the dependencies in the archive's table of contents:
// from views to tables, from parents to partitions, and along foreign keys.
func selectTableData(entries []*archive.Entry, selection scratchdb.TableSelection) map[int]bool {
	byID, selected := map[int]*archive.Entry{}, map[int]bool{}
	for _, e := range entries {
		byID[e.ID] = e
		if isRelation(e) && selection.IsUsed(e.Schema, e.Name) {
			selected[e.ID] = true
		}
	}
	for hasGrown := true; hasGrown; {
		count := len(selected)
		for _, e := range entries {
			selectPartsOfRelation(e, byID, selected)
		}
		hasGrown = len(selected) > count
	}
	used := maps.Clone(selected)
	for _, e := range entries {
		if e.Kind != "FK CONSTRAINT" {
			continue
		}
		tables := findTablesOfConstraint(e, byID)
		isOwnTable := func(t *archive.Entry) bool {
			return t.Schema == e.Schema && strings.HasPrefix(e.Name, t.Name+" ")
		}
		isSelected := slices.ContainsFunc(tables, func(t *archive.Entry) bool {
			return used[t.ID] && (isOwnTable(t) || selection.WithReferringTables)
		})
		for _, t := range tables {
			selected[t.ID] = selected[t.ID] || isSelected
		}
	}
	data := map[int]bool{}
	for _, e := range entries {
		isSelected := func(id int) bool { return selected[id] }
		if e.Kind == archive.KindTableData && slices.ContainsFunc(e.Dependencies, isSelected) {
			data[e.ID] = true
		}
	}
	return data
}

func isRelation(e *archive.Entry) bool {
	return slices.Contains([]string{"TABLE", "VIEW", "MATERIALIZED VIEW"}, e.Kind)
}

// selectPartsOfRelation selects the relations that a selected view reads, and the partitions and children of a selected table.
func selectPartsOfRelation(e *archive.Entry, byID map[int]*archive.Entry, selected map[int]bool) {
	isView := isRelation(e) && e.Kind != "TABLE"
	for _, id := range e.Dependencies {
		other := byID[id]
		switch {
		case other == nil || !isRelation(other):
		case isView && selected[e.ID]:
			selected[id] = true
		case e.Kind == "TABLE" && selected[id]:
			selected[e.ID] = true
		case e.Kind == "TABLE ATTACH" && slices.ContainsFunc(e.Dependencies, func(id int) bool { return selected[id] }):
			selected[id] = true
		}
	}
}

// findTablesOfConstraint returns the tables that a foreign key connects. It may depend on the referenced table only through its primary key.
func findTablesOfConstraint(e *archive.Entry, byID map[int]*archive.Entry) (tables []*archive.Entry) {
	for _, id := range e.Dependencies {
		switch other := byID[id]; {
		case other == nil:
		case other.Kind == "TABLE":
			tables = append(tables, other)
		case other.Kind == "CONSTRAINT" || other.Kind == "INDEX":
			tables = append(tables, findTablesOfConstraint(other, byID)...)
		}
	}
	return tables
}
