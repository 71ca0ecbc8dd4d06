package privateserver

import (
	"context"
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"github.com/dbbot/dbbot/ops"
)

// persistentSettings are the settings of a server with dbbot's own tables. It is small, and listens at a socket in its folder, not at a
// port.
var persistentSettings = map[string]string{
	"listen_addresses": "", "port": "5432", "fsync": "on", "synchronous_commit": "on", "full_page_writes": "on",
	"shared_buffers": "32MB", "max_connections": "50", "jit": "off", "max_wal_size": "128MB",
}

// ErrInUse means that another process runs the server of this folder.
var ErrInUse = errors.New("another process runs this server")

// PersistentURL returns the URL of the server in a folder. Every user who may enter the folder may log in.
func PersistentURL(dir string) ops.Secret {
	// The URL names the port, because PGPORT may be set for another server.
	return ops.Secret("postgres://dbbot@/postgres?port=5432&host=" + escapeSocketDir(dir))
}

// escapeSocketDir escapes a folder for the query of a URL. PostgreSQL's clients do not read a plus as a space.
func escapeSocketDir(dir string) string {
	return strings.ReplaceAll(url.QueryEscape(dir), "+", "%20")
}

// HasServerData reports whether a folder contains a server's data. It returns true if this user may not look.
func HasServerData(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "data"))
	return !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR)
}

// CanCreatePersistent reports whether StartOrCreatePersistent could use a folder. It creates nothing.
func CanCreatePersistent(dir string) bool {
	const maxSocketPathLength = 103 // see unix(4) of macOS
	_, err := serverUserFor(filepath.Dir(dir))
	return err == nil && len(filepath.Join(dir, ".s.PGSQL.5432")) <= maxSocketPathLength && CanWriteFolder(dir)
}

// CanWriteFolder reports whether this process may write in a folder, or create it. It creates nothing.
func CanWriteFolder(dir string) bool {
	const mayWriteAndEnter = 3 // see access(2)
	for {
		err := syscall.Access(dir, mayWriteAndEnter)
		if !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return err == nil
		}
		dir = filepath.Dir(dir)
	}
}

// StartOrCreatePersistent starts the server of a folder, and creates it first if necessary. The server ends with this process, but its data stay.
func StartOrCreatePersistent(ctx context.Context, dir string) (c *Cluster, err error) {
	c = &Cluster{Dir: dir, isPersistent: true}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.StopAndRemoveIfTemporary())
		}
	}()
	if c.owner, err = serverUserFor(filepath.Dir(dir)); err != nil {
		return c, err
	}
	if err = c.createAndLockDirectory(); err != nil {
		return c, err
	}
	if c.Binaries, err = findBinariesFor(ctx, c.dataDir()); err != nil {
		return c, err
	}
	if HasServerData(dir) {
		err = endOrphanedServer(c.dataDir())
	} else {
		err = c.createPersistentData(ctx)
	}
	if err != nil {
		return c, err
	}
	return c, c.startOnFreePort(ctx, persistentSettings, nil)
}

// createAndLockDirectory creates the directory if necessary, locks it and gives it to the server's user.
func (c *Cluster) createAndLockDirectory() error {
	err := errors.Join(os.MkdirAll(filepath.Dir(c.Dir), 0o755), os.MkdirAll(c.Dir, 0o700))
	if err == nil {
		c.lock, err = lockDirectory(c.Dir)
	}
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return &ops.Error{
			Message: "Another dbbot uses its private PostgreSQL in " + c.Dir + ".", Cause: ErrInUse,
			Hint: "End it. Several instances need a database that all of them reach: dbbot state move --help.",
		}
	}
	if err == nil {
		err = errors.Join(c.owner.chown(c.Dir), c.owner.chown(c.lock.Name()))
	}
	if err != nil {
		return &ops.Error{
			Message: "The folder " + c.Dir + " of dbbot's own PostgreSQL cannot be used.", Cause: err,
			Hint: "Let it belong to the user who runs dbbot, or set state.url to another database.",
		}
	}
	return nil
}

func (c *Cluster) createPersistentData(ctx context.Context) error {
	if err := os.WriteFile(filepath.Join(c.Dir, ".gitignore"), []byte("*\n"), 0o600); err != nil {
		return err
	}
	return c.runInitdb(ctx, "--username=dbbot", "--auth=trust")
}

// serverUserFor returns the account that runs a server in a folder. For root it is the owner of the folder, so that a service and root can
// run the same server in turn.
func serverUserFor(dir string) (serverUser, error) {
	info, err := os.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return serverUserFor(filepath.Dir(dir))
	}
	if err != nil || os.Geteuid() != 0 {
		return unprivilegedUser()
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && stat.Uid != 0 {
		return serverUser{switchUser: true, uid: int(stat.Uid), gid: int(stat.Gid)}, nil
	}
	if !isTraversable(dir) {
		return serverUser{}, &ops.Error{
			Message: "PostgreSQL refuses to run as root, and no other user may enter " + dir + ".",
			Hint:    "Start dbbot as an ordinary user, or put its configuration into /etc/dbbot.",
		}
	}
	return unprivilegedUser()
}

// findBinariesFor returns programs that can read existing data, which must have the same major version. Without data, it returns the
// newest.
func findBinariesFor(ctx context.Context, dataDir string) (Binaries, error) {
	version, err := os.ReadFile(filepath.Join(dataDir, "PG_VERSION"))
	if err != nil {
		return FindNewestBinaries(ctx)
	}
	major := strings.TrimSpace(string(version))
	if number, err := strconv.Atoi(major); err == nil {
		if b, isInstalled := FindBinaries(ctx, number); isInstalled {
			return b, nil
		}
	}

	command := "On Debian: apt install postgresql-" + major
	if runtime.GOOS == "darwin" {
		command = "With Homebrew: brew install postgresql@" + major
	}
	return Binaries{}, &ops.Error{
		Message: "dbbot's own tables were written by PostgreSQL " + major + ", whose server programs are not installed any more.",
		Hint:    "Install them next to the newer ones. " + command,
	}
}
