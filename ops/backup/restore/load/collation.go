package load

import (
	"context"
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
)

var (
	// collatePattern matches a collation in a statement, with or without its schema.
	collatePattern = lazyregexp.New(`COLLATE (?:pg_catalog\.)?(?:"(?:[^"]|"")+"|[\w$]+)\.?`)
	// createCollationPattern matches the statement that creates a collation, with its locale.
	createCollationPattern = lazyregexp.New(`^(CREATE COLLATION .*) \(provider = .*?(?:locale|lc_collate) = '([^']*)'.*\);$`)
)

// createWithNearestCollation creates an object whose statement needs a locale that the server lacks. It uses the
// nearest existing locale, because a table without its collation is better than no table. The outcome names the
// replacement.
func (r *restoreRun) createWithNearestCollation(ctx context.Context, sql string, createErr error) (isCreated bool) {
	if !scratchdb.IsUnknownLocale(createErr) {
		return false
	}
	var replacements []backup.IncompleteObject
	replaceLocale := func(locale string) string {
		nearest, err := scratchdb.FindNearestLocale(ctx, r.mainSession, locale, r.archive.Source.Backup.Server.Encoding)
		if err != nil || nearest == locale {
			return locale
		}
		replacements = append(replacements, backup.IncompleteObject{
			Object: "text of the collation " + ops.PrintableName(locale),
			State:  fmt.Sprintf("sorted like %s, because this server lacks that locale", ops.PrintableName(nearest)),

			LacksLocale: true,
		})
		return nearest
	}
	changedSQL := collatePattern.ReplaceAllStringFunc(sql, func(text string) string {
		name := strings.TrimPrefix(strings.TrimPrefix(text, "COLLATE "), "pg_catalog.")
		if strings.HasSuffix(name, ".") { // the name of another schema
			return text
		}
		const existsSQL = `SELECT EXISTS (SELECT FROM pg_collation WHERE quote_ident(collname) = $1 OR collname = $1
			AND collencoding IN (-1, pg_char_to_encoding(getdatabaseencoding())))`
		var exists bool
		err := r.mainSession.QueryRow(ctx, existsSQL, name).Scan(&exists)
		if err != nil || exists {
			return text
		}
		return "COLLATE pg_catalog." + connect.QuoteIdent(replaceLocale(strings.Trim(name, `"`)))
	})
	if parts := createCollationPattern.FindStringSubmatch(sql); parts != nil {
		changedSQL = parts[1] + " (provider = libc, locale = " + ops.QuoteLiteral(replaceLocale(parts[2])) + ");"
	}
	if len(replacements) == 0 || r.execWithSearchPath(ctx, changedSQL, "") != nil {
		return false
	}
	r.outcome.IncompleteObjects = ops.AppendNew(r.outcome.IncompleteObjects, replacements...)
	return true
}
