package planner

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// Status is the result of comparing a folder with a database's migration history. It also has facts that the tool itself does
// not report.
type Status struct {
	Tool Tool
	// CurrentVersion is the version (golang-migrate), the highest version (Supabase, Drizzle) or the name that was applied last (Prisma).
	// It is empty before the first migration.
	CurrentVersion string

	Applied []Migration // in the folder's order
	Pending []Migration // what the tool would apply next, in its order

	Failed            []string // somebody must repair these before anything else can run
	MissingFromFolder []string // applied, but not or no longer in the folder
	Edited            []string // the file has changed since it was applied
	// OutOfOrder are migrations that are older than applied ones, but were not applied themselves. golang-migrate will never apply
	// them. For the other tools they are pending.
	OutOfOrder   []string
	Unconfirmed  []string           // golang-migrate: older than CurrentVersion, but dbbot did not run them; maybe somebody else did
	Renamed      []RenamedMigration // pending migrations that already ran under other names
	Running      *RunningMigration  // nil if no migration is running
	Irreversible []string           // applied and pending migrations without a working down migration

	Faults, IgnoredFiles, Notes []string // of the folder and of the migration history

	// UnknownReason says why dbbot cannot tell what is applied and pending; nil if it can. Callers must not take the empty
	// lists for an answer.
	UnknownReason *ops.Error

	set         MigrationSet
	history     History
	seen        SeenFiles // the part of history.Seen that still applies
	currentName string    // for CurrentName, if it does not follow from CurrentVersion

	missingWithAccepted []string // MissingFromFolder, with those that somebody has accepted

	reversed []Migration // see WithReverses
}

// HistoryRows returns the rows of the tool's own table or, for Prisma 8, of its ledger.
func (s Status) HistoryRows() []HistoryRow { return s.history.Rows }

// HasChecksum reports whether the history says with which content an applied migration ran. golang-migrate and old
// versions of the Supabase CLI do not record that.
func (s Status) HasChecksum(m Migration) bool {
	if s.Tool.Definition().StoresOnlyVersion {
		return slices.ContainsFunc(s.history.RecordedSteps, func(step RecordedStep) bool {
			version, hasVersion := step.versionNumber()
			return hasVersion && version == m.Version && !step.Down
		})
	}

	return !slices.ContainsFunc(s.history.Rows, func(row HistoryRow) bool {
		return row.Version == s.RecordedVersion(m) && row.Checksum == ""
	})
}

// CanTellApart reports whether the history shows which of two different texts of an applied migration has run.
// Supabase's checksum ignores spacing, also in strings.
func (s Status) CanTellApart(old, edited Migration) bool {
	ignored := s.Tool.Definition().ignoredCharacters
	haveSameSum := ignored != "" &&
		bytes.Equal(removeCharacters(old.Up.SQL, ignored), removeCharacters(edited.Up.SQL, ignored))
	return s.HasChecksum(edited) && !haveSameSum
}

// BranchConflicts returns the migrations of the folder that contradict each other, with what to do in this database.
func (s Status) BranchConflicts() (sentences []string) {
	if s.set.Change != nil { // the check of its files reports only its own conflicts
		return nil
	}
	isPending := func(name string) bool { return slices.Contains(Names(s.Pending), name) }
	return ops.Map(s.set.BranchConflicts, func(c BranchConflict) string { return c.String() + " " + c.Advice(isPending) })
}

// CurrentName returns CurrentVersion, or the name of its migration if people know the tool's migrations by their names.
func (s Status) CurrentName() string {
	var current Migration
	if s.Tool.Definition().UsesNames {
		current, _ = ops.Find(s.Applied, func(m Migration) bool { return s.RecordedVersion(m) == s.CurrentVersion })
	}
	return cmp.Or(s.currentName, current.Name, s.CurrentVersion)
}

func (m MigrationSet) CompareWith(h History) Status {
	v := Status{
		Tool: m.Tool, set: m, history: h,
		Faults: slices.Clone(m.Faults), IgnoredFiles: m.IgnoredFiles, Notes: slices.Clone(m.Notes),
	}
	v.reportAndUseMisplacedHistory()
	m.Tool.Definition().compareFolderWithHistory(&v)
	v.compareSeenFiles()
	v.reportOtherTool()
	v.findRenamedMigrations()
	v.Running = h.Running
	if v.Running != nil { // the tools store the same for a running and a failed migration
		v.Failed = nil
	}
	v.missingWithAccepted = slices.Clone(v.MissingFromFolder)
	v.removeAcceptedDifferences()
	for _, migration := range m.Migrations {
		if !migration.IsReversible() {
			v.Irreversible = append(v.Irreversible, migration.Name)
		}
	}
	return v
}

// compareEachMigration compares the files with the rows of the tool's table, for tools that have a row for each migration. A
// failed migration has a dirty row, and is neither applied nor pending. newestAppliedVersion is the highest applied version, if the caller knows it already.
func (s *Status) compareEachMigration(rows map[string]HistoryRow, newestAppliedVersion string, matches func(sum string, sql []byte) bool) {
	for _, m := range s.set.Migrations {
		version := s.RecordedVersion(m)
		row, found := rows[version]
		delete(rows, version)
		switch {
		case !found:
			s.Pending = append(s.Pending, m)
			continue
		case row.Dirty:
			continue
		case row.Checksum != "" && m.Up.Sum != "" && !matches(row.Checksum, m.Up.SQL):
			s.Edited = append(s.Edited, m.Name)
		}
		s.Applied = append(s.Applied, m)
		newestAppliedVersion = max(newestAppliedVersion, version)
	}
	for name, row := range rows {
		if !row.Dirty {
			s.MissingFromFolder = append(s.MissingFromFolder, name)
		}
	}
	slices.Sort(s.MissingFromFolder)
	for _, m := range s.Pending {
		if s.RecordedVersion(m) < newestAppliedVersion {
			s.OutOfOrder = append(s.OutOfOrder, m.Name)
		}
	}
}

// findMigration finds a migration by its name or by its version. For golang-migrate, leading zeros of the version do not matter.
func (s Status) findMigration(nameOrVersion string) (Migration, bool) {
	if m, found := ops.Find(s.set.Migrations, func(m Migration) bool { return m.Name == nameOrVersion }); found {
		return m, true
	}
	version, err := strconv.ParseUint(nameOrVersion, 10, 64)
	if err == nil && s.Tool.Definition().ListsOnlyVersions {
		nameOrVersion = s.RecordedVersion(Migration{Name: nameOrVersion})
	}
	return ops.Find(s.set.Migrations, func(m Migration) bool {
		if s.Tool.Definition().StoresOnlyVersion {
			return err == nil && m.Version == version
		}
		return s.RecordedVersion(m) == nameOrVersion
	})
}

// reportAndUseMisplacedHistory reports if the migration history is not where the tool looks. If the tool's table is missing or empty,
// but another schema has such a table, reportAndUseMisplacedHistory adds a fault, since to begin with the first file could run
// everything twice.
func (s *Status) reportAndUseMisplacedHistory() {
	for _, note := range []string{s.history.MovedTableNote, s.history.MisplacedRecordNote} {
		if note != "" {
			s.Notes = append(s.Notes, note)
		}
	}
	found := slices.DeleteFunc(slices.Clone(s.history.OtherHistoryTables), func(t OtherHistoryTable) bool {
		return !s.Tool.Definition().StoresOnlyVersion && !slices.ContainsFunc(t.Rows, s.hasMigrationOf)
	})
	if similar := ops.PrintableName(s.history.SimilarTable); similar != "" {
		usual := s.Tool.Definition().HistoryTable.Name
		s.Faults = append(s.Faults, fmt.Sprintf("There is no table %s, but %s looks like a history of %s. "+
			"To continue there, set migrations.table to %[2]s. To start a new history, set it to schema.%[1]s.",
			usual, similar, s.Tool))
	}
	if len(found) == 0 {
		return
	}
	tables := ops.Map(found, func(t OtherHistoryTable) string { return t.Table })
	_, tableName, _ := strings.Cut(tables[0], ".")
	s.Faults = append(s.Faults, "There is no migration history where "+string(s.Tool)+" looks, but "+
		ops.JoinNames(tables, len(tables))+" "+ops.Plural(len(tables), "has", "have")+" one. Has the search path changed? "+
		"To continue there, set migrations.table to "+ops.PrintableName(tables[0])+". "+
		"To start a new history, set it to schema."+ops.PrintableName(tableName)+".")
	if len(found) == 1 { // people then see the status according to this table
		s.history.Rows = found[0].Rows
	}
}

// hasMigrationOf reports whether the folder has the migration of a row. Several applications often share a
// database, each with its own schema.
func (s *Status) hasMigrationOf(r HistoryRow) bool {
	return slices.ContainsFunc(s.set.Migrations, func(m Migration) bool {
		return m.Name == r.Name || s.Tool.Definition().ListsOnlyVersions && s.RecordedVersion(m) == r.Version
	})
}

// HistoryRow is a row of the tool's own table. golang-migrate has one row, with Version and Dirty. Supabase has Version, Name
// and Checksum. Prisma has all fields except Version and Dirty. If a Supabase migration fails while dbbot runs it, it gets a
// dirty HistoryRow here, although the table has no row for it.
type HistoryRow struct {
	Version string
	Dirty   bool

	Name       string
	Checksum   string
	Finished   *time.Time // nil if the migration failed or still runs
	RolledBack *time.Time
	Statements []string // Supabase: as they ran; only if the reader has asked for them
	IsUndone   bool     // goose: the row says that the version is not applied
	LacksName  bool     // Drizzle: the table has a column for the name, but this row has none

	// WrittenIn is the transaction that wrote the row, for tools that may lack checksums. It changes if the version is
	// applied again.
	WrittenIn string
}

// hasFailed reports whether Prisma refuses to continue because of this row (P3009).
func (h HistoryRow) hasFailed() bool { return h.Finished == nil && h.RolledBack == nil }

func (h HistoryRow) isApplied() bool { return h.Finished != nil && h.RolledBack == nil }

// RecordedStep is a step that dbbot ran, as dbbot recorded it in the target database.
type RecordedStep struct {
	Request int64
	Name    string
	Sum     string
	From    string // the version or name before the step; empty before the first
	Down    bool
	IsFirst bool // of its run
	At      time.Time
	Took    time.Duration

	TokenSum string // see Step.SumRecordedTokens; empty in the steps of versions up to 0.20
}

// versionNumber returns the number at the start of golang-migrate's names.
func (r RecordedStep) versionNumber() (uint64, bool) { return leadingNumber(r.Name) }

func leadingNumber(name string) (number uint64, ok bool) {
	rest := strings.TrimLeft(name, "0123456789")
	v, err := strconv.ParseUint(strings.TrimSuffix(name, rest), 10, 64)
	return v, err == nil
}

type History struct {
	Tool                 Tool
	TableMissing         bool              // the tool's table does not exist
	Rows                 []HistoryRow      // Prisma's rows are sorted by start time
	RecordedSteps        []RecordedStep    // sorted by time
	Partial              *PartialMigration // a migration that failed in dbbot and that nobody has touched since; nil if there is none
	Accepted             []AcceptedDifference
	Running              *RunningMigration   // nil if no migration is running
	OtherHistoryTables   []OtherHistoryTable // the tool's tables in other schemas, if its own table is missing or empty
	OtherTool            *OtherToolHistory   // nil unless the tool's own table is missing or empty
	SimilarTable         string              // has the columns of the tool's missing table, but another name
	MovedTableNote       string              // why the table is not where the tool looks, as a sentence
	MisplacedRecordNote  string              // why dbbot's record is among the application's tables, and how to move it; may be empty
	HasApplicationTables bool                // the schema has other tables: Prisma refuses to begin there (P3005)
	Prisma8              Prisma8History

	Seen SeenFiles // from dbbot's state database; zero unless the caller adds it
}

// OtherHistoryTable is a table of the tool in a schema in which the tool does not look.
type OtherHistoryTable struct {
	Table string // with its schema
	Rows  []HistoryRow
}

type RunningMigration struct {
	Request                            int64     // the number of dbbot's request; 0 if dbbot does not run the migration
	RequestedAt                        time.Time // distinguishes requests that have the same number
	Name                               string    // of the migration; empty if unknown
	Since                              time.Time // zero if unknown
	AppliedStatements, TotalStatements int       // TotalStatements is 0 if unknown
	Session                            string    // a description of the session that runs the migration
	Activity                           string    // a description of the session's current work; may be empty
}

// String describes the migration in a sentence, for example "0004_index is running since 11:30:05 UTC, statement 2 of 3:
// building index, 40%."
func (r RunningMigration) String() string {
	text := "A migration is running in " + r.Session
	if r.Name != "" {
		text = ops.PrintableName(r.Name) + " is running"
	}
	if !r.Since.IsZero() {
		text += " since " + r.Since.UTC().Format("15:04:05") + " UTC"
	}
	if r.TotalStatements > 0 {
		text += fmt.Sprintf(", statement %d of %d", min(r.AppliedStatements+1, r.TotalStatements), r.TotalStatements)
	}
	if r.Activity != "" {
		text += ": " + r.Activity
	}
	return text + "."
}

// PartialMigration is an up file that failed while dbbot ran its statements one by one. It exists only while the tool's own row
// is as dbbot left it, so nobody has forced, resolved or run anything since.
type PartialMigration struct {
	Name, Sum         string // Sum is the checksum of the applied statements or of the whole file
	From, To          string // the version or name before and after the migration
	AppliedStatements int    // statements that certainly ran; the next one may have had an effect, too
	TotalStatements   int
}

// matchesStartOf reports whether the file still begins with the applied statements, so that dbbot can continue after them. The
// rest may have been corrected.
func (p PartialMigration) matchesStartOf(file *File) bool {
	if !isEdited(p.Sum, file) {
		return true
	}
	sum := sha256.New()
	for statement := range bytes.SplitAfterSeq(file.SQL, []byte(";")) {
		sum.Write(statement)
		if hex.EncodeToString(sum.Sum(nil)) == p.Sum {
			return true
		}
	}
	return false
}

// findResumeStep returns the step that continues a failed migration after its last applied statement. The result is nil if no
// migration failed, if nobody knows how far it came, or if the applied part of its file has changed.
func (s Status) findResumeStep() *Step {
	partial := s.history.Partial
	if partial == nil || len(s.Failed) != 1 || len(s.Faults) > 0 {
		return nil
	}
	m, found := s.findMigration(partial.Name)
	if !found || m.Up == nil || !partial.matchesStartOf(m.Up) || s.RecordedVersion(m) != partial.To {
		return nil
	}
	return &Step{Migration: m, From: partial.From, To: partial.To, Resume: true, AppliedStatements: partial.AppliedStatements}
}

// FindResumableMigration returns the failed migration that PlanUp can continue. found is false if there is none.
func (s Status) FindResumableMigration() (partial PartialMigration, found bool) {
	if s.findResumeStep() == nil {
		return PartialMigration{}, false
	}
	return *s.history.Partial, true
}

// FindPartlyCommitted returns the resumable migration if it stopped in a statement that commits while it runs. Nobody
// knows how far that came, so a new run may change rows twice.
func (s Status) FindPartlyCommitted() (name string, found bool) {
	step := s.findResumeStep()
	if step == nil {
		return "", false
	}

	statements := step.File().Parse().Statements
	suspects := statements[min(step.AppliedStatements, len(statements)):]
	if len(statements) == s.history.Partial.TotalStatements { // otherwise an edit may have moved the statement
		suspects = suspects[:min(1, len(suspects))]
	}
	return step.Migration.Name, slices.ContainsFunc(suspects, script.Statement.MayCommitInside)
}

// CanBeginStep reports whether the database is at the point where the step begins: at the version before it or, for a resumed step,
// after the last statement that was applied.
func (s Status) CanBeginStep(step Step) bool {
	if !step.Resume {
		return s.UnknownReason == nil && len(s.Failed) == 0 && s.CurrentVersion == step.From
	}
	partial := s.history.Partial
	if partial == nil || len(s.Failed) != 1 || partial.Name != step.Migration.Name {
		return false
	}
	return partial.matchesStartOf(step.File()) && partial.To == step.To && partial.AppliedStatements == step.AppliedStatements
}
