// Package models finds the columns and enum values that the models in `schema.prisma` need. Read models.go first.
// files.go finds the files of a schema, and missing.go compares it with a database.
package models

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// Column has the names that the database uses.
type Column struct {
	Schema      string // empty for the schema of the connection
	Table, Name string
	IsEnumValue bool // Table is an enum, and Name is one of its values
}

var scalarTypes = strings.Fields("String Boolean Int BigInt Float Decimal DateTime Json Bytes Unsupported")

// relation is between two models, in the order of their names.
type relation struct{ first, second, name string }

func listColumns(blocks []block) ([]Column, error) {
	types := map[string]block{}
	for _, b := range blocks {
		if b.hasRows() || b.kind == "enum" {
			types[b.name] = b
		}
	}

	columns := []Column{}
	isUsedType := map[string]bool{}
	firstLists := map[relation]string{} // the model and the field
	for _, model := range ops.Filter(blocks, block.isUsedByClient) {
		schema, table := model.findDatabaseName()

		for _, field := range model.fields {
			fieldName := model.name + "." + field[0]
			if len(field) < 2 || !slices.Contains(scalarTypes, field[1]) && types[field[1]].name == "" {
				return nil, &ops.Error{Message: "dbbot does not know the type of " + ops.PrintableName(fieldName) + "."}
			}

			other, isList := types[field[1]], slices.Index(field, "[") == 2
			switch {
			case field.has("@ignore"):
			case !other.hasRows():
				name := cmp.Or(field.findName("@map"), field[0])
				columns = append(columns, Column{Schema: schema, Table: table, Name: name})
				isUsedType[other.name] = true
			case isList && model.kind == "model":
				r := relation{min(model.name, other.name), max(model.name, other.name), field.findName("@relation")}
				firstLists[r] = cmp.Or(firstLists[r], fieldName)
				if firstLists[r] != fieldName {
					columns = append(columns, r.listJoinColumns(types[r.first])...)
				}
			}
		}
	}

	for _, b := range blocks {
		if b.kind == "enum" && isUsedType[b.name] {
			columns = append(columns, b.listEnumValues()...)
		}
	}
	return columns, nil
}

func (b block) findDatabaseName() (schema, name string) {
	return b.attributes.findName("@@schema"), cmp.Or(b.attributes.findName("@@map"), b.name)
}

func (b block) listEnumValues() (values []Column) {
	schema, enum := b.findDatabaseName()
	for _, field := range b.fields {
		name := field[0]
		if field.has("@map") {
			name = field.findName("@map") // it may be empty
		}
		values = append(values, Column{Schema: schema, Table: enum, Name: name, IsEnumValue: true})
	}
	return values
}

func (b block) hasRows() bool { return b.kind == "model" || b.kind == "view" }

func (b block) isUsedByClient() bool { return b.hasRows() && !b.attributes.has("@@ignore") }

// listJoinColumns returns the table that Prisma expects if both sides of a relation are lists.
func (r relation) listJoinColumns(first block) []Column {
	schema, table := first.attributes.findName("@@schema"), "_"+cmp.Or(r.name, r.first+"To"+r.second)
	return []Column{{Schema: schema, Table: table, Name: "A"}, {Schema: schema, Table: table, Name: "B"}}
}

// Change has the columns of the models at two commits. A side is nil if no schema was read.
type Change struct{ Before, After []Column }

// ListAdded returns each new column once, with its schema.
func (c Change) ListAdded(defaultSchema string) (added []Column) {
	isKnown := map[Column]bool{}
	for i, column := range slices.Concat(c.Before, c.After) {
		column.Schema = cmp.Or(column.Schema, defaultSchema)
		if i >= len(c.Before) && !isKnown[column] {
			added = append(added, column)
		}
		isKnown[column] = true
	}
	return added
}
