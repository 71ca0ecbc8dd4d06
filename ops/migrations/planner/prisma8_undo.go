package planner

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
)

// This file takes a migration out of the history of Prisma 8, whose own commands only go forward.

// Prisma8Undo is what the history needs to go back by one migration, even if the folder has lost its files.
// It is stored as JSON with the reverse, so keep the names of the fields.
type Prisma8Undo struct {
	From, To    string // the contracts before and after the migration
	IsCandidate bool
	Signature   *Prisma8Signature // from before the migration; nil if the application had none
}

// Prisma8Signature has the columns that a migration overwrites, besides the contract.
type Prisma8Signature struct {
	ProfileHash string
	Invariants  []string
	SignedAt    string // in ISO 8601
}

// IsOfPrisma8 is also true for a migration that only its stored reverse describes.
func (m Migration) IsOfPrisma8() bool { return m.prisma8 != nil }

// NewPrisma8Undo returns nil for the migrations of other tools. The caller adds the signature.
func (m Migration) NewPrisma8Undo() *Prisma8Undo {
	if !m.IsOfPrisma8() {
		return nil
	}
	return &Prisma8Undo{From: m.prisma8.From, To: m.prisma8.To, IsCandidate: m.Prisma8Layout().IsCandidate}
}

// WithPrisma8Undo returns a migration whose down file also takes the history back. reverse describes that file for
// Prisma's policies.
func (m Migration) WithPrisma8Undo(undo Prisma8Undo, reverse Operation) Migration {
	m.prisma8 = &prisma8Migration{
		From:            undo.From,
		To:              undo.To,
		MigrationHash:   m.Up.Sum,
		signatureBefore: undo.Signature,
		reverse:         reverse,
	}
	if !undo.IsCandidate {
		m.prisma8.FormatVersion = prisma8FileFormat
	}
	return m
}

// NewReverseOperation describes a reverse as Prisma's policies judge an operation.
func NewReverseOperation(schemaSQL string, losesData bool) Operation {
	operation := Operation{Statements: []Query{{SQL: schemaSQL}}}
	if losesData {
		operation.Class = destructiveClass
	}
	return operation
}

// ExplainForbiddenReverse returns a sentence about the migration, or "" if the policies allow its reverse.
func (p Prisma8History) ExplainForbiddenReverse(reverse Operation) string {
	forbidden := findForbidden(p.Policies, "its reverse", []Operation{reverse})
	if forbidden == "" {
		return ""
	}
	return "Prisma's policies for this database forbid " + forbidden + "."
}

// Layout returns the tables in which the migration was recorded.
func (p Prisma8Undo) Layout() Prisma8Layout {
	if p.IsCandidate {
		return candidateLayout
	}
	return finalLayout
}

// SignatureTable returns a qualified name.
func (p Prisma8Layout) SignatureTable() string { return p.marker }

// SelectSignatureSQL selects the JSON of the application's Prisma8Signature, or NULL.
func (p Prisma8Layout) SelectSignatureSQL() string {
	return `SELECT (SELECT pg_catalog.json_build_object('ProfileHash', profile_hash, 'Invariants', invariants,
		'SignedAt', ` + p.timeColumn + `) FROM ` + p.marker + ` WHERE space = 'app')`
}

// withoutPrisma8Target returns a status that depends on no path to the contract of the code. A revert may leave the
// folder without such a path, or without any migration of Prisma 8.
func (s Status) withoutPrisma8Target() Status {
	if s.Tool == Prisma8 && s.UnknownReason == nil && len(s.Faults) == 0 {
		return s
	}

	set := MigrationSet{
		Tool:       Prisma8,
		Commit:     s.set.Commit,
		Migrations: ops.Filter(s.set.Migrations, Migration.IsOfPrisma8),
	}
	return set.CompareWith(s.history)
}

// appliedNewestFirst follows the ledger, and uses its names.
func (prisma8) appliedNewestFirst(v Status) (applied []Migration) {
	for _, row := range slices.Backward(v.history.Prisma8.Ledger) {
		if row.Name != "" && !slices.Contains(Names(applied), row.Name) {
			m, _ := v.findMigrationOfLedger(row)
			m.Name = row.Name
			applied = append(applied, m)
		}
	}
	return applied
}

// completePrisma8DownSteps sets the versions that the history will have. It refuses a step unless its migration is then
// the last change of the history, and the policies allow its reverse.
func (s Status) completePrisma8DownSteps(steps []Step) ([]Step, error) {
	h := s.history.Prisma8
	for i, step := range steps {
		if err := h.checkCanUndo(step.Migration); err != nil {
			return nil, err
		}

		steps[i].From = h.currentVersion()
		h.Ledger = h.Ledger[:len(h.Ledger)-1]
		h.Markers = ops.Map(h.Markers, func(marker Prisma8Marker) Prisma8Marker {
			if marker.Space == prisma8AppSpace {
				marker.Contract = step.Migration.prisma8.From
			}
			return marker
		})
		steps[i].To = h.currentVersion()
	}
	return steps, nil
}

func (p Prisma8History) checkCanUndo(m Migration) error {
	var reason string
	switch contract := p.findMarker(prisma8AppSpace).Contract; {
	case !m.IsOfPrisma8() || p.hasFinalLayout() == m.Prisma8Layout().IsCandidate:
		reason = "Prisma has converted its history since."
	case contract != m.prisma8.To:
		reason = "Prisma has signed the database for the " + describeContract(contract) + " since."
	case len(p.Ledger) == 0 || p.Ledger[len(p.Ledger)-1].Hash != m.prisma8.MigrationHash:
		reason = "Prisma has changed the database since."
	default:
		reason = p.ExplainForbiddenReverse(m.prisma8.reverse)
	}

	if reason == "" {
		return nil
	}
	return &ops.Error{
		Message: ops.PrintableName(m.Name) + " cannot be undone. " + reason,
		Hint:    prisma8Definition.missingDownHint,
	}
}

// isAppliedOnlyBefore reports whether the ledger has a migration only from before its undo. A migration runs twice if
// another one went back in between, and an undo removes only the second row.
func (p Prisma8History) isAppliedOnlyBefore(undo UndoneMigration) bool {
	rows := ops.Filter(p.Ledger, func(row Prisma8LedgerRow) bool { return row.Name == undo.Name })
	return len(rows) > 0 && rows[len(rows)-1].At.Before(undo.At)
}

// buildPrisma8UndoEnd returns the old signature, and deletes the migration's row of the ledger. The stored contract
// stays, because Prisma only looks it up by its hash.
func buildPrisma8UndoEnd(migration Migration) []HistoryStatement {
	layout := migration.Prisma8Layout()
	ledger := layout.Schema + ".ledger"
	deleteRow := HistoryStatement{
		SQL: "DELETE FROM " + ledger + " WHERE migration_hash = $1 AND id = (SELECT pg_catalog.max(id) FROM " + ledger +
			" WHERE space = 'app')",
		Args: []any{migration.prisma8.MigrationHash},
		Rows: OneRow,
	}
	return append(buildSignatureReturn(migration.prisma8, layout), deleteRow)
}

func buildSignatureReturn(m *prisma8Migration, layout Prisma8Layout) []HistoryStatement {
	old := Prisma8Signature{ProfileHash: emptyContract}
	if m.signatureBefore != nil {
		old = *m.signatureBefore
	}
	update := HistoryStatement{
		SQL: "UPDATE " + layout.marker + ` SET core_hash = $1, profile_hash = $2,
				invariants = coalesce($3::text[], '{}'),
				` + layout.timeColumn + ` = coalesce(nullif($4, '')::timestamptz, pg_catalog.now())
			WHERE space = 'app' AND core_hash = $5`,
		Args: []any{m.From, old.ProfileHash, old.Invariants, old.SignedAt, m.To},
		Rows: OneRow,
	}
	if m.signatureBefore != nil {
		return []HistoryStatement{update}
	}

	deleteSQL := "DELETE FROM " + layout.marker + " WHERE space = 'app'"
	if layout.IsCandidate { // its row also has the policies, which somebody may have set since
		deleteSQL += " AND meta = '{}'"
	}
	return []HistoryStatement{update, {SQL: deleteSQL}}
}
