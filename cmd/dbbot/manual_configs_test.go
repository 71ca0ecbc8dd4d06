package main

import (
	"cmp"
	"maps"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"

	"filippo.io/age"
)

var (
	roleURL    = regexp.MustCompile(`\w+_url: \$\{(\w+)\}`)
	tokenName  = regexp.MustCompile(`\b[A-Z]+(?:_AUTH_TOKEN|_TOKEN|_API_KEY)\b`)
	exportLine = regexp.MustCompile(`export ((?:[A-Z_]+='[^']*' ?)+)`)
)

// TestConfigurationExamplesInManualAreValid checks that every configuration file in the manual is valid. The file of the installation page
// must work with only the variables on that page, so that a reader gets the first answer directly. Other pages mention more
// roles.
func TestConfigurationExamplesInManualAreValid(t *testing.T) {
	t.Parallel()
	all := programtest.ReadManual(t)
	vars := map[string]string{}
	for _, line := range exportLine.FindAllStringSubmatch(all[filepath.Join(programtest.Root, "cmd/dbbot/docs/installing.md")], -1) {
		for _, pair := range strings.Fields(line[1]) {
			name, value, _ := strings.Cut(pair, "=")
			vars[name] = strings.ReplaceAll(strings.Trim(value, "'"), "…", "1111")
		}
	}
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	shown := 0
	for path, text := range all {
		vars := maps.Clone(vars)
		for _, name := range roleURL.FindAllStringSubmatch(text, -1) {
			vars[name[1]] = vars["DATABASE_URL"]
		}
		for _, name := range tokenName.FindAllString(text, -1) { // a page names the tokens that its files need
			vars[name] = cmp.Or(vars[name], "1111")
		}
		for _, block := range programtest.YAMLBlock.FindAllStringSubmatch(text, -1) {
			shown++
			content := strings.ReplaceAll("\n"+block[2], "\n"+block[1], "\n")
			content = strings.ReplaceAll(content, "age1…", key.Recipient().String()) // stands for the reader's own key
			if _, err := config.Load(configtest.WriteFile(t, content), configtest.NewEnvironment(vars), config.Need{Slack: true}); err != nil {
				t.Errorf("%s, with %v:\n%s\n%v", path, vars, content, err)
			}
		}
	}
	if shown < 4 || len(vars) < 3 {
		t.Fatalf("the manual has %d files and exports %v, want at least 4 files and 3 variables", shown, vars)
	}
}
