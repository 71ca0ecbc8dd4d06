// Package compare asks PostgreSQL what a migration changes for the application. It examines a scratch database before
// and after the migration, and reports the difference. Never give it the real database: it runs functions, and writes
// rows that it rolls back. Read compare.go first.
package compare

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/definition"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// Application describes the users of the real database.
type Application struct {
	probe.Options
	Workload    Workload
	NamedTables []string           // by the migration, without their schemas
	Migration   []script.Statement // nil if a file could not be parsed
	Copy        Copy               // nil if the scratch database lacks nothing, and cannot act outside
	IsGenerated bool               // dbbot has written the migration from the database, so its strings may be secret
}

// Copy is the scratch database, as far as it differs from the real one.
type Copy interface {
	// Isolate drops what could act outside the database.
	Isolate(ctx context.Context) error
	// FindMissingName returns the object that an error names if only the real database has it, otherwise "".
	FindMissingName(code, message string) string
	// ListGaps returns the objects of the application that only the real database has.
	ListGaps() []probe.Gap
}

// Report is what a migration changes for the application.
type Report struct {
	lint.Comparison

	AccessFailures []AccessFailure
	UntriedRoles   []string // the session could not act as these roles
	UntriedCode    []string // tables and functions that the probes could not try
	MissingObjects []string // for people: the copy lacks them, and the migration affects them or their users
	LostKeys       []LostKey
	Statements     StatementReport
	Restrictions   []Restriction // if no recorded statement can be planned, all of them; otherwise those that the statements may meet

	// Older code may depend on these, even if no recorded statement does.
	LostViewColumns, RequiredColumns []Object

	TablesWithNewChecks []string // the application may update their rows, which a new trigger or constraint has never met

	Definitions []definition.Change // empty if the database has real rows, whose values dynamic SQL can put into them
}

// Snapshot is the state of a scratch database at one moment.
type Snapshot struct {
	application   Application
	database      *catalog.Database
	tables        []table
	relations     map[string]catalog.Relation // by key, with partitions
	searchedNames []string                    // see listSearchedNames
	access        schema.Facts
	catalogue     *probe.Catalogue
	probes        *probe.Examination
	calls         []call    // of the functions that existed before the migration
	statements    []outcome // in the order of the workload
	untriedRoles  []string
}

// TakeSnapshot examines the database before the migration. It changes nothing.
func TakeSnapshot(ctx context.Context, conn *pgx.Conn, application Application) (*Snapshot, error) {
	s, err := takeSnapshot(ctx, conn, application, nil)
	if err != nil {
		return nil, err
	}
	return s, s.removeObsoleteStatements(ctx, conn)
}

// CompareWithPresent examines the database again, after the migration. It changes nothing.
func (s *Snapshot) CompareWithPresent(ctx context.Context, conn *pgx.Conn) (Report, error) {
	after, err := takeSnapshot(ctx, conn, s.application, s)
	if err != nil {
		return Report{}, err
	}

	changedTables := s.listChangedTables(after)
	report := Report{UntriedRoles: after.untriedRoles}
	report.MissingObjects = after.withdrawIncompleteResults(s, changedTables)
	report.Before, report.After = s.access, after.access
	report.Definitions = s.compareDefinitions(after)
	report.ActiveRoles = s.application.Workload.listActiveRoles()
	report.Findings = findDroppedData(s.tables, after.tables)

	failingCalls := listFailingCalls(s.calls, after.calls)
	report.BrokenNamedCalls = listBrokenNamedCalls(failingCalls)
	report.FunctionCallers = findFunctionCallers(s.application.Workload, failingCalls)
	s.addFailures(&report, chooseBrokenCalls(failingCalls), after.probes.ListNewFailures(s.probes))
	report.RowChanges, report.UntriedCode = after.probes.ListRowChanges(s.probes), after.probes.ListUntried(s.probes, changedTables)

	hasStatements := slices.ContainsFunc(s.statements, func(o outcome) bool { return o.wasTried && o.err == nil })
	affectedTables := slices.Clone(changedTables)
	pairs := pairTables(s.tables, after.tables)
	for _, pair := range pairs {
		if len(pair.listDroppedIndexes()) > 0 {
			affectedTables = append(affectedTables, pair.before.Name)
		}
		report.LostKeys = append(report.LostKeys, pair.lookBehindView(after.tables).findLostKeys()...)
		report.Findings = slices.Concat(report.Findings, pair.findShortSequences(), pair.compareView(after))
		report.Findings = append(report.Findings, s.findKeptRules(after, pair)...)
		report.Findings = append(report.Findings, s.findChangedDefaults(after, pair)...)
		report.Findings = append(report.Findings, pair.findOldNamesInTriggers(report.Findings)...)
		hasOtherRows := slices.ContainsFunc(report.RowChanges, func(c access.RowChange) bool { return c.Table == string(pair.before.Key) })
		if hasOtherRows || s.hasOtherAccess(after, pair.before.Key) {
			report.LiveUses = append(report.LiveUses, listLiveUses(s.application.Workload, pair.before.Key)...)
		}
		if key := pair.before.Key; after.catalogue.HasNewUpdateChecks(s.catalogue, string(key)) {
			isUpdated := slices.ContainsFunc(findTableUses(s.application.Workload, key), func(use tableUse) bool { return use.updates })
			if isUpdated || !hasStatements {
				report.TablesWithNewChecks = append(report.TablesWithNewChecks, string(key))
			}
		}
		pair.checkConcurrentRefreshes(s.application.Workload, after.statements)
		if pair.before.IsTable() {
			pair.compareAcceptedValues(&report, s.application.Workload, after.statements)
		} else {
			pair.addLostViewColumns(&report, hasStatements)
		}
	}

	report.LostIndexes = s.findLostIndexes(after, pairs)
	report.ReplacedIndexes = s.findReplacedIndexes(after, pairs)
	s.addCausesOfMissingNames(after)
	for _, key := range report.LostKeys {
		addKeyToUpsertErrors(key, s.application.Workload, after.statements)
	}

	if hasStatements {
		report.Restrictions = ops.Filter(report.Restrictions, func(r Restriction) bool { return r.IsUsed })
	}
	embeddings := findAmbiguousEmbeddings(s.tables, after.tables, s.application.Workload)
	report.Findings = append(report.Findings, embeddings...)
	report.Statements = compareStatements(s.application.Workload, s.statements, after.statements, affectedTables)
	return report, nil
}

func (s *Snapshot) compareDefinitions(after *Snapshot) []definition.Change {
	if s.application.HasRealRows {
		return nil
	}

	statements := ops.Map(s.application.Migration, func(statement script.Statement) string { return statement.Text })
	if s.application.IsGenerated {
		statements = nil
	}
	return definition.Compare(s.database, after.database, statements)
}

func (s *Snapshot) hasOtherAccess(after *Snapshot, key TableKey) bool {
	return !reflect.DeepEqual(s.access.Tables[string(key)].Access, after.access.Tables[string(key)].Access)
}

// listChangedTables returns the existing tables that the migration names or changes, without their schemas.
func (s *Snapshot) listChangedTables(after *Snapshot) (names []string) {
	for _, old := range s.tables {
		_, name := schema.SplitKey(string(old.Key))
		present, exists := ops.Find(after.tables, func(t table) bool { return t.OID == old.OID })
		isChanged := !exists || !old.hasSameStructure(present) || s.hasOtherAccess(after, old.Key)
		if isChanged || slices.Contains(s.application.NamedTables, name) {
			names = append(names, name)
		}
	}
	return names
}

// takeSnapshot repeats the calls of the earlier snapshot, which may be nil.
func takeSnapshot(ctx context.Context, conn *pgx.Conn, application Application, earlier *Snapshot) (*Snapshot, error) {
	application.SearchPaths = application.Workload.SearchPaths
	s := &Snapshot{application: application}
	var database catalog.Database
	var batch pgx.Batch
	batch.Queue("SET search_path = pg_catalog, public") // PostgreSQL writes the names of this search path without their schema
	batch.Queue("SET jit = off")
	batch.Queue(catalog.CopySQL()).QueryRow(connect.ScanInto(&database))
	if earlier != nil {
		s.calls = slices.Clone(earlier.calls)
	} else {
		batch.Queue(callsSQL).Query(connect.CollectInto(&s.calls, scanCall))
	}
	err := conn.SendBatch(ctx, &batch).Close()
	if err != nil {
		return nil, err
	}

	s.database = &database
	s.tables = listTables(&database)
	s.relations = ops.IndexBy(database.Relations, func(r catalog.Relation) string { return r.Key })
	s.access = schema.NewAccessFacts(&database)
	s.catalogue = probe.NewCatalogue(&database, application.Options)
	if earlier != nil {
		s.catalogue.KeepConditions(earlier.catalogue)
		s.searchedNames = earlier.searchedNames
	} else {
		s.catalogue.LimitToAffected(application.Migration)
		s.searchedNames = s.listSearchedNames()
	}
	s.statements = make([]outcome, len(application.Workload.Statements))
	s.untriedRoles, err = s.tryAsRoles(ctx, conn, append(s.callAttempts(), s.statementAttempts()...))
	if err == nil && earlier != nil && application.Copy != nil { // the migration may have created such objects
		err = application.Copy.Isolate(ctx)
	}
	if err != nil {
		return nil, err
	}

	s.probes, err = probe.Examine(ctx, conn.PgConn(), s.catalogue, application.Options)
	s.untriedRoles = ops.AppendNew(s.untriedRoles, s.probes.UntriedRoles...)
	return s, err
}

// TableKey is the schema and the name of a table, as the linter writes them: "public.orders".
type TableKey string

// String returns the name for people.
func (t TableKey) String() string {
	return ops.PrintableName(strings.TrimPrefix(string(t), "public."))
}

// isNamedBy is also true for the table's name without a schema.
func (t TableKey) isNamedBy(r *pg.RangeVar) bool {
	schemaName, name := schema.SplitKey(string(t))
	return r.GetRelname() == name && (r.GetSchemaname() == "" || r.GetSchemaname() == schemaName)
}

// withdrawIncompleteResults marks the statements and calls as untried whose result depends on what the copy lacks. It
// is for the snapshot after the migration, and describes the missing objects that matter for it.
func (s *Snapshot) withdrawIncompleteResults(before *Snapshot, changedTables []string) (missing []string) {
	copied := s.application.Copy
	if copied == nil {
		return nil
	}

	gaps := before.catalogue.RemoveNamesakes(copied.ListGaps())
	coverage := s.catalogue.FindCoverage(gaps, s.application.Migration, changedTables)
	failsInCopyOnly := func(sql string, o outcome) bool {
		if o.err == nil {
			return false
		}

		// A statement that has worked in the copy means another object with that name.
		name := copied.FindMissingName(o.err.Code, o.err.Message)
		return name != "" && !probe.HasWord(sql, name)
	}

	for i, o := range s.statements {
		text := s.application.Workload.Statements[i].Text
		s.statements[i].isIncomplete = coverage.MayReachGap(text)
		if failsInCopyOnly(text, o) {
			s.statements[i] = outcome{}
		}
	}
	for i, c := range s.calls {
		if failsInCopyOnly(c.sql, c.outcome) {
			s.calls[i].outcome = before.calls[i].outcome
		}
	}

	if affected := coverage.ListAffectedGaps(); len(affected) > 0 {
		return ops.Map(affected, probe.Gap.Describe)
	}
	return ops.Map(s.probes.ListMissedNames(coverage, copied.FindMissingName), ops.PrintableName)
}

// RemoveObject removes the privileges and calls of an object that is not the application's. Its name has its schema,
// and for a function its argument types.
func (r *Report) RemoveObject(name string) {
	function, _, isFunction := strings.Cut(name, "(")
	for _, facts := range []schema.Facts{r.Before, r.After} {
		delete(facts.Tables, name)
		maps.DeleteFunc(facts.Objects, func(key string, _ schema.Access) bool {
			return strings.HasSuffix(key, " "+name) || (isFunction && strings.Contains(key, " "+function+"("))
		})
	}

	r.Findings = slices.DeleteFunc(r.Findings, func(f lint.Finding) bool {
		return f.Rule == "function-dropped" && isFunction && strings.HasSuffix(function, "."+f.Name)
	})
	r.Definitions = slices.DeleteFunc(r.Definitions, func(c definition.Change) bool { return c.Key == function })
}
