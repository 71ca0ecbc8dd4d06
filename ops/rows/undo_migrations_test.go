package rows_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
)

const (
	notesSQL       = "SELECT string_agg(t::text, ' ' ORDER BY t::text) FROM notes t"
	deleteNotesSQL = "DELETE FROM notes WHERE id < 3"
	updateNotesSQL = "UPDATE notes SET body = 'new', tag = 'x' WHERE id < 3"
	unclearColumn  = "cannot tell whether the column"
)

// migratedUndo is an undo after a migration.
type migratedUndo struct {
	migration string
	rows      string // of notes afterwards
	changes   string // as formatColumnChanges returns them
	refusal   string // a part of the error, instead of the other two
}

func undoRestores(migration, rows, changes string) migratedUndo {
	return migratedUndo{migration: migration, rows: rows, changes: changes}
}

func undoRefuses(migration, refusal string) migratedUndo {
	return migratedUndo{migration: migration, refusal: refusal}
}

// formatColumnChanges returns "-tag:1 body>text +more" for a dropped, a renamed and an added column.
func formatColumnChanges(tables []saved.ColumnChanges) string {
	var parts []string
	for _, changes := range tables {
		for _, column := range changes.Omitted {
			parts = append(parts, fmt.Sprintf("-%s:%d", column.Name, column.Values))
		}
		for _, rename := range changes.Renamed {
			parts = append(parts, rename.Old+">"+rename.New)
		}
		for _, name := range changes.Added {
			parts = append(parts, "+"+name)
		}
	}
	return strings.Join(parts, " ")
}

func (o *ownedDatabase) expectUndo(want migratedUndo) {
	o.t.Helper()
	if want.refusal != "" {
		err := o.read(relation.StoreResult(new(saved.UndoPreview),
			saved.Undo{Of: o.last, OverwritesEdits: true}.Preview))
		if got := ops.ErrorMessage(err, fmt.Sprint(err)); !strings.Contains(got, want.refusal) {
			o.t.Errorf("got the error %q, want one with %q", got, want.refusal)
		}
		return
	}

	preview, _ := o.undoLast()
	if got := o.readText(notesSQL); got != want.rows {
		o.t.Errorf("got the rows %s, want %s", got, want.rows)
	}
	if got := formatColumnChanges(preview.ColumnChanges); got != want.changes {
		o.t.Errorf("got the changes %q, want %q", got, want.changes)
	}
}

// testUndoAfter runs each migration in a database of its own, after change. Semicolons separate its transactions.
func testUndoAfter(t *testing.T, change func(*ownedDatabase), tests ...migratedUndo) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, test := range tests {
		t.Run(test.migration, func(t *testing.T) {
			t.Parallel()
			d := newOwnedDatabase(t, notesSchemaSQL)
			change(d)
			for action := range strings.SplitSeq(test.migration, "; ") {
				if action == "restore" {
					d.recreateAsFromDump()
				} else {
					d.exec("ALTER TABLE notes " + action)
				}
			}
			d.expectUndo(test)
		})
	}
}

// recreateAsFromDump does what a restore does to the undo table and to notes: new OIDs, and no gaps between numbers.
func (o *ownedDatabase) recreateAsFromDump() {
	o.t.Helper()
	for _, table := range []string{o.last.String(), "public.notes"} {
		schema, name, _ := strings.Cut(table, ".")
		comment := o.readText("SELECT quote_nullable(obj_description('" + table + "'::regclass))")
		o.exec(fmt.Sprintf(`CREATE TABLE %[1]s.restored (LIKE %[1]s.%[2]s INCLUDING ALL);
			INSERT INTO %[1]s.restored OVERRIDING SYSTEM VALUE TABLE %[1]s.%[2]s;
			DROP TABLE %[1]s.%[2]s;
			ALTER TABLE %[1]s.restored RENAME TO %[2]s;
			COMMENT ON TABLE %[1]s.%[2]s IS %[3]s`, schema, name, comment))
	}
}

func TestDeletedRowsReturnWithTheColumnsThatRemain(t *testing.T) {
	const allRows = "(1,one,a) (2,two,) (3,three,c)"
	testUndoAfter(t, func(d *ownedDatabase) { d.run(deleteNotesSQL) },
		undoRestores("DROP tag", "(1,one) (2,two) (3,three)", "-tag:1"),
		undoRestores("DROP tag, DROP body", "(1) (2) (3)", "-tag:1 -body:2"),
		undoRestores("RENAME body TO text", allRows, "body>text"),
		undoRestores("RENAME id TO number", allRows, "id>number"),
		undoRestores("RENAME body TO x; RENAME tag TO body; RENAME x TO tag", allRows, "body>tag tag>body"),
		undoRestores("DROP body; RENAME tag TO body", "(1,a) (2,) (3,c)", "-body:2 tag>body"),
		undoRestores("DROP tag; ADD tag int DEFAULT 7", "(1,one,7) (2,two,7) (3,three,7)", "-tag:1 +tag"),
		undoRestores("RENAME tag TO old; ADD tag text", "(1,one,a,) (2,two,,) (3,three,c,)", "tag>old +tag"),
		undoRefuses("DROP tag; ADD kind int NOT NULL DEFAULT 1; ALTER kind DROP DEFAULT", "is new and required"),
		undoRefuses("DROP id; ADD id serial PRIMARY KEY", "no longer has the key"),
	)
}

func TestUpdateIsUndoneInTheColumnsThatRemain(t *testing.T) {
	testUndoAfter(t, func(d *ownedDatabase) { d.run(updateNotesSQL) },
		undoRestores("DROP tag", "(1,one) (2,two) (3,three)", "-tag:1"),
		undoRestores("DROP tag, DROP body", "(1) (2) (3)", "-tag:1 -body:2"),
		undoRestores("RENAME tag TO kind; RENAME id TO number", "(1,one,a) (2,two,) (3,three,c)", "tag>kind"),
		undoRestores("DROP tag; ADD tag text DEFAULT 'x'", "(1,one,x) (2,two,x) (3,three,x)", "-tag:1"),
	)
}

func TestInsertIsUndoneAfterColumnsHaveChanged(t *testing.T) {
	testUndoAfter(t, func(d *ownedDatabase) { d.run("INSERT INTO notes VALUES (4, 'four', 'd')") },
		undoRestores("DROP tag; RENAME body TO text; RENAME id TO number", "(1,one) (2,two) (3,three)", ""),
	)
}

func TestUndoAfterARestoreRefusesWhatMayBeARename(t *testing.T) {
	testUndoAfter(t, func(d *ownedDatabase) { d.run(deleteNotesSQL) },
		undoRestores("restore", "(1,one,a) (2,two,) (3,three,c)", ""),
		undoRestores("restore; DROP body", "(1,a) (2,) (3,c)", "-body:2"),
		undoRefuses("restore; RENAME body TO text", unclearColumn),
		undoRefuses("RENAME body TO text; restore", unclearColumn),
		undoRefuses("DROP body; RENAME tag TO body; restore", unclearColumn),
		undoRefuses("RENAME tag TO old; ADD tag text; restore", unclearColumn),
		undoRefuses("RENAME body TO text; ADD more int; restore; DROP more", unclearColumn),
	)
}

func TestUndoOfOlderVersionRefusesWhatMayBeARename(t *testing.T) {
	testUndoAfter(t, (*ownedDatabase).deleteAsOlderVersion,
		undoRestores("DROP tag", "(1,one) (2,two) (3,three)", "-tag:1"),
		undoRestores("ALTER tag SET DEFAULT 'x'; ADD more int", "(1,one,a,) (2,two,,) (3,three,c,)", "+more"),
		undoRefuses("RENAME tag TO kind", unclearColumn),
		undoRefuses("DROP tag; ADD kind text", unclearColumn),
		undoRefuses("DROP tag; ADD tag text", unclearColumn),
		undoRefuses("DROP body; RENAME tag TO body", unclearColumn),
		undoRefuses("RENAME tag TO old; ADD tag text", unclearColumn),
	)
}

func TestUpdateOfOlderVersionNeedsItsChangedColumns(t *testing.T) {
	updateAsOlderVersion := func(d *ownedDatabase) {
		d.run("UPDATE notes SET body = 'new'")
		d.exec("COMMENT ON TABLE " + d.last.String() + " IS NULL")
	}
	testUndoAfter(t, updateAsOlderVersion,
		undoRestores("DROP tag", "(1,one) (2,two) (3,three)", ""),
		undoRefuses("RENAME body TO text", unclearColumn),
		undoRefuses("DROP tag; RENAME body TO tag", unclearColumn),
	)
}

func TestEmptyColumnIsOmittedAfterARestore(t *testing.T) {
	testUndoAfter(t, func(d *ownedDatabase) { d.run("DELETE FROM notes WHERE id = 2") },
		undoRestores("DROP tag; restore", "(1,one) (2,two) (3,three)", "-tag:0"),
		undoRefuses("RENAME tag TO kind; restore", unclearColumn),
	)
}

func TestOmittedValuesAreOnlyThoseOfReturningRows(t *testing.T) {
	insertAgain := func(d *ownedDatabase) {
		d.run(deleteNotesSQL)
		d.exec("INSERT INTO notes VALUES (1, 'one', 'a')")
	}
	testUndoAfter(t, insertAgain, undoRestores("DROP body", "(1,a) (2,) (3,c)", "-body:1"))
}

func TestSeriesIsUndoneAcrossADroppedColumn(t *testing.T) {
	runSeries := func(d *ownedDatabase) {
		series := newSeries()
		d.runInSeries(series, updateNotesSQL)
		d.exec("ALTER TABLE notes DROP tag")
		d.runInSeries(series, "DELETE FROM notes WHERE id = 3")
		d.last = series
	}
	testUndoAfter(t, runSeries, undoRestores("RENAME body TO text", "(1,one) (2,two) (3,three)", "-tag:1 body>text"))
}

func TestSeriesRefusesAStatementAfterARename(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, notesSchemaSQL)
	series := newSeries()
	d.runInSeries(series, deleteNotesSQL)
	d.exec("ALTER TABLE notes RENAME body TO text")

	err := d.tryInSeries(series, "DELETE FROM notes")
	if got := ops.ErrorMessage(err, ""); !strings.Contains(got, "renamed or replaced during the series") {
		t.Errorf("got the error %q, want a refusal", got)
	}

	d.last = series
	d.expectUndo(undoRestores("", "(1,one,a) (2,two,) (3,three,c)", "body>text"))
}

func TestRelatedRowsReturnAfterTheirKeysWereRenamed(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, accountsSchemaSQL)
	_, err := d.runTogether("DELETE FROM members", "DELETE FROM users WHERE id = 2")
	d.failOnError("delete", err)
	d.exec("ALTER TABLE users RENAME id TO number", "ALTER TABLE members RENAME user_id TO person")
	before := d.readState()

	_, done := d.undoLast()
	const want = "1 members, 1 users, 2 orders"
	if got := formatTables(done.Tables); got != want {
		t.Errorf("got the restored rows %s, want %s", got, want)
	}

	d.exec("ALTER TABLE orders RENAME id TO number")
	d.undoLast()
	d.expectState("after the undo of the undo", before)
}
