package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/manifest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
)

// TestEmbeddedSlackManifestEqualsRootManifest keeps the demo's copy equal to the manifest that people paste into Slack. go:embed
// cannot reach that file.
func TestEmbeddedSlackManifestEqualsRootManifest(t *testing.T) {
	t.Parallel()
	top, err := os.ReadFile(filepath.Join(programtest.Root, "manifest.yml"))
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(manifest.YAML, top) {
		t.Error("the embedded manifest differs from manifest.yml: cp manifest.yml cmd/dbbot/manifest/")
	}
}
