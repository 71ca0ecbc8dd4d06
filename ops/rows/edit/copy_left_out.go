package edit

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
)

// Two kinds of rows return from a copy only if somebody asks for them: those that a request has deleted, and those with
// which one can sign in.

// DeletedKeys has the digests of the keys of deleted rows, one after the other, by the quoted names of their tables.
// It is stored, so keyDigestSQL must not change.
type DeletedKeys map[string][]byte

const keyDigestBytes = 8

// keyDigestSQL returns SQL for the digest of a key. It has no names, because a column may be renamed.
func (t *table) keyDigestSQL(textSQL func(column string) string) string {
	texts := joinWithCommas(t.KeyColumns, func(name string) string {
		if strings.HasSuffix(t.findColumn(name).Type, " with time zone") { // its text depends on a setting
			return fmt.Sprintf("((%s)::%s AT TIME ZONE 'UTC')::text", textSQL(name), t.findColumn(name).Type)
		}
		return textSQL(name)
	})

	const digestSQL = "pg_catalog.substr(pg_catalog.sha256(pg_catalog.convert_to(ARRAY[%s]::text, 'UTF8')), 1, %d)"
	return fmt.Sprintf(digestSQL, texts, keyDigestBytes)
}

// ReportDeletedKeys returns a TxFunc that runs a change of this request, and then calls report before the commit.
func (u UndoTable) ReportDeletedKeys(change TxFunc, report func(context.Context, DeletedKeys) error) TxFunc {
	return func(ctx context.Context, tx *pgx.Conn) error {
		if err := change(ctx, tx); err != nil {
			return err
		}

		keys, err := u.ReadDeletedKeys(ctx, tx)
		if err != nil {
			return err
		}
		return report(ctx, keys)
	}
}

// ReadDeletedKeys finds the rows that the request has deleted, also through foreign keys and triggers.
func (u UndoTable) ReadDeletedKeys(ctx context.Context, tx *pgx.Conn) (DeletedKeys, error) {
	c := newCatalog(tx, MaxRows)
	tables, err := u.listTables(ctx, c)
	if err != nil {
		return nil, err
	}

	deleted := DeletedKeys{}
	for _, t := range tables {
		root, err := c.readTable(ctx, t.RootOID) // a restore compares no single partitions
		if err != nil {
			return nil, err
		}

		const digestsSQL = `SELECT pg_catalog.string_agg(%s, '') FROM %s
			WHERE relation = $1 AND was IS NOT NULL AND became IS NULL`
		digestSQL := t.keyDigestSQL(func(name string) string { return "key ->> " + ops.QuoteLiteral(name) })
		var digests []byte
		if err := tx.QueryRow(ctx, fmt.Sprintf(digestsSQL, digestSQL, u), t.Name).Scan(&digests); err != nil {
			return nil, err
		}
		if len(digests) > 0 {
			deleted[root.Name] = append(deleted[root.Name], digests...)
		}
	}
	return deleted, nil
}

// Deletion is a request whose deleted rows do not return.
type Deletion struct {
	Request int64
	Keys    DeletedKeys
}

// indexDeletions returns the request that has deleted each key of the table, by the key's digest.
func (c *comparison) indexDeletions(pair *tablePair) map[[keyDigestBytes]byte]int64 {
	requests := map[[keyDigestBytes]byte]int64{}
	for _, deletion := range c.source.Deletions {
		for _, name := range ops.SortedUnique([]string{pair.copied.Name, pair.Table}) {
			for digest := range slices.Chunk(deletion.Keys[name], keyDigestBytes) {
				requests[[keyDigestBytes]byte(digest)] = deletion.Request
			}
		}
	}
	return requests
}

// leaveOutSelectedRows applies leaveOutRows to the missing and changed rows that a comparison has found.
func (c *comparison) leaveOutSelectedRows(ctx context.Context) error {
	for _, pair := range c.listComparablePairs() {
		if err := c.leaveOutRows(ctx, pair, &pair.missing); err != nil {
			return err
		}

		changedRows := pair.changed.count
		if err := c.leaveOutRows(ctx, pair, &pair.changed); err != nil {
			return err
		}
		pair.ChangedRows -= int64(changedRows - pair.changed.count)
	}
	return nil
}

// leaveOutRows removes the rows of the copy from a set that nobody has asked for.
func (c *comparison) leaveOutRows(ctx context.Context, pair *tablePair, rows *addressSet) error {
	if rows.count == 0 {
		return nil
	}

	isNamed := c.selection.Table != "" && !pair.IsRelated
	switch isSignIn := c.isSignInTable(pair.copied); {
	case isSignIn && !isNamed:
		pair.HasLeftOutSignIns = !c.isAuthTable(pair.copied) // nobody can ask for those of Supabase
		*rows = addressSet{}
		return nil
	case isSignIn && c.isAuthTable(pair.copied):
		return &ops.Error{
			Message: ops.PrintableName(pair.copied.Name) + " is not restored, because that could sign people in again.",
			Hint:    "Restore auth.users. These users can then sign in themselves.",
		}
	}
	return c.leaveOutDeletedRows(ctx, pair, rows)
}

func (c *comparison) leaveOutDeletedRows(ctx context.Context, pair *tablePair, rows *addressSet) error {
	if pair.deletingRequests == nil {
		pair.deletingRequests = c.indexDeletions(pair)
	}
	if len(pair.deletingRequests) == 0 {
		return nil
	}

	sql := fmt.Sprintf("SELECT given.part, given.address, %s FROM %s",
		pair.live.keyDigestSQL(pair.copied.rowTextSQL), rowsAtAddressesSQL(pair.copied.Name))
	for page := range splitIntoPages(rows.all(), pageRows) {
		var address rowAddress
		var digest []byte
		found := byLookups.query(ctx, c.copied.conn, sql, encodeAddresses(page)...)
		_, err := pgx.ForEachRow(found, address.scanTargets(&digest), func() error {
			request, isDeleted := pair.deletingRequests[[keyDigestBytes]byte(digest)]
			if !isDeleted {
				return nil
			}

			rows.remove(address)
			pair.deleted.add(address)
			pair.DeletedBy = ops.AppendNew(pair.DeletedBy, request)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *comparison) isSignInTable(t *table) bool {
	if c.isAuthTable(t) {
		return ownership.IsAuthSignInTable(t.Schema, t.BareName)
	}
	return ownership.IsSignInTable(t.BareName, t.writableColumns())
}
