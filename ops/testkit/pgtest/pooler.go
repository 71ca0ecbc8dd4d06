package pgtest

import (
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// StartPooler starts PgBouncer in transaction mode, with a pool of two connections, for a server of the test's own. It returns two
// URLs of the database: through PgBouncer for a role with pg_monitor, and directly for a superuser.
func StartPooler(t *testing.T) (through, past string) {
	t.Helper()
	program := findPgBouncer(t)
	past = CreateShop(t, clustertest.Start(t, map[string]string{"shared_preload_libraries": "pg_stat_statements"}))
	ExecSQL(t, clustertest.Connect(t, past), "CREATE ROLE pooled LOGIN PASSWORD 'swordfish' IN ROLE pg_monitor",
		"GRANT SELECT ON schema_migrations TO pooled")
	server := Must(url.Parse(past))
	dir, err := os.MkdirTemp("", "dbbot-pgbouncer-") // t.TempDir is in a folder that only its owner may enter
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	port, users, config := clustertest.FreePort(t), filepath.Join(dir, "users.txt"), filepath.Join(dir, "pgbouncer.ini")
	for file, text := range map[string]string{
		users: "\"pooled\" \"swordfish\"\n\"stranger\" \"swordfish\"\n",
		config: fmt.Sprintf(`[databases]
%[1]s = host=127.0.0.1 port=%[2]s dbname=%[1]s
gone = host=127.0.0.1 port=%[2]s dbname=gone
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %[3]d
unix_socket_dir =
auth_type = plain
auth_file = %[4]s
pool_mode = transaction
default_pool_size = 2
`, strings.TrimPrefix(server.Path, "/"), server.Port(), port, users),
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	bouncer := exec.Command(program, config)
	bouncer.Dir, bouncer.SysProcAttr = "/", unprivilegedProcessAttrs(t, dir) // PgBouncer refuses to run as root
	startProcess(t, bouncer, "process up", syscall.SIGTERM)
	server.User, server.Host = url.UserPassword("pooled", "swordfish"), net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	return server.String(), past
}

func findPgBouncer(t *testing.T) string {
	t.Helper()
	for _, name := range []string{"pgbouncer", "/usr/sbin/pgbouncer"} {
		if program, err := exec.LookPath(name); err == nil {
			return program
		}
	}
	t.Skip("PgBouncer is not installed (Debian: apt-get install pgbouncer)")
	return ""
}
