package models

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
)

// Comparison finds the columns and enum values of a change that a database lacks.
type Comparison struct {
	Change
	DefaultSchema string

	added []liveColumn
}

type liveColumn struct {
	Column
	QuotedName string
	Exists     bool
}

// liveColumnsSQL needs no privileges. The type name truncates long names, as in the application's statements.
const liveColumnsSQL = `SELECT c."Schema", c."Table", c."Name", c."IsEnumValue",
		pg_catalog.format('%I.%I.%I', c."Schema"::name, c."Table"::name, c."Name"::name),
		CASE WHEN c."IsEnumValue" THEN EXISTS (SELECT FROM pg_catalog.pg_enum
			JOIN pg_catalog.pg_type t ON t.oid = enumtypid JOIN pg_catalog.pg_namespace n ON n.oid = typnamespace
			WHERE (nspname, typname, enumlabel) = (c."Schema"::name, c."Table"::name, c."Name"::name))
		ELSE EXISTS (SELECT FROM pg_catalog.pg_attribute
			JOIN pg_catalog.pg_class r ON r.oid = attrelid JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
			WHERE (nspname, relname, attname) = (c."Schema"::name, c."Table"::name, c."Name"::name))
		END
	FROM pg_catalog.json_to_recordset($1::json) c ("Schema" text, "Table" text, "Name" text, "IsEnumValue" bool)`

// ReadDatabase looks for the added columns.
func (c *Comparison) ReadDatabase(ctx context.Context, conn *pgx.Conn) (err error) {
	added, _ := json.Marshal(append([]Column{}, c.ListAdded(c.DefaultSchema)...)) // it has only texts and booleans
	rows, _ := conn.Query(ctx, liveColumnsSQL, string(added))
	c.added, err = pgx.CollectRows(rows, pgx.RowToStructByPos[liveColumn])
	return err
}

// ListMissing returns texts such as "column User.phone", "table Post" and "enum value Plan.TEAM".
// existsAfterMigrations has the quoted names of the columns and values that pending migrations create or drop.
func (c *Comparison) ListMissing(existsAfterMigrations map[string]bool) (names []string) {
	isMissing := map[Column]bool{}
	for _, column := range c.added {
		exists, isChanged := existsAfterMigrations[column.QuotedName]
		if !exists && (isChanged || !column.Exists) {
			isMissing[column.Column] = true
		}
	}

	hasTable := map[string]bool{}
	for _, column := range slices.Concat(c.Before, c.After) {
		column.Schema = cmp.Or(column.Schema, c.DefaultSchema)
		if !isMissing[column] {
			hasTable[c.formatTable(column)] = true
		}
	}

	for column := range isMissing {
		whole, part := "table ", "column "
		if column.IsEnumValue {
			whole, part = "enum ", "enum value "
		}

		if table := c.formatTable(column); hasTable[table] {
			names = append(names, part+table+"."+ops.PrintableName(column.Name))
		} else {
			names = append(names, whole+table)
		}
	}
	return ops.SortedUnique(names)
}

func (c *Comparison) formatTable(column Column) string {
	if column.Schema == c.DefaultSchema {
		return ops.PrintableName(column.Table)
	}
	return ops.PrintableName(column.Schema + "." + column.Table)
}
