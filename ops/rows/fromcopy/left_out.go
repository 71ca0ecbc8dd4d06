package fromcopy

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// Two kinds of rows return from a copy only if somebody asks for them: those that a request has deleted, and those with
// which one can sign in.

// DeletedKeys has the digests of the keys of deleted rows, one after the other, by the quoted names of their tables.
// It is stored, so keyDigestSQL must not change.
type DeletedKeys map[string][]byte

const keyDigestBytes = 8

// keyDigestSQL returns SQL for the digest of a key. It has no names, because a column may be renamed.
func keyDigestSQL(t *relation.Table, textSQL func(column string) string) string {
	texts := relation.JoinWithCommas(t.KeyColumns, func(name string) string {
		if strings.HasSuffix(t.FindColumn(name).Type, " with time zone") { // its text depends on a setting
			return fmt.Sprintf("((%s)::%s AT TIME ZONE 'UTC')::text", textSQL(name), t.FindColumn(name).Type)
		}
		return textSQL(name)
	})

	const digestSQL = "pg_catalog.substr(pg_catalog.sha256(pg_catalog.convert_to(ARRAY[%s]::text, 'UTF8')), 1, %d)"
	return fmt.Sprintf(digestSQL, texts, keyDigestBytes)
}

// ReportDeletedKeys returns a TxFunc that runs a change of this request, and then calls report before the commit.
func ReportDeletedKeys(
	u saved.UndoTable, change relation.TxFunc, report func(context.Context, DeletedKeys) error,
) relation.TxFunc {
	return func(ctx context.Context, tx *pgx.Conn) error {
		if err := change(ctx, tx); err != nil {
			return err
		}

		keys, err := ReadDeletedKeys(ctx, tx, u)
		if err != nil {
			return err
		}
		return report(ctx, keys)
	}
}

// ReadDeletedKeys finds the rows that the request has deleted, also through foreign keys and triggers.
func ReadDeletedKeys(ctx context.Context, tx *pgx.Conn, u saved.UndoTable) (DeletedKeys, error) {
	c := relation.NewCatalog(tx, relation.MaxRows)
	tables, err := u.ListTables(ctx, c)
	if err != nil {
		return nil, err
	}

	deleted := DeletedKeys{}
	for _, t := range tables {
		root, err := c.ReadTable(ctx, t.RootOID) // a restore compares no single partitions
		if err != nil {
			return nil, err
		}

		const digestsSQL = `SELECT pg_catalog.string_agg(%s, '') FROM %s
			WHERE relation = $1 AND was IS NOT NULL AND became IS NULL`
		digestSQL := keyDigestSQL(t, func(name string) string { return "key ->> " + ops.QuoteLiteral(name) })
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

		changedRows := pair.changed.Count
		if err := c.leaveOutRows(ctx, pair, &pair.changed); err != nil {
			return err
		}
		pair.ChangedRows -= int64(changedRows - pair.changed.Count)
	}
	return nil
}

// leaveOutRows removes the rows of the copy from a set that nobody has asked for.
func (c *comparison) leaveOutRows(ctx context.Context, pair *tablePair, rows *relation.AddressSet) error {
	if rows.Count == 0 {
		return nil
	}

	isNamed := c.selection.Table != "" && !pair.IsRelated
	switch isSignIn := c.isSignInTable(pair.copied); {
	case isSignIn && !isNamed:
		pair.HasLeftOutSignIns = !c.isAuthTable(pair.copied) // nobody can ask for those of Supabase
		*rows = relation.AddressSet{}
		return nil
	case isSignIn && c.isAuthTable(pair.copied):
		return &ops.Error{
			Message: ops.PrintableName(pair.copied.Name) + " is not restored, because that could sign people in again.",
			Hint:    "Restore auth.users. These users can then sign in themselves.",
		}
	}
	return c.leaveOutDeletedRows(ctx, pair, rows)
}

func (c *comparison) leaveOutDeletedRows(ctx context.Context, pair *tablePair, rows *relation.AddressSet) error {
	if pair.deletingRequests == nil {
		pair.deletingRequests = c.indexDeletions(pair)
	}
	if len(pair.deletingRequests) == 0 {
		return nil
	}

	sql := fmt.Sprintf("SELECT given.part, given.address, %s FROM %s",
		keyDigestSQL(pair.live, pair.copied.RowTextSQL), relation.RowsAtAddressesSQL(pair.copied.Name))
	for page := range relation.SplitIntoPages(rows.All(), relation.PageRows) {
		var address relation.RowAddress
		var digest []byte
		found := relation.ByLookups.Query(ctx, c.copied.Conn, sql, relation.EncodeAddresses(page)...)
		_, err := pgx.ForEachRow(found, address.ScanTargets(&digest), func() error {
			request, isDeleted := pair.deletingRequests[[keyDigestBytes]byte(digest)]
			if !isDeleted {
				return nil
			}

			rows.Remove(address)
			pair.deleted.Add(address)
			pair.DeletedBy = ops.AppendNew(pair.DeletedBy, request)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *comparison) isSignInTable(t *relation.Table) bool {
	if c.isAuthTable(t) {
		return ownership.IsAuthSignInTable(t.Schema, t.BareName)
	}
	return ownership.IsSignInTable(t.BareName, t.WritableColumns())
}
