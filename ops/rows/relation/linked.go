package relation

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/pg/connect"
)

// LinkPageRows is how many rows one search for linked rows begins with. Without an index, each search reads the whole
// other table.
const LinkPageRows = MaxRows

// Link leads from rows of one table to the rows of another whose columns have the same values.
type Link struct {
	from, To               *Table
	fromColumns, toColumns []string
	isIndexed              bool // an index of the other table begins with its columns
}

func LinkToChildren(f ForeignKey, parent, child *Table) Link {
	return Link{from: parent, fromColumns: f.ParentColumns, To: child, toColumns: f.Columns, isIndexed: f.IsIndexed}
}

func LinkToParents(f ForeignKey, child, parent *Table) Link {
	return Link{from: child, fromColumns: f.Columns, To: parent, toColumns: f.ParentColumns, isIndexed: true}
}

// buildQuery returns a query for values of the linked rows. In fromSQL, t is the rows with which the link begins. In
// selectedSQL, t is a linked row.
func (l Link) buildQuery(fromSQL, selectedSQL, lockSQL string) (string, JoinMethod) {
	var values, comparisons []string
	for i, name := range l.fromColumns {
		values = append(values, fmt.Sprintf("%s AS value_%d", RowColumnSQL(name), i))
		equals := QualifyEquality(l.from.FindColumn(name), l.To.FindColumn(l.toColumns[i]))
		comparisons = append(comparisons, fmt.Sprintf("%s %s origin.value_%d", RowColumnSQL(l.toColumns[i]), equals, i))
	}
	originSQL := fmt.Sprintf("(SELECT %s FROM %s OFFSET 0) origin", strings.Join(values, ", "), fromSQL)
	isLinkedSQL := strings.Join(comparisons, " AND ")

	if l.isIndexed {
		const lookUpSQL = "SELECT linked.* FROM %s, LATERAL (SELECT %s FROM %s t WHERE %s OFFSET 0 %s) linked"
		return fmt.Sprintf(lookUpSQL, originSQL, selectedSQL, l.To.Name, isLinkedSQL, lockSQL), ByLookups
	}

	const scanSQL = "SELECT * FROM (SELECT %s FROM %s t WHERE EXISTS (SELECT FROM %s WHERE %s) %s) linked"
	return fmt.Sprintf(scanSQL, selectedSQL, l.To.Name, originSQL, isLinkedSQL, lockSQL), ByOneScan
}

// QualifyEquality returns the operator for the two ends of a foreign key.
func QualifyEquality(a, b *Column) string {
	if a == nil || b == nil || a.OperatorSchema != b.OperatorSchema {
		return "="
	}
	return a.QualifyOperator("=")
}

// addAddresses adds the linked rows to a set. args are the parameters of fromSQL.
func (l Link) addAddresses(
	ctx context.Context, conn *pgx.Conn, found *AddressSet, fromSQL, lockSQL string, args ...any,
) error {
	sql, method := l.buildQuery(fromSQL, AddressSQL, lockSQL)
	return found.addRows(method.Query(ctx, conn, sql, args...))
}

// addRows reads addresses.
func (a *AddressSet) addRows(rows pgx.Rows) error {
	var address RowAddress
	_, err := pgx.ForEachRow(rows, address.ScanTargets(), func() error {
		a.Add(address)
		return nil
	})
	return err
}

// LinkSearch asks for the rows that are linked to some rows.
type LinkSearch struct {
	Link
	Origins *AddressSet
	Found   AddressSet
}

// searchPage is a part of the origins of a search.
type searchPage struct {
	search  *LinkSearch
	origins []RowAddress
}

// RunLinkSearches sends several small searches in one round trip, and a large one in several.
func RunLinkSearches(ctx context.Context, conn *pgx.Conn, searches ...*LinkSearch) error {
	var pages []searchPage
	var originCount int
	for _, search := range searches {
		for origins := range SplitIntoPages(search.Origins.All(), LinkPageRows) {
			pages = append(pages, searchPage{search, origins})
			originCount += len(origins)
			if originCount < LinkPageRows {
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
	return QueryEach(ctx, conn, pages, searchPage.buildScript, func(page searchPage, rows pgx.Rows) error {
		return page.search.Found.addRows(rows)
	})
}

func (s searchPage) buildScript() string {
	fromSQL := rowsAtListedAddressesSQL(s.search.from.Name, s.origins)
	sql, method := s.search.buildQuery(fromSQL, AddressSQL, "")
	return method.buildScript(connect.MarkOwnQuery(sql))
}
