package backupcmd

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/backup"
)

// A database can be named by an argument, by a backup's id and by --database. dbbot refuses two different names, and shows both.
func TestBackupCommandRefusesConflictingDatabaseNames(t *testing.T) {
	t.Parallel()
	const (
		id     = "orders-20261101-030000-7f3a"
		former = "sales-20261101-030000-7f3a"
	)
	file := configtest.WriteFile(t, `databases:
  - {name: orders, environment: production, url: "${DATABASE_URL}", backup: {store: "file://`+t.TempDir()+`"}}
  - {name: reporting, environment: production, url: "${DATABASE_URL}", backup: {store: "file://`+t.TempDir()+`"}}
`)
	for line, want := range map[string]string{
		"backup now orders --database reporting":            "The argument names orders, but --database names reporting.",
		"backup list reporting -d orders":                   "The argument names reporting, but --database names orders.",
		"backup list orders -d orders":                      "There is no backup of orders in",
		"backup show " + id + " -d reporting":               id + " is a backup of orders, but --database names reporting.",
		"verify " + id + " -d reporting":                    id + " is a backup of orders, but --database names reporting.",
		"restore " + id + " into x -d reporting":            id + " is a backup of orders, but --database names reporting.",
		"restore " + id + " over orders -d reporting":       id + " is a backup of orders, but --database names reporting.",
		"verify " + id + " -d users --store " + t.TempDir(): id + " is a backup of orders, but --database names users.",
		"verify " + id:                    "There is no backup " + id,
		"verify " + former + " -d orders": "There is no backup " + former, // the database had another name when the backup was taken
		"verify " + former:                "Add --database with one of: orders, reporting.",
	} {
		args := strings.Fields(line)
		if !strings.Contains(line, "--store") {
			args = append(args, "--config", file)
		}
		if code, out, errs := programtest.Run(t, configtest.ExampleVariables, args...); code == 0 || !strings.Contains(out+errs, want) {
			t.Errorf("%s: exit %d, want %q in:\n%s%s", line, code, want, out, errs)
		}
	}
}

// dbbot shows a backup as text, or, with --json, as nothing but JSON.
func TestBackupShowPrintsTextOrJSON(t *testing.T) {
	t.Parallel()
	const id = "orders-20261101-030000-7f3a"
	store := t.TempDir()
	manifest, err := json.Marshal(backup.Manifest{Format: backup.ManifestFormat, ID: id, Database: "orders", Archive: backup.File{Name: "archive.dump", Size: 7}})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Join(store, "orders", id), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{"archive.dump": "archive", backup.ManifestFile: string(manifest)} {
		if err := os.WriteFile(filepath.Join(store, "orders", id, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	code, out, errs := programtest.Run(t, nil, "backup", "show", "--store", store)
	if code != 1 || !strings.Contains(out, id) || json.Valid([]byte(out)) { // 1: it was never verified
		t.Errorf("exit %d, want 1 and the backup as text:\n%s%s", code, out, errs)
	}
	var shown backup.Backup
	code, out, errs = programtest.Run(t, nil, "backup", "show", "--store", store, "--json")
	if err := json.Unmarshal([]byte(out), &shown); err != nil || code != 1 || shown.ID != id {
		t.Errorf("exit %d, %v, want 1 and the backup as JSON:\n%s%s", code, err, out, errs)
	}
}
