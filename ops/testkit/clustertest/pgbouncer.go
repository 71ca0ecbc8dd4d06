package clustertest

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
)

// StartPgBouncer starts PgBouncer in front of a server until the end of the test, and returns the URL of the same database through it. mode
// is session, transaction or statement. more has further lines for its configuration. It skips the test if PgBouncer is neither on PATH nor
// where Debian installs it.
func StartPgBouncer(tb testing.TB, databaseURL, mode string, more ...string) string {
	tb.Helper()
	return StartPgBouncerFor(tb, databaseURL, []string{"*"}, nil, append([]string{"pool_mode = " + mode}, more...)...)
}

// StartPgBouncerFor is StartPgBouncer for a pooler that knows only some databases. Other roles have the URL's password.
func StartPgBouncerFor(tb testing.TB, databaseURL string, databases, otherRoles []string, settings ...string) string {
	tb.Helper()
	program, err := exec.LookPath("pgbouncer")
	if err != nil {
		program, err = exec.LookPath("/usr/sbin/pgbouncer")
		if err != nil {
			tb.Skip("PgBouncer is not installed (Debian: apt-get install pgbouncer)")
		}
	}
	u := parseURL(tb, databaseURL)
	password, _ := u.User.Password()
	dir := CreateServerDir(tb)
	port := FreePort(tb)
	config := filepath.Join(dir, "pgbouncer.ini")
	var routes, users string
	for _, name := range databases {
		routes += fmt.Sprintf("%s = host=127.0.0.1 port=%s\n", name, u.Port())
	}
	for _, role := range append([]string{u.User.Username()}, otherRoles...) {
		users += fmt.Sprintf("%q %q\n", role, password)
	}
	configText := fmt.Sprintf("[databases]\n%s[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = %d\nunix_socket_dir =\n"+
		"auth_type = plain\nauth_file = %s/users.txt\n%s\n", routes, port, dir, strings.Join(settings, "\n"))
	testkit.FailOnError(tb, os.WriteFile(config, []byte(configText), 0o600))
	testkit.FailOnError(tb, os.WriteFile(filepath.Join(dir, "users.txt"), []byte(users), 0o600))
	bouncer := exec.Command(program, config)
	bouncer.Dir, bouncer.SysProcAttr = "/", UnprivilegedProcessAttrs(tb, dir) // PgBouncer refuses to run as root
	StartProcess(tb, bouncer, "process up", syscall.SIGKILL)
	u.Host = net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	return u.String()
}

// FreePort returns a free port on loopback for a server of the test.
func FreePort(tb testing.TB) int {
	tb.Helper()
	port, err := privateserver.FindFreePort()
	testkit.FailOnError(tb, err)
	return port
}

// CreateServerDir replaces tb.TempDir for a server, whose user cannot enter the parent of that folder.
func CreateServerDir(tb testing.TB) string {
	tb.Helper()
	dir, err := os.MkdirTemp("", "dbbot-server-")
	testkit.FailOnError(tb, err)
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// UnprivilegedProcessAttrs makes a server run as an ordinary user if the tests run as root. It gives the folder and its
// content to that user.
func UnprivilegedProcessAttrs(tb testing.TB, dir string) *syscall.SysProcAttr {
	tb.Helper()
	if os.Getuid() != 0 {
		return &syscall.SysProcAttr{}
	}
	account, err := user.Lookup("postgres")
	if err != nil {
		account, err = user.Lookup("nobody")
	}
	testkit.FailOnError(tb, err)
	uid, _ := strconv.Atoi(account.Uid) // numbers on every system with such an account
	gid, _ := strconv.Atoi(account.Gid)
	testkit.FailOnError(tb, filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Lchown(path, uid, gid)
	}))
	return &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
}
