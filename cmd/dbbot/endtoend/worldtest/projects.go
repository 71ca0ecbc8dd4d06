package worldtest

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
)

const (
	firstDrizzleMigration = `CREATE TABLE "orders" ("id" serial PRIMARY KEY NOT NULL);`
	firstDrizzleEntry     = `{"idx":0,"when":1797977880000,"tag":"0000_orders"}`
)

var FirstDrizzleDatabaseSQL = []string{
	firstDrizzleMigration, "CREATE SCHEMA drizzle",
	"CREATE TABLE drizzle.__drizzle_migrations (id serial PRIMARY KEY, hash text NOT NULL, created_at bigint)",
	fmt.Sprintf("INSERT INTO drizzle.__drizzle_migrations (hash, created_at) VALUES ('%x', 1797977880000)",
		sha256.Sum256([]byte(firstDrizzleMigration))),
}

// CreateDrizzleProject creates a repository whose build migrates. Its branch staging has a second migration.
func CreateDrizzleProject(t *testing.T, repository string) programtest.Shop {
	t.Helper()
	shop := programtest.Shop{Repository: repository, Dir: filepath.Join(repository, "drizzle")}
	writeJournal := func(entries string) {
		shop.WriteFile(t, "meta/_journal.json", `{"version":"7","dialect":"postgresql","entries":[`+entries+`]}`)
	}

	shop.WriteFile(t, "../package.json", `{"scripts": {"build": "drizzle-kit migrate && next build"}}`)
	shop.WriteFile(t, "../drizzle.config.ts",
		`export default {dialect: "postgresql", schema: "./schema.ts", out: "./drizzle"}`)
	shop.WriteFile(t, "0000_orders.sql", firstDrizzleMigration)
	writeJournal(firstDrizzleEntry)
	shop.RunGit(t, "init", "--quiet", "--initial-branch=main")
	shop.Commit(t, "Orders")

	shop.WriteFile(t, "0001_gift_note.sql", `ALTER TABLE "orders" ADD COLUMN "gift_note" text;`)
	writeJournal(firstDrizzleEntry + `,{"idx":1,"when":1797977882000,"tag":"0001_gift_note"}`)
	shop.CommitOnBranch(t, "staging", "Gift notes")
	return shop
}

const (
	FirstPrismaName      = "20260101000000_init"
	FirstPrismaMigration = `CREATE TABLE "Customer" ("id" serial PRIMARY KEY, "name" text NOT NULL, "phone" text);`

	PrismaHistorySQL = `CREATE TABLE _prisma_migrations (id varchar(36) PRIMARY KEY, checksum varchar(64) NOT NULL,
		finished_at timestamptz, migration_name varchar(255) NOT NULL, logs text, rolled_back_at timestamptz,
		started_at timestamptz NOT NULL DEFAULT now(), applied_steps_count int NOT NULL DEFAULT 0)`
)

// FormatPrismaHistoryRow returns the statement with which Prisma records a migration.
func FormatPrismaHistoryRow(name, sql string) string {
	return fmt.Sprintf(
		"INSERT INTO _prisma_migrations VALUES (gen_random_uuid(), '%x', now(), '%s', NULL, NULL, now(), 1)",
		sha256.Sum256([]byte(sql)), name)
}
