package main

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestHostFilesSpareOtherServicesAndNameTheirRegion(t *testing.T) {
	t.Parallel()
	for file, wantLine := range map[string]string{
		"railway.ts":  `export const partial = "dbbot";`, // otherwise Railway deletes all that the file omits
		"render.yaml": `    region: [a-z]+ #.*frankfurt`,
		"fly.toml":    `primary_region = "[a-z]+"`,
	} {
		content, err := os.ReadFile(filepath.Join(programtest.Root, ".package", "hosts", file))
		testkit.FailOnError(t, err)

		if !regexp.MustCompile("(?m)^" + wantLine).Match(content) {
			t.Errorf("%s has no line that matches %s", file, wantLine)
		}
	}
}
