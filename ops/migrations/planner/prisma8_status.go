package planner

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// Prisma8History is what a database has of Prisma 8. The zero value means nothing.
type Prisma8History struct {
	Tables   map[string][]string // by schema.name, the sorted columns of all tables that look like Prisma 8's
	Markers  []Prisma8Marker
	Ledger   []Prisma8LedgerRow // of the application, oldest first
	Policies json.RawMessage

	IsUnreadable bool   // a marker, a ledger or the policies exist, but were not read
	DeniedSchema string // of such a table, if privileges or row security are the reason
}

type Prisma8Marker struct{ Space, Contract string }

type Prisma8LedgerRow struct {
	Name, Hash string // of the migration; Name is empty for prisma db init and db update
	From, To   string
	At         time.Time

	IsBeforeUpgrade bool // the upgrade from a release candidate has changed the hashes of all files since
}

func (p Prisma8History) findMarker(space string) Prisma8Marker {
	i := slices.IndexFunc(p.Markers, func(m Prisma8Marker) bool { return m.Space == space })
	if i < 0 {
		return Prisma8Marker{Contract: emptyContract}
	}
	return p.Markers[i]
}

// currentVersion returns the name of the migration that has moved the marker last or, after other commands, the contract.
func (p Prisma8History) currentVersion() string {
	contract := p.findMarker(prisma8AppSpace).Contract
	if contract == emptyContract {
		return ""
	}
	if n := len(p.Ledger); n > 0 && p.Ledger[n-1].To == contract && p.Ledger[n-1].Name != "" {
		return p.Ledger[n-1].Name
	}
	return describeContract(contract)
}

// BeganAt reports whether all applied migrations ran after this version. A signed database begins at a contract.
func (s Status) BeganAt(version string) bool {
	ledger := s.history.Prisma8.Ledger
	return version == "" || len(ledger) > 0 && version == describeContract(ledger[0].From)
}

func describeContract(hash string) string {
	return "contract " + ops.PrintableName(hash[:min(len(hash), 7)])
}

// hasPassed reports whether the ledger leads through a contract to the marker, without going back behind that contract.
func (p Prisma8History) hasPassed(contract string) bool {
	var passed []string
	for _, row := range p.Ledger {
		if len(passed) == 0 || passed[len(passed)-1] != row.From { // prisma db sign has moved the marker
			passed = []string{row.From}
		}
		if i := slices.Index(passed, row.To); i >= 0 {
			passed = passed[:i]
		}
		passed = append(passed, row.To)
	}
	return slices.Contains(passed, contract) && passed[len(passed)-1] == p.findMarker(prisma8AppSpace).Contract
}

// checkPrisma8HasNotTakenOver is for a folder of an older Prisma. That folder stays in use after prisma db sign, until
// Prisma 8 itself changes the schema.
func (s *Status) checkPrisma8HasNotTakenOver() {
	h := s.history.Prisma8
	hasMigratedSince := len(h.Ledger) > 0 && !slices.ContainsFunc(s.history.Rows, func(row HistoryRow) bool {
		return row.Finished != nil && row.Finished.After(h.Ledger[len(h.Ledger)-1].At)
	})

	switch {
	case hasMigratedSince:
		s.CurrentVersion = cmp.Or(h.currentVersion(), s.CurrentVersion)
		s.setUnknown("Prisma 8 has migrated the database, but the folder is that of an older Prisma.",
			"Set migrations.dir to the folder of Prisma 8, which has the directory app.")
	case h.IsUnreadable || h.hasUnknownTable():
		s.setUnknown("The database has tables of Prisma 8 that dbbot cannot read.",
			"Check that the role of migrate_url may read them. Until then, run prisma migrate deploy yourself.")
	}
}

func (s *Status) setUnknown(reason, hint string) {
	s.Applied, s.Pending, s.OutOfOrder, s.Edited, s.MissingFromFolder = nil, nil, nil, nil, nil
	s.UnknownReason = &ops.Error{Message: "dbbot cannot tell which migrations are pending. " + reason, Hint: hint}
}

// compareFolderWithHistory finds the path from the marker to the target. The ledger says only what ran.
func (prisma8) compareFolderWithHistory(v *Status) {
	h := v.history.Prisma8
	v.CurrentVersion, v.history.Rows = h.currentVersion(), nil
	if !v.checkPrisma8Layout() || v.set.prisma8.target == "" {
		return
	}

	marker := h.findMarker(prisma8AppSpace)
	var hasPath bool
	v.Pending, hasPath = findShortestPath(v.set.Migrations, marker.Contract, v.set.prisma8.target)
	v.comparePrisma8Ledger()

	switch extension := v.findPendingExtension(); {
	case len(v.Faults) > 0:
	case extension != "":
		v.setUnknown("The extension "+ops.PrintableName(extension)+" must be migrated first, which dbbot does not do.", runPrisma8Yourself)
	case !hasPath && !v.isFolderOlderThan(marker):
		v.setUnknown("No migrations lead from the database's "+describeContract(marker.Contract)+" to the "+
			describeContract(v.set.prisma8.target)+" of the code.",
			"Check that the folder is up to date. Otherwise write one: prisma migration plan --from "+ops.PrintableName(marker.Contract))
	case len(v.Pending) > 0:
		v.checkPrisma8Policies(h.Policies)
	}
}

// isFolderOlderThan reports whether the folder is from an earlier commit. One that knows the marker's contract has gone back instead.
func (s *Status) isFolderOlderThan(marker Prisma8Marker) bool {
	knowsMarker := slices.ContainsFunc(s.set.Migrations, func(m Migration) bool { return m.prisma8.To == marker.Contract })
	return !knowsMarker && s.history.Prisma8.hasPassed(s.set.prisma8.target)
}

// checkPrisma8Layout reports whether dbbot knows for certain where the history is. Prisma 8.0.1 has other tables than its
// release candidate. A tool that looks for the wrong ones would run every migration again.
func (s *Status) checkPrisma8Layout() (isKnown bool) {
	const hint = "Run prisma migration status and prisma db migrate yourself. dbbot lint still checks the files."
	h := s.history.Prisma8
	formats := ops.Map(s.set.Migrations, func(m Migration) any { return m.prisma8.FormatVersion })

	switch otherTable := h.findTableOfOtherLayout(); {
	case h.DeniedSchema != "":
		s.setUnknown("dbbot's role may not read Prisma's history.",
			"Let the role of migrate_url read the tables of the schema "+ops.PrintableName(h.DeniedSchema)+".")
	case otherTable != "" || h.IsUnreadable:
		s.setUnknown("This version of Prisma 8 keeps its history in a form that dbbot does not know: "+
			ops.PrintableName(cmp.Or(otherTable, "other columns"))+".", hint)
	case slices.ContainsFunc(formats, func(format any) bool { return format != nil && format != prisma8FileFormat }):
		s.setUnknown("A migration has a formatVersion that dbbot does not know.", hint)
	case h.hasFinalLayout() && slices.Contains(formats, nil):
		s.setUnknown("The database has the tables of Prisma 8.0.1, but a migration is from a release candidate.",
			"Convert the files with Prisma's upgrade instructions.")
	case !h.hasFinalLayout() && slices.Contains(formats, prisma8FileFormat):
		s.setUnknown("Prisma 8.0.1 has not created its own tables in this database yet.",
			"Run prisma db migrate yourself once. If the database already matches the contract, run prisma db sign.")
	case s.CurrentVersion == "" && (s.history.HasApplicationTables || len(h.Ledger) > 0):
		s.setUnknown("The database has tables, but no marker of Prisma 8.", "If the database matches the contract, run prisma db sign yourself.")
	}
	return s.UnknownReason == nil
}

// comparePrisma8Ledger sets what is applied, edited and missing. A migration that was reverted can be pending again.
func (s *Status) comparePrisma8Ledger() {
	hasRun := map[string]bool{}
	for _, row := range s.history.Prisma8.Ledger {
		if row.Name == "" {
			continue
		}
		m, found := s.findMigrationOfLedger(row)
		name := cmp.Or(m.Name, row.Name)
		switch {
		case hasRun[name]:
		case !found:
			s.MissingFromFolder = append(s.MissingFromFolder, name)
		case m.Up.Sum != row.Hash && !row.IsBeforeUpgrade:
			s.Edited = append(s.Edited, name)
		}
		hasRun[name] = true
		s.history.Rows = append(s.history.Rows, HistoryRow{Name: name, Checksum: row.Hash, Finished: &row.At})
	}

	pending := Names(s.Pending)
	for _, m := range s.set.Migrations {
		switch {
		case slices.Contains(pending, m.Name):
		case hasRun[m.Name]:
			s.Applied = append(s.Applied, m)
		case m.prisma8.From == m.prisma8.To:
			s.Notes = append(s.Notes, ops.PrintableName(m.Name)+" changes no contract, so dbbot does not run it. "+
				"Prisma runs it only for a ref that demands its invariant: prisma db migrate --to REF.")
		}
	}
}

// findMigrationOfLedger prefers the hash, because a migration may have a new name.
func (s Status) findMigrationOfLedger(row Prisma8LedgerRow) (_ Migration, isFound bool) {
	if m, isFound := ops.Find(s.set.Migrations, func(m Migration) bool { return m.Up.Sum == row.Hash }); isFound {
		return m, true
	}
	return s.findMigration(row.Name)
}

func (s *Status) findPendingExtension() (spaceOrEmpty string) {
	heads := s.set.prisma8.extensionHeads
	for _, space := range slices.Sorted(maps.Keys(heads)) {
		if s.history.Prisma8.findMarker(space).Contract != heads[space] {
			return space
		}
	}
	return ""
}

// checkPrisma8Policies adds a fault if the policies of the database may forbid a pending migration.
func (s *Status) checkPrisma8Policies(text json.RawMessage) {
	operations := slices.Concat(ops.Map(s.Pending, func(m Migration) []Operation { return m.Up.Operations })...)
	if forbidden := findForbidden(text, "a pending migration", operations); forbidden != "" {
		s.Faults = append(s.Faults, "Prisma's policies for this database forbid "+forbidden+". "+
			"To let Prisma decide, run prisma db migrate yourself.")
	}
}

// findForbidden returns what the policies in text forbid of the operations, or "". subject names their file.
func findForbidden(text json.RawMessage, subject string, operations []Operation) string {
	var policies struct {
		Change         []string
		DataProtection struct{ DataLoss, AccessWidening string }
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()

	switch {
	case len(text) == 0:
		return ""
	case decoder.Decode(&policies) != nil:
		return "something that dbbot does not know"
	case policies.Change != nil && !slices.Contains(policies.Change, "migrate"):
		return "migrations"
	}

	forbidsLoss := strings.HasSuffix(policies.DataProtection.DataLoss, "forbidden")
	if forbidsLoss && slices.ContainsFunc(operations, Operation.mayLoseData) {
		return "the loss of data, which " + subject + " may cause"
	}
	forbidsAccess := strings.HasSuffix(policies.DataProtection.AccessWidening, "forbidden")
	if forbidsAccess && slices.ContainsFunc(operations, Operation.mayChangeAccess) {
		return "changes of access, which " + subject + " may make"
	}
	return ""
}

const destructiveClass = "destructive"

func (o Operation) mayLoseData() bool { return o.Class == destructiveClass }

var accessKeyword = lazyregexp.New(`(?i)\b(?:policy|row\s+level\s+security|grant|revoke|owner\s+to)\b`)

func (o Operation) mayChangeAccess() bool {
	return slices.ContainsFunc(o.Statements, func(q Query) bool { return accessKeyword.MatchString(q.SQL) })
}
