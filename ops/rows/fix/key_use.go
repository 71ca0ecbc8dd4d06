package fix

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// KeyUse says whether statements read nothing but the primary and foreign keys of their own tables.
type KeyUse struct {
	HasOnlyKeysInConditions bool
	HasOnlyKeysInValues     bool // that an UPDATE assigns
}

// CheckWithoutRows returns the refusals that depend on no row, so that they reveal no value.
func (s Statements) CheckWithoutRows(ctx context.Context, tx *pgx.Conn) (KeyUse, error) {
	use := KeyUse{HasOnlyKeysInConditions: true, HasOnlyKeysInValues: true}
	c := relation.NewCatalog(tx, relation.MaxRows)
	for _, statement := range s {
		own, err := statement.checkWithoutRows(ctx, c)
		if err != nil {
			return KeyUse{}, err
		}
		if _, err := tx.PgConn().Prepare(ctx, "", statement.SQL, nil); err != nil {
			return KeyUse{}, err
		}
		use.HasOnlyKeysInConditions = use.HasOnlyKeysInConditions && own.HasOnlyKeysInConditions
		use.HasOnlyKeysInValues = use.HasOnlyKeysInValues && own.HasOnlyKeysInValues
	}
	return use, nil
}

func (s Statement) checkWithoutRows(ctx context.Context, c *relation.Catalog) (use KeyUse, _ error) {
	if insert := s.Node.GetInsertStmt(); insert != nil {
		_, err := s.readInsertion(ctx, c)
		use.HasOnlyKeysInConditions = countsRowsWithoutReading(insert)
		use.HasOnlyKeysInValues = true
		return use, err
	}

	if err := s.checkNoUnfinishedBatches(ctx, c); err != nil {
		return use, err
	}
	parts := s.Split()
	if err := parts.CheckCondition(ctx, c.Conn); err != nil {
		return use, err
	}
	t, err := c.FindExistingTable(ctx, sqltree.RangeVarSQL(parts.Relation))
	if err != nil {
		return use, err
	}

	use.HasOnlyKeysInConditions = len(parts.From) == 0 && parts.With == nil && readsOnlyKeys(t, parts.Where)
	use.HasOnlyKeysInValues = readsOnlyKeys(t, parts.Assignments...)
	return use, t.CheckKeyStays(parts.SetColumns)
}

func countsRowsWithoutReading(insert *pg.InsertStmt) bool {
	query := insert.GetSelectStmt().GetSelectStmt()
	return query == nil || len(query.GetValuesLists()) > 0
}

// readsOnlyKeys is false for subqueries and functions too, because they can read anything.
func readsOnlyKeys(t *relation.Table, expressions ...*pg.Node) bool {
	keys := slices.Clone(t.KeyColumns)
	for _, reference := range t.References {
		keys = append(keys, reference.Columns...)
	}

	hasOnlyKeys := true
	for _, expression := range expressions {
		sqltree.Walk(expression, func(n *pg.Node) {
			column := n.GetColumnRef()
			isOtherColumn := column != nil && !slices.Contains(keys, sqltree.UnqualifiedName(column.GetFields()))
			if isOtherColumn || n.GetSubLink() != nil || n.GetFuncCall() != nil {
				hasOnlyKeys = false
			}
		})
	}
	return hasOnlyKeys
}
