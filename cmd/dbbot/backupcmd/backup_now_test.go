package backupcmd

import (
	"os"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

func TestKnownKeyEncryptsBackupInTerminal(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newBareMachine(t)
	expectRecipient := func(want string, flags ...string) {
		t.Helper()
		out, _ := d.expectExit(0, append([]string{"backup", "now", "--json"}, flags...)...)
		d.expectContains(out, want)
	}

	expectRecipient(d.recipient, "--store", d.store, "-d", "orders", "-i", d.key)

	d.vars[hostvar.AgeIdentity] = string(pgtest.Must(os.ReadFile(d.key)))
	expectRecipient(d.recipient, "--store", d.store, "-d", "orders")
	file := configtest.WriteFile(t,
		`databases: [{name: orders, environment: staging, url: "${DBBOT_SERVER_URL}", backup: {store: "`+d.store+`"}}]`)
	expectRecipient(d.recipient, "-c", file)

	d.vars[hostvar.AgeIdentity] = pgtest.Must(age.GenerateX25519Identity()).String()[:40]
	_, errs := d.expectExit(1, "backup", "now", "--store", d.store, "-d", "orders")
	d.expectContains(errs, "The key for backups is not valid")
	if strings.Contains(errs, d.vars[hostvar.AgeIdentity]) {
		t.Errorf("the error shows the key: %s", errs)
	}
}
