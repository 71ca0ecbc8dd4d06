// Package snapshot reads the objects of a database with one query, and compares two such readings.
// Begin with snapshot.go. The file additions.go decides which created objects are harmless, and job_queues.go
// which differences are the work of a job queue.
package snapshot

import (
	"crypto/sha256"
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

//go:embed schema.sql
var schemaTemplateSQL string

//go:embed access.sql
var accessTemplateSQL string

//go:embed effects.sql
var effectsSQL string

var (
	schemaSQL         = buildSchemaSQL(toolhistory.HistoriesSQL(toolhistory.TableName{}))
	baselineSchemaSQL = buildSchemaSQL(toolhistory.UnrecordedHistoriesSQL())
	accessSQL         = ownershipReplacer.Replace(accessTemplateSQL)
)

var ownershipReplacer = strings.NewReplacer(
	"{schemas}", ownership.SchemasSQL, "{managed roles}", ownership.ManagedRolesSQL,
	"{relations}", ownership.RelationsSQL, "{functions}", ownership.FunctionsSQL, "{types}", ownership.TypesSQL,
	"{provider roles}", ownership.ProviderRolesSQL, "{service functions}", ownership.ServiceFunctionsSQL,
	"{untracked schemas}", ops.QuoteLiteral(ownership.LogSchema)+", "+toolhistory.Prisma8SchemaNamesSQL,
	"{history schemas}", ownership.HistorySchemaNamesSQL,
	"{temporary prefix}", ownership.TemporaryPrefix,
	"{older record}", ops.QuoteLiteral(ownership.FallbackTable),
)

func buildSchemaSQL(omittedHistoriesSQL string) string {
	return strings.ReplaceAll(ownershipReplacer.Replace(schemaTemplateSQL), "{default histories}", omittedHistoriesSQL)
}

// Schema has the objects of a database, by their kind and name: "column public.orders.note".
type Schema map[string]Object

type Object struct {
	Kind       string         `json:"kind"`
	Name       string         `json:"name"`
	Parent     string         `json:"parent,omitempty"` // the name of the table, view or type to which it belongs
	Sum        string         `json:"sum"`
	Properties map[string]any `json:"properties,omitempty"` // texts and booleans; only from QueueDifferences
	IsImplied  bool           `json:"is_implied,omitempty"` // see access.sql

	Effect      string `json:"-"` // see effects.sql; only for the present objects of QueueDifferences
	LinkedTable string `json:"-"`
}

func (o Object) Key() string { return o.Kind + " " + o.Name }

// DescribeChangeFrom returns a text such as "row security: on → off". It is empty if no property has changed.
func (o Object) DescribeChangeFrom(old Object) string {
	var changes []string
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(old.Properties)), maps.Keys(o.Properties)) {
		if before, after := old.Properties[name], o.Properties[name]; before != after {
			changes = append(changes, formatProperty(name)+": "+formatProperty(before)+" → "+formatProperty(after))
		}
	}
	return strings.Join(ops.SortedUnique(changes), ", ")
}

func formatProperty(value any) string {
	switch value {
	case true:
		return "on"
	case false:
		return "off"
	case nil:
		return "none"
	}
	return ops.PrintableName(fmt.Sprint(value))
}

// QueueRead needs a search path without the application's schemas, so that PostgreSQL writes all names with their schema.
func QueueRead(batch *pgx.Batch) Schema {
	objects := Schema{}
	batch.Queue(schemaSQL + "SELECT kind, name, parent, md5(concat(properties, definition, tuning)) FROM objects").Query(func(rows pgx.Rows) error {
		var o Object
		_, err := pgx.ForEachRow(rows, []any{&o.Kind, &o.Name, &o.Parent, &o.Sum}, func() error {
			objects[o.Key()] = o
			return nil
		})
		return err
	})
	return objects
}

// constantFormats keeps the settings of roles and databases from changing how PostgreSQL writes definitions.
var constantFormats = map[string]string{
	"TimeZone": "UTC", "DateStyle": "ISO", "IntervalStyle": "postgres",
	"extra_float_digits": "1", "bytea_output": "hex", "quote_all_identifiers": "off",
}

// prismaTablesSQL has the names of Prisma 8's own tables, if it has created them. An application may use their schema, too.
// Baselines of earlier versions contain these tables, so both sides of a comparison omit them.
const prismaTablesSQL = `(SELECT ARRAY[` + toolhistory.Prisma8TableNamesSQL + `]
	FROM columns WHERE parent = 'prisma.signatures' AND attname IN ('space', 'core_hash') HAVING count(*) = 2)`

const differencesSQL = `, present AS MATERIALIZED (
		SELECT kind, name, parent, is_implied, properties, md5(concat(properties, definition)) AS sum
		FROM (SELECT kind, name, parent, false AS is_implied, properties, definition FROM objects WHERE is_tracked
			UNION ALL SELECT * FROM access_objects) tracked
		WHERE (SELECT coalesce(to_regclass($1)::text, $1)) NOT IN (name, parent))
	SELECT value, to_json(present), coalesce(effect, ''), coalesce(linked_table, '')
	FROM jsonb_each(%s) FULL JOIN present ON key = kind || ' ' || name
		LEFT JOIN effects ON object_key = kind || ' ' || name
	WHERE value ->> 'sum' IS DISTINCT FROM sum
		AND (ARRAY[name, parent, value ->> 'name', value ->> 'parent'] && ` + prismaTablesSQL + `) IS NOT TRUE`

// difference is a row of differencesSQL.
type difference struct {
	Recorded, Present   *Object
	Effect, LinkedTable string
}

// QueueDifferences reads the application's objects that differ from recordedSQL, an expression with a Schema as jsonb.
// The server compares them, because providers charge for traffic. It needs the same search path as QueueRead.
func QueueDifferences(batch *pgx.Batch, recordedSQL, ignoredTable string) (recorded, present Schema) {
	recorded, present = Schema{}, Schema{}
	batch.Queue(connect.TransactionSettingsSQL(constantFormats))

	sql := baselineSchemaSQL + accessSQL + effectsSQL + fmt.Sprintf(differencesSQL, recordedSQL)
	batch.Queue(sql, ignoredTable).Query(func(rows pgx.Rows) error {
		pairs, err := pgx.CollectRows(rows, pgx.RowToStructByPos[difference])
		for _, pair := range pairs {
			if pair.Recorded != nil {
				recorded[pair.Recorded.Key()] = *pair.Recorded
			}
			if pair.Present != nil {
				pair.Present.Effect, pair.Present.LinkedTable = pair.Effect, pair.LinkedTable
				present[pair.Present.Key()] = *pair.Present
			}
		}
		return err
	})
	return recorded, present
}

func (s Schema) Fingerprint(omittedExtensions []string) string {
	var lines []string
	for key, o := range s {
		isOmitted := o.Kind == "extension" && slices.Contains(omittedExtensions, strings.Trim(o.Name, `"`))
		if !isOmitted {
			lines = append(lines, fmt.Sprintf("%q %s", key, o.Sum))
		}
	}
	slices.Sort(lines)
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(lines, "\n"))))
}

// Compare returns the objects that differ, in no order. It omits the parts of a created or dropped table.
func Compare(before, after Schema) (created, dropped, changed []Object) {
	for key, o := range after {
		if old, existed := before[key]; existed && old.Sum != o.Sum {
			changed = append(changed, o)
		}
	}
	return after.listMissingFrom(before), before.listMissingFrom(after), changed
}

func (s Schema) listMissingFrom(other Schema) (missing []Object) {
	for key, o := range s {
		if _, exists := other[key]; !exists && (!s.hasParentOf(o) || other.hasParentOf(o)) {
			missing = append(missing, o)
		}
	}
	return missing
}

// parentKinds are the kinds of objects to which other objects belong.
var parentKinds = []string{
	"table", "view", "materialized view", "foreign table", "type", "domain",
	"sequence", "function", "procedure", "aggregate",
}

func (s Schema) hasParentOf(o Object) bool { return s.FindParentKey(o) != "" }

// FindParentKey returns the key of the object to which o belongs, or "" if the schema lacks it.
func (s Schema) FindParentKey(o Object) string {
	for _, kind := range parentKinds {
		if parent, exists := s[kind+" "+o.Parent]; exists {
			return parent.Key()
		}
	}
	return ""
}

// CompareColumns returns, by name, true for each created column or enum value, and false for each dropped one.
// Unlike Compare, it includes those of created and dropped tables.
func CompareColumns(before, after Schema) map[string]bool {
	exists := map[string]bool{}
	for _, schema := range []Schema{before, after} {
		for key, o := range schema {
			isCompared := o.Kind == "column" || o.Kind == "enum value"
			if isCompared && before[key].Name != after[key].Name {
				_, exists[o.Name] = after[key]
			}
		}
	}
	return exists
}

// FindKeptColumns returns the columns whose definitions are the same in both schemas, by names like "Order.total".
func FindKeptColumns(before, after Schema) map[string]bool {
	isKept := map[string]bool{}
	for key, o := range after {
		if o.Kind == "column" && before[key].Sum == o.Sum {
			isKept[strings.ReplaceAll(strings.TrimPrefix(o.Name, "public."), `"`, "")] = true
		}
	}
	return isKept
}
