package storage

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/publication"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

//go:embed schema/*.sql
var schemaFiles embed.FS

// schemaLockKey is the advisory lock that a process holds while it creates or updates the tables: "dbbotsch" in ASCII.
const schemaLockKey = 0x6462626f74736368

// createOrUpdateSchema creates or updates the tables on a connection of its own and in one transaction. A crash of this
// process, the connection or the server leaves nothing half done and nothing locked.
func createOrUpdateSchema(ctx context.Context, config *pgxpool.Config) error {
	conn, err := pgx.ConnectConfig(ctx, config.ConnConfig)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }() // also releases the lock
	// Check this before changing any setting, because a pooler would pass the session with its settings on to others.
	isDedicated, err := connect.IsDedicatedSession(ctx, conn)
	if err != nil {
		return err
	}
	if !isDedicated {
		return errPooler
	}
	if err := config.AfterConnect(ctx, conn); err != nil {
		return err
	}
	// The server limits the wait for this lock too.
	timeoutSQL := fmt.Sprintf("SET lock_timeout = %d; SET statement_timeout = %[1]d", openTimeout.Milliseconds())
	if _, err := conn.Exec(ctx, timeoutSQL); err != nil {
		return err
	}
	if err := lockSchema(ctx, conn); err != nil {
		return err
	}
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return migrateSchema(ctx, tx, schemaFiles) })
}

// lockSchema first asks whether the lock is free, so that a slow server is not mistaken for another instance.
func lockSchema(ctx context.Context, conn *pgx.Conn) error {
	var isAcquired bool
	err := conn.QueryRow(ctx, "SELECT pg_try_advisory_lock($1)", int64(schemaLockKey)).Scan(&isAcquired)
	if err != nil || isAcquired {
		return err
	}

	if _, err := conn.Exec(ctx, "SELECT pg_advisory_lock($1)", int64(schemaLockKey)); err != nil {
		return errors.Join(errSchemaLocked, err)
	}
	return nil
}

// createSchemaAndVersionTable creates only what is missing. It does not use IF NOT EXISTS, which requires the right to create even
// what exists. The table schema_migrations has the format of golang-migrate.
func createSchemaAndVersionTable(ctx context.Context, tx pgx.Tx) error {
	const versionTableSQL = "CREATE TABLE dbbot.schema_migrations (version bigint NOT NULL PRIMARY KEY, dirty boolean NOT NULL)"
	for _, object := range []struct{ findSQL, createSQL string }{
		{"to_regnamespace('dbbot')", "CREATE SCHEMA dbbot"},
		{"to_regclass('dbbot.schema_migrations')", versionTableSQL},
	} {
		var exists bool
		err := tx.QueryRow(ctx, "SELECT "+object.findSQL+" IS NOT NULL").Scan(&exists)
		if err == nil && !exists {
			err = createUnlessPublished(ctx, tx, object.createSQL)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// createUnlessPublished refuses a database whose subscribers would stop at these tables. They cannot be unlogged,
// because a crash must not lose the audit log.
func createUnlessPublished(ctx context.Context, tx pgx.Tx, createSQL string) error {
	var name string
	if err := tx.QueryRow(ctx, "SELECT "+publication.FindSQL("dbbot")).Scan(&name); err != nil {
		return err
	}
	if name != "" {
		return errPublished
	}
	_, err := tx.Exec(ctx, createSQL)
	return err
}

// migrateSchema applies the missing files of schema/*.sql, either all or none. It refuses a newer schema.
func migrateSchema(ctx context.Context, tx pgx.Tx, schema fs.FS) error {
	files, err := fs.Glob(schema, "schema/*.up.sql")
	if err != nil {
		return err
	}
	if err := createSchemaAndVersionTable(ctx, tx); err != nil {
		return err
	}
	var current int
	newest := migrationVersion(files[len(files)-1])
	err = tx.QueryRow(ctx, "SELECT version FROM dbbot.schema_migrations").Scan(&current)
	if ignoreNoRows(err) != nil {
		return err
	}
	if current > newest {
		return errNewerSchema
	}
	for _, name := range files {
		if migrationVersion(name) <= current {
			continue
		}
		sql, err := fs.ReadFile(schema, name)
		if err != nil {
			return err
		}
		// Only this method runs a file with several statements.
		if _, err := tx.Conn().PgConn().Exec(ctx, string(sql)).ReadAll(); err != nil {
			return err
		}
	}
	if current == newest {
		return nil
	}
	// DELETE does not wait for pg_dump, but TRUNCATE does.
	if _, err := tx.Exec(ctx, "DELETE FROM dbbot.schema_migrations"); err != nil {
		return err
	}
	_, err = tx.Exec(ctx, "INSERT INTO dbbot.schema_migrations VALUES ($1, false)", newest)
	return err
}

// migrationVersion returns the number at the beginning of a file's name: 1 for 0001_facts.up.sql.
func migrationVersion(name string) int {
	number, _, _ := strings.Cut(path.Base(name), "_")
	version, _ := strconv.Atoi(number) // all names are our own
	return version
}
