package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
)

// Templates call methods by name. With them, the linker keeps the unused methods of all libraries, which adds about
// 17 MB.
func TestProgramAndItsLibrariesImportNoTemplates(t *testing.T) {
	t.Parallel()
	importsOfAll(t) // the test cache notices only the files that the test itself reads
	_, err := os.ReadFile(filepath.Join(programtest.Root, "go.mod"))
	testkit.FailOnError(t, err)

	list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", `{{.ImportPath}} {{join .Imports " "}}`, ".")
	list.Stderr = t.Output()
	output, err := list.Output()
	if err != nil || !strings.Contains(string(output), "\ngithub.com/jackc/pgx/v5 ") {
		t.Fatalf("go list: error = %v, want the program's libraries in:\n%s", err, output)
	}

	for line := range strings.Lines(string(output)) {
		importer, imports, _ := strings.Cut(line, " ")
		for path := range strings.FieldsSeq(imports) {
			if path == "html/template" || path == "text/template" {
				t.Errorf("%s imports %s, which makes the program much larger", importer, path)
			}
		}
	}
}

func TestRepositoryRootHasOnlyKnownEntries(t *testing.T) {
	t.Parallel()
	// .package/build creates dist, and git ignores it.
	want := []string{"README.md", "bot", "cmd", "commands", "go.mod", "go.sum", "manifest.yml", "ops", "dist"}
	found, err := filepath.Glob(filepath.Join(programtest.Root, "[^.]*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range found {
		if !slices.Contains(want, filepath.Base(path)) {
			t.Errorf("the top level has %s, want only %q", filepath.Base(path), want)
		}
	}
}

// Package checks judges what ops/status/postgres has read.
func TestRenderingOfProposalsReadsNoEvidence(t *testing.T) {
	t.Parallel()
	imports := listOwnImports(t)["commands/migrations/render"]
	if !slices.Contains(imports, "commands/migrations/proposal") {
		t.Fatalf("imports = %q, want the proposal among them", imports)
	}

	for _, to := range imports {
		if strings.HasPrefix(to, "ops/migrations") {
			t.Errorf("render imports %s: let package proposal decide", to)
		}
	}
}
