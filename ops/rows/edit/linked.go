package edit

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/pg/connect"
)

// linkPageRows is how many rows one search for linked rows begins with. Without an index, each search reads the whole
// other table.
const linkPageRows = MaxRows

// link leads from rows of one table to the rows of another whose columns have the same values.
type link struct {
	from, to               *table
	fromColumns, toColumns []string
	isIndexed              bool // an index of the other table begins with its columns
}

func linkToChildren(f foreignKey, parent, child *table) link {
	return link{from: parent, fromColumns: f.ParentColumns, to: child, toColumns: f.Columns, isIndexed: f.IsIndexed}
}

func linkToParents(f foreignKey, child, parent *table) link {
	return link{from: child, fromColumns: f.Columns, to: parent, toColumns: f.ParentColumns, isIndexed: true}
}

// buildQuery returns a query for values of the linked rows. In fromSQL, t is the rows with which the link begins. In
// selectedSQL, t is a linked row.
func (l link) buildQuery(fromSQL, selectedSQL, lockSQL string) (string, joinMethod) {
	var values, comparisons []string
	for i, name := range l.fromColumns {
		values = append(values, fmt.Sprintf("%s AS value_%d", rowColumnSQL(name), i))
		equals := qualifyEquality(l.from.findColumn(name), l.to.findColumn(l.toColumns[i]))
		comparisons = append(comparisons, fmt.Sprintf("%s %s origin.value_%d", rowColumnSQL(l.toColumns[i]), equals, i))
	}
	originSQL := fmt.Sprintf("(SELECT %s FROM %s OFFSET 0) origin", strings.Join(values, ", "), fromSQL)
	isLinkedSQL := strings.Join(comparisons, " AND ")

	if l.isIndexed {
		const lookUpSQL = "SELECT linked.* FROM %s, LATERAL (SELECT %s FROM %s t WHERE %s OFFSET 0 %s) linked"
		return fmt.Sprintf(lookUpSQL, originSQL, selectedSQL, l.to.Name, isLinkedSQL, lockSQL), byLookups
	}

	const scanSQL = "SELECT * FROM (SELECT %s FROM %s t WHERE EXISTS (SELECT FROM %s WHERE %s) %s) linked"
	return fmt.Sprintf(scanSQL, selectedSQL, l.to.Name, originSQL, isLinkedSQL, lockSQL), byOneScan
}

// qualifyEquality returns the operator for the two ends of a foreign key.
func qualifyEquality(a, b *column) string {
	if a == nil || b == nil || a.OperatorSchema != b.OperatorSchema {
		return "="
	}
	return a.qualifyOperator("=")
}

// addAddresses adds the linked rows to a set. args are the parameters of fromSQL.
func (l link) addAddresses(
	ctx context.Context, conn *pgx.Conn, found *addressSet, fromSQL, lockSQL string, args ...any,
) error {
	sql, method := l.buildQuery(fromSQL, addressSQL, lockSQL)
	return found.addRows(method.query(ctx, conn, sql, args...))
}

// addRows reads addresses.
func (a *addressSet) addRows(rows pgx.Rows) error {
	var address rowAddress
	_, err := pgx.ForEachRow(rows, address.scanTargets(), func() error {
		a.add(address)
		return nil
	})
	return err
}

// linkSearch asks for the rows that are linked to some rows.
type linkSearch struct {
	link
	origins *addressSet
	found   addressSet
}

// searchPage is a part of the origins of a search.
type searchPage struct {
	search  *linkSearch
	origins []rowAddress
}

// runLinkSearches sends several small searches in one round trip, and a large one in several.
func runLinkSearches(ctx context.Context, conn *pgx.Conn, searches ...*linkSearch) error {
	var pages []searchPage
	var originCount int
	for _, search := range searches {
		for origins := range splitIntoPages(search.origins.all(), linkPageRows) {
			pages = append(pages, searchPage{search, origins})
			originCount += len(origins)
			if originCount < linkPageRows {
				continue
			}

			if err := runSearchPages(ctx, conn, pages); err != nil {
				return err
			}
			pages = nil
			originCount = 0
		}
	}
	return runSearchPages(ctx, conn, pages)
}

func runSearchPages(ctx context.Context, conn *pgx.Conn, pages []searchPage) error {
	return queryEach(ctx, conn, pages, searchPage.buildScript, func(page searchPage, rows pgx.Rows) error {
		return page.search.found.addRows(rows)
	})
}

func (s searchPage) buildScript() string {
	fromSQL := rowsAtListedAddressesSQL(s.search.from.Name, s.origins)
	sql, method := s.search.buildQuery(fromSQL, addressSQL, "")
	return method.buildScript(connect.MarkOwnQuery(sql))
}
