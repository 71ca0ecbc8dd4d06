package rows_test

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const notesSchemaSQL = `GRANT USAGE ON SCHEMA dbbot_migrations TO PUBLIC;
	CREATE TABLE notes (id int PRIMARY KEY, body text, tag text);
	CREATE TABLE labels (id int PRIMARY KEY, name text);
	INSERT INTO notes VALUES (1, 'one', 'a'), (2, 'two', NULL), (3, 'three', 'c');
	INSERT INTO labels VALUES (1, 'red')`

// dumpRole is the role of a team's own backups.
type dumpRole struct{ name, url string }

// newDumpRole runs grants as the superuser. They may use :reader, :group, of which the reader is a member, and :owner.
func (o *ownedDatabase) newDumpRole(grants string) dumpRole {
	o.t.Helper()
	group, _ := clustertest.NewRole(o.t, o.adminURL, "group", "")
	reader, url := clustertest.NewRole(o.t, o.adminURL, "nightly", "IN ROLE "+group)
	names := strings.NewReplacer(":reader", reader, ":group", group, ":owner", o.role)
	clustertest.Exec(o.t, o.adminURL, names.Replace(grants))
	return dumpRole{reader, url}
}

func (d dumpRole) dump(t *testing.T, flags ...string) error {
	t.Helper()
	server, err := clustertest.FindBinaries(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	programs, err := clients.FindProgramsOrNewer(server.Major)
	if err != nil {
		t.Fatal(err)
	}

	var complaint strings.Builder
	dump := exec.CommandContext(t.Context(), programs.DumpPath, append(flags, d.url)...)
	dump.Stderr = &complaint
	if err := dump.Run(); err != nil {
		return errors.Join(err, errors.New(complaint.String()))
	}
	return nil
}

func (o *ownedDatabase) canRead(role dumpRole, u saved.UndoTable) bool {
	o.t.Helper()
	return o.readText(fmt.Sprintf("SELECT has_table_privilege('%s', '%s', 'SELECT')::text", role.name, u)) == "true"
}

func (o *ownedDatabase) tryInSeries(series saved.UndoTable, sql string) error {
	limits := fix.SeriesLimits{Tables: []string{"public.notes", "public.labels"}, Rows: 20}
	statements := fix.Statements{{Node: parseStatement(o.t, sql), SQL: sql}}
	return o.change(func(u saved.UndoTable) relation.TxFunc {
		return fix.RunInSeries(u, series, limits, statements, limits.Rows, &saved.ChangeResult{})
	})
}

func (o *ownedDatabase) runInSeries(series saved.UndoTable, sql string) {
	o.t.Helper()
	o.failOnError(sql, o.tryInSeries(series, sql))
}

func newSeries() saved.UndoTable {
	return saved.UndoTable{Request: 100, RequestedAt: time.Now()}
}

func TestOwnDumpWorksAfterChangesOfRows(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const toGroup = "GRANT SELECT ON notes, labels TO :group;"
	const withPolicies = toGroup + "ALTER TABLE notes ENABLE ROW LEVEL SECURITY;"
	for name, grants := range map[string]string{
		"own privileges":       "GRANT SELECT ON notes, labels TO :reader",
		"group":                toGroup,
		"everybody":            "GRANT SELECT ON notes, labels TO PUBLIC",
		"partly through group": "GRANT SELECT ON notes TO :group; GRANT SELECT ON labels TO :reader",
		"all data":             "GRANT pg_read_all_data TO :reader",
		"bypasses policies":    withPolicies + "ALTER ROLE :reader BYPASSRLS",
		"policy for all rows":  withPolicies + "CREATE POLICY dump ON notes TO :group, :owner USING (true)",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newOwnedDatabase(t, notesSchemaSQL)
			nightly := d.newDumpRole(grants)

			_, err := d.runTogether("UPDATE notes SET body = 'new'", "DELETE FROM labels")
			d.failOnError("change", err)
			d.undoLast()
			d.runInSeries(newSeries(), "DELETE FROM notes WHERE id = 1")
			d.run("DELETE FROM notes WHERE id = 404")

			d.failOnError("dump", nightly.dump(t, "--enable-row-security"))
		})
	}
}

func TestSavedRowsAreHiddenFromRolesThatCannotReadTheirTables(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const toGroup = "GRANT SELECT ON notes, labels TO :group;"
	const withPolicies = toGroup + "ALTER TABLE notes ENABLE ROW LEVEL SECURITY;"
	for name, grants := range map[string]string{
		"one of two tables":  "GRANT SELECT ON labels TO :reader",
		"some columns":       "GRANT SELECT ON labels TO :reader; GRANT SELECT (id, tag) ON notes TO :reader",
		"closed schema":      toGroup + "REVOKE ALL ON SCHEMA public FROM PUBLIC",
		"default privileges": "ALTER DEFAULT PRIVILEGES FOR ROLE :owner GRANT SELECT ON TABLES TO :group",
		"some rows":          withPolicies + "CREATE POLICY own ON notes USING (id = 2)",
		"policy for others":  withPolicies + "CREATE POLICY own ON notes TO :owner USING (true)",
		"restrictive policy": withPolicies + `CREATE POLICY everything ON notes USING (true);
			CREATE POLICY own ON notes AS RESTRICTIVE USING (id = 2)`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newOwnedDatabase(t, notesSchemaSQL)
			reader := d.newDumpRole(grants)

			series := newSeries()
			d.runInSeries(series, "DELETE FROM labels")
			d.runInSeries(series, "DELETE FROM notes")

			if d.canRead(reader, d.last) {
				t.Error("the role can read the rows of the statement")
			}
			if d.canRead(reader, series) {
				t.Error("the role can read the rows of the series")
			}
		})
	}
}

func TestReadingSavedRowsEndsWithTheMembership(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, notesSchemaSQL)
	reader := d.newDumpRole("GRANT SELECT ON notes TO :group")
	d.run("DELETE FROM notes")

	const groupSQL = "SELECT roleid::regrole::text FROM pg_auth_members WHERE member = '%s'::regrole"
	group := d.readText(fmt.Sprintf(groupSQL, reader.name))
	clustertest.Exec(t, d.adminURL, "REVOKE "+group+" FROM "+reader.name)

	if d.canRead(reader, d.last) {
		t.Error("the former member can read the saved rows")
	}
}

func TestSavedRowsLoseAReaderWhoHasLostTheTable(t *testing.T) {
	t.Parallel()
	for change, want := range map[string]bool{
		"REVOKE SELECT ON notes FROM :group":                                     false,
		"ALTER TABLE notes RENAME TO memos; REVOKE SELECT ON memos FROM :group":  false,
		"ALTER TABLE notes ENABLE ROW LEVEL SECURITY":                            false,
		"REVOKE ALL ON notes FROM :group; GRANT SELECT (id) ON notes TO :reader": false,
		"REVOKE ALL ON notes FROM :group; GRANT SELECT ON notes TO :reader":      true,
		"REVOKE SELECT ON labels FROM :group":                                    true,
		"DROP TABLE notes":                                                       true,
	} {
		t.Run(change, func(t *testing.T) {
			t.Parallel()
			d := newOwnedDatabase(t, notesSchemaSQL)
			reader := d.newDumpRole("GRANT SELECT ON notes, labels TO :group")
			d.run("DELETE FROM notes")

			const groupSQL = "SELECT roleid::regrole::text FROM pg_auth_members WHERE member = '%s'::regrole"
			group := d.readText(fmt.Sprintf(groupSQL, reader.name))
			d.exec(strings.NewReplacer(":group", group, ":reader", reader.name).Replace(change))
			_, err := saved.RenewUndoReaders(t.Context(), d.conn)
			d.failOnError("renewal", err)

			if got := d.canRead(reader, d.last); got != want {
				t.Errorf("the role can read the saved rows: got %t, want %t", got, want)
			}
		})
	}
}

func (o *ownedDatabase) expectRenewals(want int) {
	o.t.Helper()
	got, err := saved.RenewUndoReaders(o.t.Context(), o.conn)
	o.failOnError("renewal", err)
	if got != want {
		o.t.Errorf("got %d changed tables, want %d", got, want)
	}
}

func TestRenewalGrantsOnlyValuesThatTheirTableStillHas(t *testing.T) {
	t.Parallel()
	for migration, want := range map[string]bool{
		"ALTER TABLE notes ADD more text": true,
		"ALTER TABLE notes DROP body":     false,
	} {
		t.Run(migration, func(t *testing.T) {
			t.Parallel()
			d := newOwnedDatabase(t, notesSchemaSQL)
			former := d.newDumpRole("GRANT SELECT ON notes TO :reader")
			d.run("DELETE FROM notes")
			d.exec("REVOKE SELECT ON notes FROM "+former.name, migration)
			reader := d.newDumpRole("GRANT SELECT ON ALL TABLES IN SCHEMA public TO :reader")

			d.expectRenewals(1)

			if got := d.canRead(reader, d.last); got != want {
				t.Errorf("the role can read the saved rows: got %t, want %t", got, want)
			}
		})
	}
}

// deleteAsOlderVersion deletes the notes 1 and 2, and saves them as version 1b5151a9 did for a series.
func (o *ownedDatabase) deleteAsOlderVersion() {
	o.t.Helper()
	o.last.Request++
	o.exec(fmt.Sprintf(`CREATE TABLE %[1]s (n bigint GENERATED ALWAYS AS IDENTITY, relation text NOT NULL,
			key jsonb NOT NULL, was jsonb, became jsonb, changes int NOT NULL DEFAULT 1, PRIMARY KEY (relation, key));
		INSERT INTO %[1]s (relation, key, was) VALUES
			('public.notes', '{"id": "1"}', '{"id": "1", "tag": "a", "body": "one"}'),
			('public.notes', '{"id": "2"}', '{"id": "2", "tag": null, "body": "two"}');
		DELETE FROM notes WHERE id < 3`, o.last))
}
