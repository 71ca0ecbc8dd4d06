package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/ops"
)

// dbbot starts although secrets of an application are missing or weak. The findings name them without their values.
func TestMissingAndWeakApplicationSecretsGiveFindings(t *testing.T) {
	const text = configtest.SmallFile + "    secrets: [{name: JWT_SECRET, value: '${JWT_SECRET}'}, {name: GONE, value: '${NOT_SET}'}, {name: WEAK, value: '${WEAK}', least: 4}]\n"
	c, err := Load(configtest.WriteFile(t, text), configtest.NewEnvironment(configtest.WithVariables(configtest.ExampleVariables, "WEAK", "changeme")), Need{})
	if err != nil {
		t.Fatal(err)
	}
	got := c.Database("orders").SecretFindings()
	if len(got) != 3 || got[0].Severity != ops.OK || got[1].Summary != "not set" || got[2].Severity != ops.Critical {
		t.Errorf("findings = %+v, want OK, not set and critical", got)
	}
	if text := fmt.Sprintf("%+v %+v", got, c.Databases); strings.Contains(text, "swordfish") || strings.Contains(text, "changeme") {
		t.Errorf("output = %s, want no secret in it", text)
	}
}

// Files for earlier versions may contain passwords and keys. They still work, and a warning names the settings without their
// values.
func TestSecretsInConfigFileGiveWarningWithoutValues(t *testing.T) {
	const text = `databases:
  - {name: orders, environment: production, url: "postgres://dbbot:sword%66ish@db.example.com/orders", migrate_url: "postgres://shop:${PW}@db.example.com/orders"}
  - {name: other, environment: production, url: "host=db.example.com user=dbbot password=swordfish dbname=other", backup_url: "postgres://dbbot@db.example.com/other"}
state: {url: "${STATE}"}
audit: {key: "swordfish 8f3c1a key that everybody reads 9d2e7"}
`
	c, err := Load(configtest.WriteFile(t, text), configtest.NewEnvironment(map[string]string{"PW": "x", "STATE": "postgres://a:b@127.0.0.1/dbbot"}), Need{})
	if err != nil {
		t.Fatal(err)
	}
	found := c.Warnings()
	if len(found) != 1 || !strings.Contains(found[0].Summary, "audit.key, databases[0].url, databases[1].url") || strings.Contains(fmt.Sprint(found), "swordfish") {
		t.Errorf("warnings = %+v, want one that names three settings without values", found)
	}
}
