package reverse

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// dbbot's own triggers note each old and new row that the file writes, as text in a temporary table. They fire only in
// the file's session. Equal versions cancel each other, so what remains is what a row was, and what it became.

// catchesErrors finds a handler of PL/pgSQL. PostgreSQL also counts the writes that it rolls back.
var catchesErrors = lazyregexp.New(`(?i)\bexception\s+when\b`)

// allowsOwnTriggers reports whether triggers would see all changes of a table. An early copy serves for the others.
func (f fileWrites) allowsOwnTriggers(t SavedTable, table *object) bool {
	keepsColumn := func(c saved.Column) bool { return c.Name == c.NameAfter && c.TypeAfter == "" }
	keepsColumns := len(ops.Filter(t.Columns, keepsColumn)) == len(t.Columns)

	hidesWrites := slices.ContainsFunc(f.all, func(e effects.Effect) bool {
		disables := []pg.AlterTableType{pg.AlterTableType_AT_DisableTrigAll, pg.AlterTableType_AT_DisableTrigUser}
		if e.Command != nil && slices.Contains(disables, e.Command.GetSubtype()) {
			return isOfTable(e, t.Name, t.NameAfter)
		}
		mayWrite := e.WritesRows() || f.runsUnreadCode(e)
		return mayWrite && catchesErrors.MatchString(f.Script.Statements[e.Statement].Text)
	})
	return table.Facts.IsOwned && keepsColumns && !t.IsRewritten && !hidesWrites
}

func (s *saver) nameWrites(index int) string {
	return saved.NameTemporaryObject(s.table.String(), fmt.Sprint("writes", index))
}

// triggerFunctionSQL takes its name, its settings, and its body. A copy of it in another database finds no table.
const (
	triggerFunctionSQL = "CREATE /* dbbot */ FUNCTION %s() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER %s AS %s"
	triggerBodySQL     = `#variable_conflict use_column
	BEGIN
		IF SESSION_USER <> TG_ARGV[0] OR to_regclass('pg_temp.%[1]s') IS NULL THEN
			RETURN NULL;
		END IF;
		IF TG_OP <> 'INSERT' THEN
			INSERT INTO pg_temp.%[1]s SELECT -1, %[2]s FROM %[3]s t;
		END IF;
		IF TG_OP <> 'DELETE' THEN
			INSERT INTO pg_temp.%[1]s SELECT 1, %[2]s FROM %[4]s t;
		END IF;
		RETURN NULL;
	END`
)

// triggersSQL takes the table, the name, the function, and its two forms. Triggers for statements are several times
// faster, but they miss the writes through a parent, and they see those of a child.
const triggersSQL = `DECLARE
	is_inherited boolean := EXISTS (SELECT FROM pg_inherits WHERE %[1]s::regclass IN (inhrelid, inhparent));
	event text;
	tables text;
BEGIN
	EXECUTE CASE WHEN is_inherited THEN %[4]s ELSE %[5]s END;
	REVOKE ALL ON FUNCTION %[3]s FROM PUBLIC;
	FOR event, tables IN VALUES ('insert', 'NEW TABLE new_rows'), ('delete', 'OLD TABLE old_rows'),
		('update', 'OLD TABLE old_rows NEW TABLE new_rows')
	LOOP
		EXECUTE format('CREATE TRIGGER %[2]s_%%s AFTER %%1$s ON %%s %%s
			WHEN (pg_backend_pid() = %%s AND SESSION_USER = %%L) EXECUTE FUNCTION %[3]s(%%5$L)', event, %[1]s,
			CASE WHEN is_inherited THEN 'FOR EACH ROW' ELSE 'REFERENCING ' || tables END,
			pg_backend_pid(), SESSION_USER);
		EXECUTE format('ALTER TABLE ONLY %%s ENABLE ALWAYS TRIGGER %[2]s_%%s', %[1]s, event);
	END LOOP;
END`

// buildTriggersSQL returns the statement that adds the triggers. The transaction must have textSettings.
func (s *saver) buildTriggersSQL(t SavedTable, index int) string {
	name := s.nameWrites(index)
	function := saved.Schema + "." + name
	valuesSQL := joinMapped(t.listCopiedColumns(), ", ", buildOldTextSQL)
	buildFunctionSQL := func(oldSQL, newSQL string) string {
		bodySQL := ops.QuoteLiteral(fmt.Sprintf(triggerBodySQL, name, valuesSQL, oldSQL, newSQL))
		return ops.QuoteLiteral(fmt.Sprintf(triggerFunctionSQL, function, formatCurrentSettings(), bodySQL))
	}

	return saved.BuildBlockSQL(fmt.Sprintf(triggersSQL, t.Name.FormatLiteral(), name, function,
		buildFunctionSQL("(SELECT OLD.*)", "(SELECT NEW.*)"), buildFunctionSQL("old_rows", "new_rows")))
}

// formatCurrentSettings gives a function the textSettings that its transaction has.
func formatCurrentSettings() string {
	return joinMapped(slices.Sorted(maps.Keys(textSettings)), " ", func(name string) string {
		return "SET " + name + " FROM CURRENT"
	})
}

// buildWritesTableSQL creates the table that the triggers fill.
func (s *saver) buildWritesTableSQL(t SavedTable, index int) string {
	columnsSQL := joinMapped(t.listCopiedColumns(), ", ", func(c saved.Column) string {
		return c.Name + ` text COLLATE "C"`
	})
	return fmt.Sprintf("CREATE /* dbbot */ TEMPORARY TABLE %s (dbbot_sign int, %s)", s.nameWrites(index), columnsSQL)
}

// listTriggerComparisons also selects how many versions the triggers have noted.
func (s *saver) listTriggerComparisons(t SavedTable, index int) []string {
	writes := "pg_temp." + s.nameWrites(index)
	columnsSQL := strings.Join(ops.Map(t.listCopiedColumns(), getNameBefore), ", ")

	const remainingSQL = `WITH remaining AS MATERIALIZED (
		SELECT sum(dbbot_sign) AS dbbot_version, %s FROM %s GROUP BY %[1]s HAVING sum(dbbot_sign) <> 0) `
	const beforeSQL = "(SELECT * FROM remaining WHERE dbbot_version < 0)"
	const afterSQL = "(SELECT dbbot_version AS xmin, * FROM remaining WHERE dbbot_version > 0)"
	comparisonSQL := s.buildComparisonSQL(t, beforeSQL, t.buildFullJoinSQL(afterSQL))
	return []string{
		fmt.Sprintf(remainingSQL, columnsSQL, writes) + comparisonSQL,
		fmt.Sprintf("SELECT /* dbbot */ count(*) AS versions_%d FROM %s", s.findOID(t), writes),
		"DROP TABLE " + writes,
	}
}
