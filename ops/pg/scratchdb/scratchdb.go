// Package scratchdb creates temporary databases for rehearsals and restores, and finds those whose process has died.
// Read scratchdb.go first.
package scratchdb

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// ownerLockClass is the first key of the advisory lock that the process of a scratch database holds. The second key is the hash of the
// database's name. A scratch database is orphaned if nobody holds its lock.
const ownerLockClass = 0x64627363

// OwnerLockSQL calls one of PostgreSQL's functions for advisory locks with the lock of a database. The owner must take the lock before it
// creates the database.
func OwnerLockSQL(function, name string) string {
	return fmt.Sprintf("SELECT %s(%d, hashtext(%s))", function, ownerLockClass, ops.QuoteLiteral(name))
}

// IsUnlockedSQL is the condition that nobody holds the lock. nameSQL is an expression for the name.
func IsUnlockedSQL(nameSQL string) string {
	return fmt.Sprintf(`NOT EXISTS (SELECT FROM pg_locks l WHERE l.locktype = 'advisory' AND l.granted AND l.objsubid = 2
		AND l.classid::bigint = %d AND l.objid::bigint = hashtext(%s)::bigint & 4294967295)`, ownerLockClass, nameSQL)
}

// DropSQL drops a database and ends its sessions.
func DropSQL(name string) string {
	return "DROP DATABASE IF EXISTS " + connect.QuoteIdent(name) + " WITH (FORCE)"
}

// OrphanedDatabase is a scratch database whose owner has died.
type OrphanedDatabase struct {
	Name     string
	Comment  string // empty if the owner died before it wrote one
	Sessions int    // number of sessions that use the database anyway
}

// isPooledSQL is true for a session that Supabase's pooler keeps open for minutes after its client has left.
const isPooledSQL = "a.application_name = 'Supavisor' AND a.state = 'idle'"

// FindOrphaned returns the databases that match condition, which is SQL for the row d of pg_database, and whose lock nobody holds.
func FindOrphaned(ctx context.Context, conn *pgx.Conn, condition string) ([]OrphanedDatabase, error) {
	candidates, err := listUnlocked(ctx, conn, condition)
	if err != nil || len(candidates) == 0 {
		return nil, err
	}

	// A statement sees the databases as they were at its start, but the locks as they are later. An owner may have
	// finished in between. Only a second statement sees what it has left behind.
	remaining, err := listUnlocked(ctx, conn, condition)
	return slices.DeleteFunc(remaining, func(database OrphanedDatabase) bool {
		return !slices.ContainsFunc(candidates, func(c OrphanedDatabase) bool { return c.Name == database.Name })
	}), err
}

func listUnlocked(ctx context.Context, conn *pgx.Conn, condition string) ([]OrphanedDatabase, error) {
	rows, _ := conn.Query(ctx, BuildOrphanedSQL(condition)) // CollectRows has the error
	return pgx.CollectRows(rows, pgx.RowToStructByPos[OrphanedDatabase])
}

// BuildOrphanedSQL returns the query of FindOrphaned, for a batch. Its columns are the fields of OrphanedDatabase.
// Its result can have a database that its owner has just dropped.
func BuildOrphanedSQL(condition string) string {
	return `SELECT datname::text, coalesce(shobj_description(d.oid, 'pg_database'), ''),
		(SELECT count(*)::int FROM pg_stat_activity a WHERE a.datid = d.oid AND (` + isPooledSQL + `) IS NOT TRUE)
		FROM pg_database d WHERE (` + condition + ") AND " + IsUnlockedSQL("datname::text") + " ORDER BY 1"
}

type Locale struct {
	Encoding, Collation, Ctype string
	Provider, Locale           string // from PostgreSQL 15 on; may be empty
}

// sql returns the options of CREATE DATABASE.
func (l Locale) sql(major int) string {
	sql := " ENCODING " + ops.QuoteLiteral(l.Encoding)
	switch {
	case l.Provider == "libc" && major >= 15:
		sql += " LOCALE_PROVIDER libc"
	case l.Provider == "icu" && major >= 15:
		sql += " LOCALE_PROVIDER icu ICU_LOCALE " + ops.QuoteLiteral(l.Locale)
	case l.Provider == "builtin" && major >= 17:
		sql += " LOCALE_PROVIDER builtin BUILTIN_LOCALE " + ops.QuoteLiteral(l.Locale)
	}
	if l.Collation != "" {
		sql += " LC_COLLATE " + ops.QuoteLiteral(l.Collation) + " LC_CTYPE " + ops.QuoteLiteral(l.Ctype)
	}
	return sql
}

// FindNearestLocale finds the locale of the C library that is most similar to the wanted one: first the same locale in another
// spelling, then one of the same language, then C.UTF-8, then C, which every server has.
func FindNearestLocale(ctx context.Context, conn *pgx.Conn, wanted, encoding string) (nearest string, err error) {
	err = conn.QueryRow(ctx, `SELECT collcollate::text FROM pg_collation, LATERAL (SELECT lower(regexp_replace(collcollate, '[^A-Za-z0-9]', '', 'g')) AS is,
		lower(regexp_replace($1, '[^A-Za-z0-9]', '', 'g')) AS was) n
	WHERE collprovider = 'c' AND collencoding IN (-1, pg_char_to_encoding($2)) AND collcollate <> ''
	ORDER BY n.is = n.was DESC, $1 ~ '^[A-Za-z]{2,3}([^A-Za-z]|$)' AND substring(collcollate, '^[A-Za-z]+') = substring($1, '^[A-Za-z]+') DESC,
		n.is = 'cutf8' DESC, collcollate = 'C' DESC, collcollate LIMIT 1`, wanted, encoding).Scan(&nearest)
	return nearest, err
}

// CreateEmpty creates a database without objects. options are further options of CREATE DATABASE. If the server lacks the locale,
// CreateEmpty uses the nearest one and returns its name.
func CreateEmpty(ctx context.Context, conn *pgx.Conn, name, options string, l Locale) (otherLocale string, err error) {
	var major int
	if _, err := fmt.Sscanf(conn.PgConn().ParameterStatus("server_version"), "%d", &major); err != nil {
		return "", fmt.Errorf("the version of the server: %w", err)
	}
	createSQL := "CREATE DATABASE " + connect.QuoteIdent(name) + " TEMPLATE template0" + options
	_, err = conn.Exec(ctx, createSQL+l.sql(major))
	if !IsUnknownLocale(err) {
		return "", err
	}
	nearest, findErr := FindNearestLocale(ctx, conn, cmp.Or(l.Locale, l.Collation), l.Encoding)
	if findErr != nil {
		return "", err
	}
	l = Locale{Encoding: l.Encoding, Collation: nearest, Ctype: nearest, Provider: "libc"}
	if _, nearestErr := conn.Exec(ctx, createSQL+l.sql(major)); nearestErr != nil {
		return "", err
	}
	return nearest, nil
}

// IsUnknownLocale reports whether CREATE DATABASE failed because a collation or encoding does not exist or does not fit the other.
func IsUnknownLocale(err error) bool {
	return slices.Contains([]string{
		pgerrcode.WrongObjectType, pgerrcode.InvalidParameterValue, pgerrcode.FeatureNotSupported, pgerrcode.UndefinedObject,
	}, connect.SQLState(err))
}
