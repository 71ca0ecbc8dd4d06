package rows_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/testkit"
)

const beforeMigrationSQL = `
	CREATE TABLE users (id int PRIMARY KEY, name text, phone text, code text);
	CREATE TABLE notes (id int PRIMARY KEY, owner int REFERENCES users ON DELETE SET NULL);
	INSERT INTO users SELECT n, 'n' || n, nullif('p' || n, 'p1'), replace(n::text, '1', 'x')
		FROM generate_series(1, 9) n;
	INSERT INTO notes VALUES (1, 1)`

const (
	requiredPlanSQL = "ALTER TABLE users ADD plan text NOT NULL DEFAULT 'free';" +
		"ALTER TABLE users ALTER plan DROP DEFAULT"
	variedPlanSQL   = requiredPlanSQL + "; UPDATE users SET plan = 'plan' || id"
	renamedNameSQL  = "ALTER TABLE users RENAME name TO title;"
	requirePhoneSQL = "ALTER TABLE users ALTER phone SET NOT NULL"
)

var migrationsAfterLoss = []struct{ migration, set, want string }{
	{"ALTER TABLE users RENAME name TO title", "", "(1,n1,,x)"},
	{"ALTER TABLE users RENAME code TO tag; ALTER TABLE users ADD age int; DELETE FROM users", "", "(1,n1,,x,)"},
	{"ALTER TABLE users DROP code, ADD tag text", "", "(1,n1,,)"},
	{"ALTER TABLE users DROP name, ADD title text", "", "(1,,x,)"},
	{"ALTER TABLE users ADD title text; UPDATE users SET title = name; ALTER TABLE users DROP name", "", "(1,,x,n1)"},
	{"ALTER TABLE notes RENAME owner TO author", "", "(1,n1,,x)"},
	{"ALTER TABLE users RENAME TO people", "", "(1,n1,,x)"},
	{requiredPlanSQL, "", "plan is new and required"},
	{requiredPlanSQL, "plan = 'pro'", "(1,n1,,x,pro)"},
	{variedPlanSQL, "", "plan is new and required"},
	{variedPlanSQL, "users.plan = upper(name)", "(1,n1,,x,N1)"},
	{variedPlanSQL, "plan = phone", "plan is required now"},
	{variedPlanSQL, "plan = (SELECT 1)", "only read the row's own columns"},
	{variedPlanSQL, "plan = random()", "cannot use the value"},
	{variedPlanSQL, "plan = 1 FROM notes", "not valid SQL"},
	{variedPlanSQL, "id = 1", "cannot set id"},
	{requirePhoneSQL, "", "phone is required now"},
	{requirePhoneSQL, "phone = coalesce(phone, '-')", "(1,n1,-,x)"},
	{"ALTER TABLE users ADD CONSTRAINT digits CHECK (code <> 'x')", "", "code must meet the constraint digits"},
	{"ALTER TABLE users ALTER name TYPE varchar(9)", "", "(1,n1,,x)"},
	{"ALTER TABLE users ALTER name TYPE varchar(9) USING upper(name)", "", "name has a new type"},
	{"ALTER TABLE users ALTER name TYPE varchar(9); UPDATE users SET name = 'z' WHERE id > 4", "", "(1,n1,,x)"},
	{"ALTER TABLE users ALTER code TYPE varchar(9); UPDATE users SET code = NULL WHERE id > 4", "", "(1,n1,,x)"},
	{"ALTER TABLE users ALTER name TYPE varchar(9) USING replace(upper(name), 'N2', 'n2')", "", "name has a new type"},
	{"ALTER TABLE users ADD age int", "age = code", "age has the type integer"},
	{requiredPlanSQL + "; UPDATE users SET plan = name", "", "plan is new and required"},
	{renamedNameSQL + "UPDATE users SET title = upper(title)", "", "title was renamed"},
	{renamedNameSQL + "UPDATE users SET title = upper(title)", "title = upper(name)", "(1,N1,,x)"},
	{renamedNameSQL + "DELETE FROM users WHERE id > 2; UPDATE users SET title = 'z'", "", "title was renamed"},
	{renamedNameSQL + "UPDATE users SET title = 'z' WHERE id = 2", "", "(1,n1,,x)"},
	{"DELETE FROM users; ALTER TABLE users ALTER name TYPE varchar(1) USING right(name, 1)", "", "name has a new type"},
	{"ALTER TABLE users ALTER name TYPE int USING length(name)", "", "name has a new type"},
	{"ALTER TABLE users ALTER name TYPE int USING length(name)", "name = length(name)", "(1,2,,x)"},
	{
		"ALTER TABLE users ADD title text; UPDATE users SET title = replace(name, '9', '');" +
			"ALTER TABLE users DROP name",
		"", "title is new, and may have replaced name",
	},
}

func TestRowsReturnAfterMigrationOrPreviewNamesTheColumn(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	copied, live := newOwnedDatabase(t, beforeMigrationSQL), newOwnedDatabase(t)

	for _, tt := range migrationsAfterLoss {
		live.exec("DROP TABLE IF EXISTS notes, users, people", beforeMigrationSQL)
		from := fromcopy.Connection{Conn: copied.conn}
		const lastFileSQL = "SELECT max(relfilenode)::bigint FROM pg_class"
		live.failOnError(lastFileSQL, live.conn.QueryRow(t.Context(), lastFileSQL).Scan(&from.LastFileNode))
		live.exec("DELETE FROM users WHERE id = 1", tt.migration)

		got := live.restoreFirstUser(from, fromcopy.Selection{Table: "users", Assignments: tt.set})
		if !strings.Contains(got, tt.want) {
			t.Errorf("%s, with %q: got %s, want %s", tt.migration, tt.set, got, tt.want)
		}
	}
}

// restoreFirstUser returns the row to which the note refers, or the refusal of the preview.
func (o *ownedDatabase) restoreFirstUser(from fromcopy.Connection, selection fromcopy.Selection) string {
	o.t.Helper()
	var preview fromcopy.Preview
	err := o.read(relation.StoreResult(&preview, from.PreviewRestore(selection)))
	if refusal, isMisfit := errors.AsType[*fromcopy.MisfitError](err); isMisfit {
		return refusal.Misfits[0].Column + " " + refusal.Misfits[0].Reason
	}
	if err != nil {
		return ops.ErrorMessage(err, err.Error())
	}

	o.restoreFrom(from, selection)
	return o.readText("SELECT u::text FROM " + preview.Tables[0].Table + " u, notes n (id, owner) WHERE u.id = n.owner")
}
