package probe

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// PostgreSQL checks a statement of PL/pgSQL only when it runs. Planning each one also reaches those behind conditions.
// The extension `plpgsql_check` does the same, but can crash the server, which is often the live one.

func (e *Examination) queueBodies(p *pipeline, owner Caller) {
	isPlanned := func(f catalog.Function) bool { return f.Language == "plpgsql" && !e.isOmitted(f.Name) }
	for _, f := range ops.Filter(e.Functions, isPlanned) {
		body, triggers := buildPlanningBody(f), e.triggers[f.OID]
		if !f.IsTrigger {
			triggers = []tableTrigger{{}}
		}

		for _, t := range triggers {
			if t.Table != "" && e.isOmitted(e.findRelation(t.Table).Name) {
				continue
			}

			path := e.FindSearchPath(e.options, owner.Role) + ", " + connect.QuoteIdent(f.Schema)
			if t.Table == UsersTable {
				path = authPath
			}
			s := subject{Caller: owner, table: t.Table, signature: f.Signature, isBody: true}
			e.queueProbe(p, s, "dbbot_plan_body", f.OID, t.OID, strings.TrimPrefix(path, ", "), body)
		}
	}
}

var (
	plannableStatement = lazyregexp.New(`(?i)^[\s(]*(select|insert|update|delete|merge|with|values|table)\b`)
	conflictOption     = lazyregexp.New(`(?i)#variable_conflict\s+\w+`)
	aliasDeclaration   = lazyregexp.New(`(?i)\w+\s+alias\s+for\s+[$\w]+\s*;`)
)

// guardedStatementFormat takes a statement, and the condition under which its error counts.
const guardedStatementFormat = `BEGIN %s; EXCEPTION WHEN OTHERS THEN IF %s THEN
	dbbot_errors := dbbot_errors || pg_catalog.jsonb_build_object('Code', SQLSTATE, 'Message', SQLERRM); END IF; END;
`

// noDestinationSQL raises an error that PostgreSQL finds only after it has run the statement.
const noDestinationSQL = "RAISE syntax_error USING MESSAGE = 'query has no destination for result data'"

// buildPlanningBody returns a body with the function's variables that plans its statements and runs none. It returns "" if
// the function cannot be parsed.
func buildPlanningBody(f catalog.Function) string {
	parsed, isParsed := script.ParsePLpgSQL(f.Definition)
	if !isParsed {
		return ""
	}

	var body strings.Builder
	fmt.Fprintln(&body, conflictOption.FindString(f.Definition), "\nDECLARE dbbot_plan text; dbbot_errors jsonb := '[]';")
	fmt.Fprintln(&body, "sqlstate text; sqlerrm text;", strings.Join(aliasDeclaration.FindAllString(f.Definition, -1), " "))
	for _, v := range parsed.Variables {
		fmt.Fprintln(&body, connect.QuoteIdent(v.Name), v.Type, "\n;")
	}

	body.WriteString("BEGIN\n")
	for _, q := range parsed.Queries {
		sql := strings.TrimRight(sqltree.RemoveComments(q.SQL), "; \t\r\n")
		if !plannableStatement.MatchString(sql) {
			continue
		}

		if q.LacksDestination() {
			fmt.Fprintf(&body, guardedStatementFormat, noDestinationSQL, "true")
		}

		counts := "true"
		hasInnerName := slices.ContainsFunc(parsed.InnerNames, func(name string) bool { return HasWord(sql, name) })
		if hasInnerName || q.IsInitialValue {
			counts = "SQLSTATE <> '42702'" // the real statement may be outside the scope of that variable
		}
		if slices.ContainsFunc(parsed.UnclearNames, func(name string) bool { return HasWord(sql, name) }) {
			continue
		}
		fmt.Fprintf(&body, guardedStatementFormat, "FOR dbbot_plan IN EXPLAIN (COSTS OFF) "+sql+" LOOP END LOOP", counts)

		noRows := "SELECT * FROM (" + sql + ") dbbot_query LIMIT 0"
		if q.IsReturned {
			fmt.Fprintf(&body, guardedStatementFormat, "RETURN QUERY "+noRows, "SQLSTATE = '42804'")
		}
		if q.Record != "" { // later statements need its fields
			fmt.Fprintf(&body, guardedStatementFormat, noRows+" INTO "+connect.QuoteIdent(q.Record), "false")
		}
	}
	return body.String() + "RAISE SQLSTATE 'PLAN0' USING MESSAGE = dbbot_errors; END"
}

// HasWord ignores letter case.
func HasWord(text, word string) bool {
	isFound, _ := regexp.MatchString(`(?i)(^|\W)`+regexp.QuoteMeta(word)+`(\W|$)`, text)
	return isFound
}

var (
	// catalogueCheck matches code that expects that an object may be missing.
	catalogueCheck = lazyregexp.New(`(?i)\b(to_reg\w+|information_schema|pg_(class|tables|attribute|proc|extension|namespace)|` +
		`undefined_(table|column|function|object)|invalid_schema_name)\b`)
	// tableCheck matches code of a trigger that depends on its table.
	tableCheck   = lazyregexp.New(`(?i)\btg_(table_name|relname|relid|argv|name)\b|\((new|old)\)(::\w+)?\s*\?`)
	triggerRow   = lazyregexp.New(`"(new|old)"`)
	createdTable = lazyregexp.New(`(?i)\bcreate\s+(?:\w+\s+){0,2}(?:table|view)\s+(?:if\s+not\s+exists\s+)?(?:\w+\.)?"?(\w+)`)
	quotedValue  = lazyregexp.New(`: "(.+)"$`)
)

// isBodyFault reports whether a statement that cannot be planned would fail if the function reached it. It is false if the
// function may avoid the statement for that reason. Only running the function can decide then.
func (c *Catalogue) isBodyFault(f catalog.Function, r result) bool {
	switch r.Code {
	case pgerrcode.InvalidTextRepresentation: // a constant, such as a value that its enum has lost
		value := quotedValue.FindStringSubmatch(r.Message)
		return value != nil && strings.Contains(f.Definition, "'"+value[1]+"'") && !tableCheck.MatchString(f.Definition)
	case pgerrcode.UndefinedTable, pgerrcode.UndefinedColumn, pgerrcode.UndefinedFunction, pgerrcode.InvalidSchemaName:
		if catalogueCheck.MatchString(f.Definition) {
			return false
		}
	}

	mayConcernTable := r.Code == pgerrcode.UndefinedFunction || r.Code == pgerrcode.DatatypeMismatch || triggerRow.MatchString(r.Message)
	return c.isFault(r) && !(mayConcernTable && tableCheck.MatchString(f.Definition))
}

// isCreatedByFunction reports whether the message names a table that exists only after some function has run.
func (c *Catalogue) isCreatedByFunction(message string) bool {
	return slices.ContainsFunc(c.Functions, func(f catalog.Function) bool {
		isNamed := func(found []string) bool { return HasWord(message, found[1]) }
		return slices.ContainsFunc(createdTable.FindAllStringSubmatch(f.Definition, -1), isNamed)
	})
}
