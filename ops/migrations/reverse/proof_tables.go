package reverse

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// A proof may lack the rows that would show a cascade or a trigger. So it first asks the catalogue what each plain
// statement may write, at its place in the file.

// followStatements plans to save those tables too.
func (p *proof) followStatements(ctx context.Context) error {
	names, err := p.readTableNames(ctx)
	if err != nil {
		return err
	}

	filled := ops.Map(p.reverse.FilledTables, p.file.findNameAfter)
	isFollowed := map[string]bool{} // a seed file has thousands of similar statements
	for i, statement := range p.file.Script.Statements {
		write, isPlain := p.file.findPlainWrite(i)
		isSaved := slices.Contains(p.reverse.SavedStatements, i)
		similar := statement.Tag + write.TableKey()
		isFill := isOfTable(write, filled...) && !slices.ContainsFunc(p.file.byStatement[i], p.file.changesOldValues)
		if !isPlain || isFill || (isFollowed[similar] && !isSaved) {
			continue
		}
		isFollowed[similar] = true

		if err := p.runUntil(ctx, i); err != nil {
			return err
		}
		written, err := toRowStatement(statement).ListWrittenTables(ctx, p.conn)
		if err != nil {
			return err
		}
		if err := p.saveWrittenTables(i, written, names); err != nil {
			return err
		}
	}
	return nil
}

func (p *proof) readTableNames(ctx context.Context) (map[uint32]tableWrites, error) {
	s := &saver{Reverse: &Reverse{}}
	if err := s.begin(ctx, p.conn); err != nil {
		return nil, err
	}
	return s.writesBefore, p.runUntil(ctx, 0, p.resetSQL)
}

// saveWrittenTables skips the tables that the file has created, which names lacks.
func (p *proof) saveWrittenTables(statement int, written fix.WrittenTables, names map[uint32]tableWrites) error {
	listNames := func(oids []uint32) []saved.TableName {
		all := ops.Map(oids, func(oid uint32) saved.TableName { return names[oid].Name })
		return ops.Filter(all, func(name saved.TableName) bool { return p.file.Before.findTable(name) != nil })
	}
	found := listNames(written.Found)
	hidden := listNames(written.Hidden)
	if !slices.Contains(p.reverse.SavedStatements, statement) {
		hidden = append(hidden, found...)
		found = nil
	}

	// With all rows, the counters show whether the file really writes a table that cannot be saved, or that is large.
	for _, name := range hidden {
		if p.file.IsSampled || p.isPlanned(name) {
			if err := p.saveTable(name, byCopy); err != nil {
				return err
			}
		}
	}
	for _, name := range slices.Concat(found, listNames(written.Added)) {
		if err := p.saveTable(name, byStatement); err != nil && p.file.IsSampled {
			return err
		}
	}

	isUseful := false
	for i, t := range p.reverse.Tables {
		isUseful = isUseful || (t.isSavedByStatement() && slices.Contains(found, t.Name))
		if slices.Contains(listNames(written.Added), t.Name) {
			p.reverse.Tables[i].MayGetRows = true
		}
	}
	if !isUseful {
		p.reverse.stopSavingStatement(statement)
	}
	return nil
}

func (p *proof) isPlanned(name saved.TableName) bool {
	return slices.Contains(ops.Map(p.reverse.Tables, getName), name) || slices.Contains(p.reverse.FilledTables, name)
}

// saveTable plans to save the writes to a table. One that has a copy keeps it.
func (p *proof) saveTable(name saved.TableName, method savingMethod) error {
	table := p.file.Before.findTable(name)
	if table == nil {
		return newReason("It writes rows of %s, which dbbot cannot save.", name.Describe())
	}

	r := p.reverse
	planned, isPlanned := ops.Find(r.Tables, func(t SavedTable) bool { return t.Name == name })
	if isPlanned && planned.Method == byCopy {
		method = byCopy
	}
	if isPlanned && planned.IsWritten && planned.Method == method {
		return nil
	}

	r.Tables = ops.Filter(r.Tables, func(t SavedTable) bool { return t.Name != name })
	err := r.addTable(p.file, table, true, method)
	if err != nil && isPlanned {
		r.Tables = append(r.Tables, planned)
	}
	return err
}
