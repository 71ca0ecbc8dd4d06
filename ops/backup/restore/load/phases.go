package load

import (
	"context"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/access"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/backup/restore/preflight"
	"github.com/dbbot/dbbot/ops/pg/archive"
)

// The phases of a restore have the order of pg_restore, but slow entries are separate, so that several sessions can
// restore them.
const (
	PhaseBeforeRows = iota // everything that must exist before the rows
	PhaseIndexes
	phaseOthers
	phaseForeignKeys
	phaseGrants            // and comments; after the objects, because a privilege may be needed to create them
	phaseMaterializedViews // contain rows of other tables
	// The last phases begin after all rows were counted. Forced row-level security would prevent dbbot's role from
	// creating foreign keys and counting rows. An event trigger could reject later statements.
	phaseRowSecurity
	phaseEventTriggers
	PhaseCount
)

// slowKinds are the kinds of entries that take long to restore.
var slowKinds = []string{"INDEX", "CONSTRAINT", "FK CONSTRAINT", "MATERIALIZED VIEW DATA"}

func (e EntryScript) isSlow() bool { return slices.Contains(slowKinds, e.Kind) }

// PhaseOf returns the phase of an entry. isAfterRows says whether the entry follows the first data entry in the
// archive.
func PhaseOf(e *archive.Entry, isAfterRows bool) int {
	switch {
	case e.Kind == "EVENT TRIGGER" || preflight.SubjectKind(e) == "EVENT TRIGGER":
		return phaseEventTriggers
	case e.Kind == "ROW SECURITY":
		return phaseRowSecurity
	case e.Kind == "MATERIALIZED VIEW DATA":
		return phaseMaterializedViews
	case e.Kind == "ACL" || e.Kind == "DEFAULT ACL":
		return phaseGrants
	case !isAfterRows || strings.HasPrefix(e.Kind, "BLOB"):
		return PhaseBeforeRows
	case e.Kind == "INDEX" || e.Kind == "CONSTRAINT":
		return PhaseIndexes
	case e.Kind == "FK CONSTRAINT":
		return phaseForeignKeys
	case e.Kind == "COMMENT" || e.Kind == "SECURITY LABEL":
		return phaseGrants
	}
	return phaseOthers
}

// buildScriptsByPhase returns the scripts of all entries except data, by phase. tableIndexes has those indexes that need only
// the rows of one large table, by the ID of the table's data entry. Those of small tables are built in batches later.
func (r *restoreRun) buildScriptsByPhase() (phases [PhaseCount][]EntryScript, tableIndexes map[int][]EntryScript) {
	tableIndexes = map[int][]EntryScript{}
	dataEntries := map[int]int{} // IDs of the data entries, by the ID of their table
	if !r.omissions.IsScratch && r.Major > 14 &&
		strings.HasPrefix(r.archive.Source.Backup.DumpProgram, "pg_dump (PostgreSQL) 14.") {
		// Before version 15, everybody could create objects in the schema public. Dumps contain only differences from
		// the server's default.
		publicSchema := &archive.Entry{Kind: "ACL", Name: "SCHEMA public"}
		phases[phaseGrants] = append(phases[phaseGrants],
			EntryScript{Entry: publicSchema, statements: []string{"GRANT CREATE ON SCHEMA public TO PUBLIC;"}})
	}
	for _, e := range r.archive.Entries {
		if e.Kind == archive.KindTableData {
			if len(e.Dependencies) == 1 {
				dataEntries[e.Dependencies[0]] = e.ID
			}
			continue
		}
		if r.shouldOmit(e) || e.Kind == archive.KindLargeObjects {
			continue
		}
		script := r.buildEntryScript(e)
		phase := PhaseOf(e, len(dataEntries) > 0)
		phases[phase] = append(phases[phase], script)
		if script.isSlow() {
			r.buildTotal++
		}
		// An index depends on its table once for each column.
		if phase == PhaseIndexes && len(slices.Compact(slices.Clone(e.Dependencies))) == 1 {
			dataID := dataEntries[e.Dependencies[0]]
			if dataID > 0 && r.estimateScannedBytes(script) >= maxBatchBytes {
				tableIndexes[dataID] = append(tableIndexes[dataID], script)
			}
		}
	}
	return phases, tableIndexes
}

// tryRestoreEntries restores entries in their order, with the same statements as pg_restore. If PostgreSQL rejects an
// entry, that is no error, because retryEntries tries it again later.
func (r *restoreRun) tryRestoreEntries(ctx context.Context, conn *pgx.Conn, scripts []EntryScript) error {
	buildSQL := func(script EntryScript) string {
		createSQL := strings.Join(script.statements, "\n")
		return r.limitWorkersSQL() + script.placementSQL + createSQL + "\n" + script.ownerSQL
	}

	return archive.Load(ctx, conn, scripts, buildSQL, func(script EntryScript, failure error) error {
		ops.MarkCrashPoint(ctx, "filling")
		if IsServerFailure(failure) {
			return failure
		}
		if failure == nil {
			r.markRestored(script)
		}
		return nil
	})
}

func (r *restoreRun) markRestored(script EntryScript) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.restoredEntries[script.ID] = true
	if script.isSlow() {
		r.builtCount++
		if r.copiedRows >= r.totalRows {
			r.progress("building indexes and constraints", r.builtCount, r.buildTotal)
		}
	}
}

// restoreEntriesOfPhase restores entries in the order of the archive, or in all sessions if they are all slow ones. It
// returns those that PostgreSQL rejected.
func (r *restoreRun) restoreEntriesOfPhase(
	ctx context.Context, scripts []EntryScript,
) (rejected []EntryScript, _ error) {
	isRestored := func(script EntryScript) bool { return r.restoredEntries[script.ID] }
	remaining := slices.DeleteFunc(scripts, isRestored)
	needsOrder := slices.ContainsFunc(remaining, func(script EntryScript) bool { return !script.isSlow() })
	err := r.runAndAwaitWorkers(ctx, func(ctx context.Context) error {
		if needsOrder {
			return r.tryRestoreEntries(ctx, r.mainSession, remaining)
		}
		for _, batch := range splitIntoBatches(remaining, r.estimateScannedBytes) {
			r.runInIdleSession(ctx, func(conn *pgx.Conn) error { return r.tryRestoreEntries(ctx, conn, batch) })
		}
		return nil
	})
	return slices.DeleteFunc(remaining, isRestored), err
}

func (r *restoreRun) restoreAndRetryEntries(ctx context.Context, scripts []EntryScript) error {
	rejected, err := r.restoreEntriesOfPhase(ctx, scripts)
	if err != nil {
		return err
	}
	return r.retryEntries(ctx, rejected)
}

// restoreAllBeforeRowSecurity restores everything that must exist before the rows are counted.
func (r *restoreRun) restoreAllBeforeRowSecurity(
	ctx context.Context, phases [PhaseCount][]EntryScript, tableIndexes map[int][]EntryScript,
) error {
	err := r.restoreAndRetryEntries(ctx, phases[PhaseBeforeRows])
	if err == nil {
		r.applicationSearchPath, err = readApplicationSearchPath(ctx, r.mainSession,
			r.archive.Source.Backup.DatabaseProperties)
	}
	extensionData := r.findExtensionData()
	if err == nil {
		err = r.deleteExtensionRows(ctx, extensionData)
	}
	if err == nil {
		err = r.runAndAwaitWorkers(ctx, func(ctx context.Context) error { return r.copyAllData(ctx, tableIndexes, extensionData) })
	}
	if err == nil && r.selectedTables == nil {
		err = r.archive.WaitUntilFetched()
	}
	if err != nil {
		return err
	}
	recreated, err := r.retryRefusedTables(ctx, r.refusedTables)
	failed := slices.Concat(r.missingParts, recreated)
	for _, scripts := range phases[PhaseIndexes:phaseRowSecurity] {
		if err != nil {
			return err
		}
		var failedScripts []EntryScript
		failedScripts, err = r.restoreEntriesOfPhase(ctx, scripts)
		failed = append(failed, failedScripts...)
		if err == nil && !r.hasIndexes { // after the first of these phases
			r.hasIndexes = true
			recreated, err = r.retryRefusedTables(ctx, r.awaitingIndexes)
			failed = append(failed, recreated...)
		}
	}
	if err != nil {
		return err
	}
	return r.retryEntries(ctx, failed)
}

func (r *restoreRun) retryRefusedTables(
	ctx context.Context, tables []*archive.Entry,
) (recreateScripts []EntryScript, _ error) {
	for _, e := range tables {
		scripts, err := r.retryRowsDroppingObstacles(ctx, e)
		if err != nil {
			return nil, err
		}
		recreateScripts = append(recreateScripts, scripts...)
	}
	return recreateScripts, nil
}

// RestoreAndCompare restores an archive into the scratch database and compares the result with the manifest.
func RestoreAndCompare(
	ctx context.Context, s *dbserver.Scratch, a *fetch.Archive, omitted preflight.Omissions, progress ops.Progress,
) (Outcome, error) {
	if err := access.ApplySourceSettings(ctx, s, a.Source.Backup); err != nil {
		return Outcome{}, err
	}
	run, err := newRun(ctx, s, a, omitted, progress)
	if err != nil {
		return Outcome{}, err
	}
	defer run.closeSessions()
	if s.Mark.Purpose == restore.PurposeVerify {
		run.unloggedTables, run.emptyIndexes = chooseUnloggedTables(a), chooseEmptyIndexes(a)
	}
	phases, tableIndexes := run.buildScriptsByPhase()
	if err := run.restoreAllBeforeRowSecurity(ctx, phases, tableIndexes); err != nil {
		return Outcome{}, dbserver.ExplainServerError(err)
	}
	ops.MarkCrashPoint(ctx, "filled")
	restored, err := run.analyseAndReadInventory(ctx)
	if err != nil {
		return Outcome{}, err
	}
	if s.LocaleNote != "" {
		run.outcome.Notes = append(run.outcome.Notes, s.LocaleNote)
	}
	if n := len(run.unanalysedTables); n > 0 {
		tables := ops.JoinNames(run.unanalysedTables, n)
		note := "Queries may be slow until ANALYZE succeeds, which failed for " + tables + "."
		run.outcome.Notes = append(run.outcome.Notes, note)
	}
	lateEntries := 0
	for _, scripts := range phases[phaseRowSecurity:] {
		lateEntries += len(scripts)
		if err := run.restoreAndRetryEntries(ctx, scripts); err != nil {
			return Outcome{}, dbserver.ExplainServerError(err)
		}
	}
	if lateEntries > 0 { // these entries change the list of objects, but no row counts
		err = run.readInSnapshot(ctx, func(tx pgx.Tx) error {
			updated, err := inventory.Read(ctx, tx)
			updated.Tables = restored.Tables
			updated.MaterializedViews = restored.MaterializedViews
			updated.ExtensionTables = restored.ExtensionTables
			restored = updated
			return err
		})
		if err != nil {
			return Outcome{}, err
		}
	}
	isSameMajor := s.Major == a.Source.Backup.Server.Major
	expected := omitted.ExpectedInventory(a.Source.Backup.Contents, a.Entries, isSameMajor)
	run.outcome.addDifferences(omitted.FilledTables.LimitInventory(expected),
		omitted.FilledTables.LimitInventory(restored))
	run.moveOtherObjectsToNote()
	return run.outcome, nil
}
