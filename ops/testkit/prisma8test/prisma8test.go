// Package prisma8test writes projects in the formats of Prisma 8, for tests that need no Node.js. A CLI lets Prisma
// itself write them. Read prisma8test.go first.
package prisma8test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
)

// FinalTablesSQL creates what dbbot needs of the tables of Prisma 8.0.1, before the application's first migration.
const FinalTablesSQL = `CREATE SCHEMA IF NOT EXISTS prisma;
	CREATE TABLE prisma.signatures (space text PRIMARY KEY, core_hash text NOT NULL, profile_hash text NOT NULL,
		invariants text[] NOT NULL DEFAULT '{}', signed_at timestamptz DEFAULT now());
	CREATE TABLE prisma.config (policies jsonb NOT NULL);
	CREATE TABLE prisma.contract (core_hash text PRIMARY KEY, contract_json jsonb NOT NULL);
	CREATE TABLE prisma.ledger (id bigserial PRIMARY KEY, created_at timestamptz DEFAULT now(), space text, migration_name text,
		migration_hash text, origin_core_hash text, destination_core_hash text, operations jsonb);
	INSERT INTO prisma.signatures VALUES ('_prisma', 'a09d73074364119375be59dce815cc2d47ce9c1789ea2fd977d20c6f51735307', 'own');
	INSERT INTO prisma.ledger (space) VALUES ('_prisma')`

// Object is a JSON object. Its texts must not have <, > or &, which Go and Prisma encode differently.
type Object = map[string]any

// Project is a folder with the directory migrations. Tests name each contract by one hexadecimal digit.
type Project struct {
	TB             testing.TB
	Dir            string
	FormatVersion  any // 1 for Prisma 8.0.1; nil for 8.0.0-rc.36
	migrationCount int
}

func (p *Project) MigrationsDir() string { return filepath.Join(p.Dir, "migrations") }

// Contract returns the hash for which a digit stands.
func Contract(digit string) string { return strings.Repeat(digit, 64) }

// Operation returns an operation with one statement and no checks.
func Operation(sql string, params ...any) Object {
	return Object{"id": sql, "label": "An operation", "operationClass": "additive", "execute": []Object{{"sql": sql, "params": params}}}
}

// WithCheck adds a precheck or a postcheck to an operation.
func WithCheck(operation Object, kind, sql string) Object {
	operation[kind] = []Object{{"description": "the " + kind, "sql": sql}}
	return operation
}

// AddMigration writes a migration and emits the contract to which it leads. from is empty for a first migration.
func (p *Project) AddMigration(name, from, to string, operations ...Object) {
	p.migrationCount++
	operations = append([]Object{}, operations...)
	metadata := Object{"from": nil, "to": Contract(to), "createdAt": fmt.Sprintf("2026-01-01T00:00:%02d.000Z", p.migrationCount)}
	if from != "" {
		metadata["from"] = Contract(from)
	}
	metadata["migrationHash"] = hash([]string{hash(metadata), hash(operations)})
	if p.FormatVersion != nil {
		metadata["formatVersion"] = p.FormatVersion
	}

	p.WriteJSON("migrations/app/"+name+"/migration.json", metadata)
	p.WriteJSON("migrations/app/"+name+"/ops.json", operations)
	p.WriteJSON("migrations/snapshots/"+Contract(to)+"/contract.json", contractFile(to))
	p.EmitContract(to)
}

func (p *Project) EmitContract(digit string) {
	p.WriteJSON("src/prisma/contract.json", contractFile(digit))
}

func contractFile(digit string) Object {
	return Object{"profileHash": "profile", "storage": Object{"storageHash": Contract(digit)}}
}

func hash(value any) string {
	text, _ := json.Marshal(value) // sorts the keys
	return fmt.Sprintf("%x", sha256.Sum256(text))
}

func (p *Project) WriteJSON(name string, value any) {
	text, _ := json.MarshalIndent(value, "", "  ") // tests pass only plain data
	p.WriteFile(name, string(text))
}

func (p *Project) WriteFile(name, text string) {
	p.TB.Helper()
	file := filepath.Join(p.Dir, name)
	testkit.FailOnError(p.TB, os.MkdirAll(filepath.Dir(file), 0o755))
	testkit.FailOnError(p.TB, os.WriteFile(file, []byte(text), 0o644))
}

// ReplaceInFile edits a file without changing any hash.
func (p *Project) ReplaceInFile(name, old, replacement string) {
	p.TB.Helper()
	text, err := os.ReadFile(filepath.Join(p.Dir, name))
	if err != nil || !strings.Contains(string(text), old) {
		p.TB.Fatalf("want %q in %s: %v", old, name, err)
	}
	p.WriteFile(name, strings.ReplaceAll(string(text), old, replacement))
}

// SaveState returns a function that returns all files to their present state, as a revert of later commits does.
func (p *Project) SaveState() (revert func()) {
	p.TB.Helper()
	saved := p.TB.TempDir()
	dirs := []string{"migrations", "src"}
	copyDirs := func(from, to string) {
		for _, dir := range dirs {
			testkit.FailOnError(p.TB, os.RemoveAll(filepath.Join(to, dir)))
			testkit.FailOnError(p.TB, os.CopyFS(filepath.Join(to, dir), os.DirFS(filepath.Join(from, dir))))
		}
	}

	copyDirs(p.Dir, saved)
	return func() { copyDirs(saved, p.Dir) }
}
