package config

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

func TestVariableReferencesResolveLikeDockerCompose(t *testing.T) {
	t.Parallel()
	env := Environment(configtest.NewEnvironment(map[string]string{"SET": "value", "EMPTY": "", "USER_NAME": "ana"}))
	for text, want := range map[string]string{
		"${SET}": "value", "${SET:-other}": "value", "${EMPTY:-other}": "other", "${EMPTY-other}": "", "${GONE-other}": "other", "${GONE:-}": "",
		"${GONE:-${EMPTY:-deep}}": "deep", "${GONE:-a b: c}": "a b: c", "${SET:?why}": "value", "${EMPTY?why}": "", "${SET:+other}": "other", "${EMPTY:+other}": "", "${GONE+other}": "",
		"a ${SET} b": "a value b", "$SET": "value", "postgres://$USER_NAME@host/${SET}": "postgres://ana@host/value",
		"pa$$word": "pa$$word", "pa$WORD": "pa$WORD", "$lower": "$lower", "costs $5": "costs $5", "${": "${",
	} {
		if got, fault := resolveReferences(text, env); got != want || fault != nil {
			t.Errorf("%s is %q, %+v; want %q", text, got, fault, want)
		}
	}
	for _, text := range []string{"${GONE}", "${EMPTY:?why}", "${GONE?why}", "${GONE:-${GONE}}", "${}", "${SET/a/b}", "${1}", "${SET }", "$GONE"} {
		if got, fault := resolveReferences(text, env); fault == nil {
			t.Errorf("%s is %q; want a fault", text, got)
		}
	}
}

// TestUnresolvedReferenceIsRefusedAsAuditKey checks that the text of a reference never becomes the audit key.
func TestUnresolvedReferenceIsRefusedAsAuditKey(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ value, wantText string }{
		"missing":          {`"${GONE:?openssl rand -hex 32}"`, "Set GONE (or GONE_FILE): openssl rand -hex 32."},
		"another form":     {`"${DBBOT_AUDIT_KEY^^}"`, "cannot read its name"},
		"no end":           {`"${DBBOT_AUDIT_KEY"`, "dbbot cannot replace it"},
		"command":          {`"$(cat /run/secrets/key/of/dbbot/audit)"`, "dbbot cannot replace it"},
		"template":         {`"{{ .Values.audit.key.of.dbbot.here }}"`, "dbbot cannot replace it"},
		"Windows":          {`"%DBBOT_AUDIT_KEY_OF_THIS_MACHINE_HERE%"`, "dbbot cannot replace it"},
		"Prisma's schema":  {`env("DBBOT_AUDIT_KEY_OF_THIS_MACHINE")`, "dbbot cannot replace it"},
		"JavaScript":       {"process.env.DBBOT_AUDIT_KEY_OF_THIS_MACHINE", "dbbot cannot replace it"},
		"PowerShell":       {`"$env:DBBOT_AUDIT_KEY_OF_THIS_MACHINE"`, "dbbot cannot replace it"},
		"variable's value": {`"${NESTED}"`, "not its value"},
	} {
		t.Run(name, func(t *testing.T) {
			text := configtest.SmallFile + "audit: {key: " + tt.value + "}\n"
			vars := configtest.WithVariables(configtest.ExampleVariables, "NESTED", "${SOMETHING_THAT_DOCKER_DOES_NOT_REPLACE}")
			_, err := Load(configtest.WriteFile(t, text), configtest.NewEnvironment(vars), Need{})
			expectOneFault(t, err, "audit.key", tt.wantText)
		})
	}
}

// A password in a variable may be plain or escaped for an address.
func TestPasswordVariableInURLMayBePlainOrEscaped(t *testing.T) {
	t.Parallel()
	for password, want := range map[string]string{"a@b/c?d%e": "a@b/c?d%e", "a%40b": "a@b", "a:b#c": "a:b#c"} {
		c, err := Load(configtest.WriteFile(t, strings.Replace(configtest.SmallFile, "${", "postgres://app:${PASSWORD}@${HOST}/shop?schema=${", 1)),
			configtest.NewEnvironment(map[string]string{"PASSWORD": password, "HOST": "db", "DATABASE_URL": "own"}), Need{})
		if err != nil {
			t.Fatal(err)
		}
		if a, fault := connect.ParseAddress(c.Databases[0].URL); fault != nil || a.Password() != want || a.Host != "db" || a.PrismaSchema != "own" {
			t.Errorf("%s: got %+v, %+v, want the password %s", password, a, fault, want)
		}
	}
}

// A default value in the file may be a secret, so dbbot never shows it.
func TestConfigFaultsOmitDefaultValuesOfVariableReferences(t *testing.T) {
	t.Parallel()
	expectFileFault(t, configtest.SmallFile+"    secrets: [{name: JWT_SECRET, value: '${GONE:-swordfish}'}]\n",
		"databases[0].secrets[0].value", "must not be in the file itself")
	expectFileFault(t, configtest.SmallFile+"state: {url: '${GONE:-postgres://u:swordfish@h:x/d}'}\n", "state.url",
		"has no valid port number")
}
