package restore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/archive"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/postgres/scratchdb"
)

// CopyTables restores a backup into a scratch database, with all objects. It restores the rows of all tables if they
// fit, because triggers may use any table, and otherwise those of the selected ones. It reads the archive only up to the last
// of these tables, and needs no space for it on dbbot's machine. Errors are *ops.Error or the cause of ctx.
func CopyTables(ctx context.Context, s Source, t Target, selection scratchdb.TableSelection) (c scratchdb.Copy, err error) {
	defer func() { err = withContextCause(ctx, err) }()
	if s.lacksIdentity() {
		return c, &ops.Error{Message: "dbbot has no key that opens the backup.", Hint: "Set backup.identity or DBBOT_AGE_IDENTITY."}
	}
	address, fault := connect.ParseAddress(t.URL)
	if fault != nil {
		return c, fault.ErrorFor("The address of the restore server")
	}
	server, err := connectServer(ctx, t, t.applicationName(s.Backup.ID))
	if err != nil {
		return c, err
	}
	defer func() {
		if err != nil {
			server.close()
		}
	}()
	server.tryCleanUpOrphanedRestores(ctx)
	s.isReadOnce = true
	a, err := s.startFetchingArchive(ctx, func(string, int64, int64) {})
	if err != nil {
		return c, explainDamage(err)
	}
	defer a.close()
	tables, err := server.chooseTableData(ctx, s.Backup, a.Entries, selection)
	if err != nil {
		return c, err
	}
	d, err := server.createScratchDatabase(ctx, s.Backup, "", purposeRehearsal)
	if err != nil {
		return c, err
	}
	if err := d.restoreTables(ctx, a, tables); err != nil {
		return c, errors.Join(explainDamage(err), d.drop(ctx))
	}
	ops.MarkCrashPoint(ctx, "copied")
	login := connect.Login{User: address.User, Password: address.Password(), Database: d.name}
	return scratchdb.Copy{
		URL: address.URLForLogin(login), EmptyTables: listOmittedTables(a.Entries, tables),
		Drop: func(ctx context.Context) error {
			defer server.close()
			return d.drop(ctx)
		},
	}, nil
}

// explainDamage describes damage of the backup as a sentence. It returns other errors unchanged.
func explainDamage(err error) error {
	problems, other := splitDamage(err)
	if other != nil || err == nil {
		return other
	}
	return &ops.Error{Message: "The backup cannot be read. " + strings.Join(problems, " "), Hint: "Verify it: /db backup verify.", Cause: err}
}

// restoreTables restores everything except for owners, privileges, event triggers, large objects, and the rows of other tables.
func (s *scratchDatabase) restoreTables(ctx context.Context, a *archiveInput, tables map[int]bool) error {
	omitted, err := s.findOmissions(ctx, a.source.Backup)
	if err == nil {
		err = s.applySourceSettings(ctx, a.source.Backup)
	}
	if err != nil {
		return err
	}
	omitted.isScratch = true
	run, err := s.newRun(ctx, a, omitted, func(string, int64, int64) {})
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
	if err == nil && len(run.outcome.incompleteTables) > 0 {
		return &ops.Error{Message: run.outcome.incompleteTables[0], Hint: "Verify the backup: /db backup verify."}
	}
	return explainServerError(err)
}

// chooseTableData returns the data entries of all tables or, if these do not fit, of the selected ones.
func (s *server) chooseTableData(
	ctx context.Context, b backup.Backup, entries []*archive.Entry, selection scratchdb.TableSelection,
) (map[int]bool, error) {
	all := map[int]bool{}
	for _, e := range entries {
		if e.Kind == archive.KindTableData {
			all[e.ID] = true
		}
	}
	if s.checkRoomForTables(ctx, b, entries, all, selection.MaxBytes) == nil {
		return all, nil
	}

	selected := selectTableData(entries, selection)
	return selected, s.checkRoomForTables(ctx, b, entries, selected, selection.MaxBytes)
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

// checkRoomForTables refuses tables that are too large for the server's disk or for the limit of the selection.
func (s *server) checkRoomForTables(
	ctx context.Context, b backup.Backup, entries []*archive.Entry, tables map[int]bool, maxBytes int64,
) error {
	var size int64
	for _, e := range entries {
		i := slices.IndexFunc(b.Contents.Tables, func(t backup.Table) bool { return t.Schema == e.Schema && t.Name == e.Name })
		if tables[e.ID] && i >= 0 {
			size += b.Contents.Tables[i].Bytes
		}
	}
	if maxBytes > 0 && size > maxBytes {
		return &ops.Error{
			Message: fmt.Sprintf("The tables have %s, and a copy may have at most %s.", ops.Bytes(size), ops.Bytes(maxBytes)),
			Hint:    "Measure it on a staging database.",
		}
	}
	preview := Preview{Current: CurrentState{NeededBytes: rewriteFactor * size}}
	if err := s.checkConnectionsAndReadSpace(ctx, b, &preview); err != nil {
		return err
	}
	preview.addSpaceShortage(s.target.ReplacesLive)
	return preview.FaultsError()
}

// rewriteFactor is how much space a table may need compared to its size: for itself, its indexes, and a second version of both.
const rewriteFactor = 3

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
