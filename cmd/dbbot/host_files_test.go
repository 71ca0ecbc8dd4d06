package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/text/hostvar"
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

func TestHostFilesListAllVariables(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"railway.ts", "render.yaml"} {
		content, err := os.ReadFile(filepath.Join(programtest.Root, ".package", "hosts", file))
		testkit.FailOnError(t, err)

		for _, variable := range initcmd.ListVariables(t.Context()) {
			// An empty answer to Render's question would hide the key that dbbot creates.
			isWanted := file != "render.yaml" || variable.Name != hostvar.AuditKey
			if isListed := regexp.MustCompile(`\b` + variable.Name + `[",]`).Match(content); isListed != isWanted {
				t.Errorf("%s lists %s: %t, want %t", file, variable.Name, isListed, isWanted)
			}
		}
	}
}

func TestAdviceNamesVariableOnlyIfVariablesConfigureDbbot(t *testing.T) {
	t.Parallel()
	vars, _ := programtest.StartSlack(t, nil)
	vars["SHOP_URL"] = clustertest.NewDatabase(t)
	path := configtest.WriteFile(t, `databases:
  - {name: shop, environment: production, url: "${SHOP_URL}", backup: {store: "file://`+t.TempDir()+`"}}
  - {name: reports, environment: production, url: "${SHOP_URL}"}
`)

	for _, test := range []struct{ command, atTerminal, variable string }{
		{"check", "dbbot init --encrypt", hostvar.AgeIdentity},
		{"check", "Add health:", hostvar.Health},
		{"ask query shop SELECT 1", "runs dbbot init", hostvar.Query},
		{"ask health shop", "under health", hostvar.Health},
		{"ask backup list reports", "in dbbot.yml", hostvar.Backups},
		{"ask migrate plan shop", "in dbbot.yml", hostvar.Repository},
		{"ask deploy list", "dbbot init --vercel", hostvar.Vercel},
		{"ask whoami manage", "in dbbot.yml", hostvar.Leads},
	} {
		for _, leads := range []string{"", "lee"} {
			vars[hostvar.Leads] = leads
			args := slices.Insert(strings.Fields(test.command), 1, "-c", path)
			_, out, errs := programtest.Run(t, vars, args...)
			text := strings.Join(strings.Fields(out+errs), " ")

			namesVariable := strings.Contains(text, test.variable)
			namesBothOrNone := test.atTerminal != "" && strings.Contains(text, test.atTerminal) == namesVariable
			if namesVariable != (leads != "") || namesBothOrNone {
				t.Errorf("%s with the leads %q: want only one of %q and %s, got:\n%s",
					test.command, leads, test.atTerminal, test.variable, text)
			}
		}
	}
}
