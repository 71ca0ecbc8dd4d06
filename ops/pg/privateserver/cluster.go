package privateserver

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// initdb takes about a second, and a server is ready after 0.1 s (measured on two cores). The timeouts allow for a busy machine.
const (
	initdbTimeout            = 5 * time.Minute
	readyTimeout             = 2 * time.Minute
	fastShutdownTimeout      = 10 * time.Second // for a fast shutdown, which ends all sessions and writes a checkpoint
	immediateShutdownTimeout = 5 * time.Second  // for an immediate shutdown, and for SIGKILL
	maxStartAttempts         = 3                // another program may take the free port first
)

// Options of a cluster. The zero value is valid.
type Options struct {
	Binaries Binaries          // default: the result of FindBinaries
	Settings map[string]string // override those of serverCommand: {"max_connections": "20"}
	Log      io.Writer         // receives each line of the server's log; may be nil
	Template *Cluster          // copy the data of this cluster, which is running or has never run

	ParentDir    string // default: the folder for temporary files
	Superuser    string // default: postgres; a copy has that of its template
	IsSocketOnly bool   // listen only at a socket in the cluster's directory, for which see MaxParentDirLength
}

// MaxParentDirLength leaves room for the name of a socket, whose path is limited to about 100 bytes.
const MaxParentDirLength = 55

// Cluster is a PostgreSQL server with one superuser and a directory.
type Cluster struct {
	Binaries     Binaries
	Dir          string // contains the data, the lock, and the socket of a persistent server
	Port         int
	superuser    string // empty for postgres
	password     string
	isSocketOnly bool
	owner        serverUser
	isPersistent bool // Stop keeps the directory
	lock         *os.File
	server       *server
	downReason   atomic.Pointer[ops.Error]
}

// StartTemporary creates a new cluster and waits until it accepts connections. The server ends with this process. If this process is killed,
// RemoveOrphanedServers removes the directory.
func StartTemporary(ctx context.Context, o Options) (*Cluster, error) {
	c, err := CreateTemporary(ctx, o)
	if err != nil {
		return nil, err
	}
	if err := c.startOnFreePort(ctx, o.Settings, o.Log); err != nil {
		return nil, errors.Join(err, c.StopAndRemoveIfTemporary())
	}
	return c, nil
}

// CreateTemporary creates a new cluster and does not start it. Stop removes its directory.
func CreateTemporary(ctx context.Context, o Options) (*Cluster, error) {
	if o.Binaries.Dir == "" {
		binaries, err := FindNewestBinaries(ctx)
		if err != nil {
			return nil, err
		}
		o.Binaries = binaries
	} else if o.Binaries.Major == 0 {
		o.Binaries, _ = InspectBinaries(ctx, o.Binaries.Dir) // initdb reports what is wrong with them
	}
	c := &Cluster{Binaries: o.Binaries, superuser: o.Superuser, password: rand.Text(), isSocketOnly: o.IsSocketOnly}
	if err := c.createFiles(ctx, o.ParentDir, o.Template); err != nil {
		return nil, errors.Join(err, c.StopAndRemoveIfTemporary())
	}
	return c, nil
}

// createFiles creates the directory, its lock and the data. It copies the data of template if that is not nil.
func (c *Cluster) createFiles(ctx context.Context, parentDir string, template *Cluster) (err error) {
	if c.owner, err = unprivilegedUser(); err != nil {
		return err
	}
	if c.Dir, c.lock, err = createLockedDirectory(parentDir, c.owner); err != nil {
		return err
	}
	if template != nil && template.server != nil {
		return c.copyDataOfRunningServer(ctx, template)
	}
	if template != nil {
		return c.copyData(template)
	}
	passwordFile := filepath.Join(c.Dir, "password")
	if err := os.WriteFile(passwordFile, []byte(c.password), 0o600); err != nil {
		return err
	}
	defer os.Remove(passwordFile)
	if err := c.owner.chown(passwordFile); err != nil {
		return err
	}
	return c.runInitdb(ctx,
		"--username="+c.getSuperuser(), "--auth=scram-sha-256", "--pwfile="+passwordFile, "--no-sync")
}

func (c *Cluster) getSuperuser() string { return cmp.Or(c.superuser, "postgres") }

// runInitdb creates the data in a temporary folder and renames that at the end, so the data are complete or absent.
func (c *Cluster) runInitdb(ctx context.Context, options ...string) error {
	unfinished := c.dataDir() + ".new"
	if err := os.RemoveAll(unfinished); err != nil {
		return err
	}
	options = append(options, "--pgdata="+unfinished, "--encoding=UTF8", "--no-locale")
	if err := c.runProgram(ctx, "initdb could not make a PostgreSQL cluster.", nil, c.Binaries.Path("initdb"), options...); err != nil {
		return err
	}
	return os.Rename(unfinished, c.dataDir())
}

// runProgram runs a program that creates the data, as the owner of the cluster. failure is the message of its error.
func (c *Cluster) runProgram(ctx context.Context, failure string, variables []string, program string, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, initdbTimeout)
	defer cancel()

	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = c.Dir, append(cleanEnvironment(), variables...), c.owner.processAttributes()
	if out, err := cmd.CombinedOutput(); err != nil {
		return &ops.Error{Message: failure, Hint: lastLine(string(out)), Cause: err}
	}
	return nil
}

func (c *Cluster) startOnFreePort(ctx context.Context, settings map[string]string, log io.Writer) (err error) {
	for range maxStartAttempts {
		if c.Port, err = FindFreePort(); err != nil {
			return err
		}
		c.server, err = startServer(ctx, c.serverCommand(settings), c.owner, log)
		if err == nil {
			return nil
		}
	}
	return err
}

// serverCommand returns the command line of postgres itself, because pg_ctl would detach the server from this process.
func (c *Cluster) serverCommand(settings map[string]string) []string {
	allSettings := map[string]string{
		"listen_addresses": "127.0.0.1", "port": strconv.Itoa(c.Port),
		"unix_socket_directories": "", // the path of a socket is limited to about 100 bytes, which TMPDIR can exceed
		// a crash also removes the directory, so nothing has to reach the disk
		"fsync": "off", "synchronous_commit": "off", "full_page_writes": "off",
		"lc_messages": "C", "logging_collector": "off", "log_destination": "stderr",
		"log_min_messages": "log", // a higher level would hide the line that says that the server is ready
	}
	if c.isPersistent {
		allSettings["unix_socket_directories"] = c.Dir
	}
	if c.isSocketOnly {
		allSettings["listen_addresses"], allSettings["unix_socket_directories"] = "", `"`+c.Dir+`"`
	}
	maps.Copy(allSettings, settings)
	args := []string{c.Binaries.Path("postgres"), "-D", c.dataDir()}
	for name, value := range allSettings {
		args = append(args, "-c"+name+"="+value)
	}
	return args
}

// URL returns the superuser's URL of a database, on loopback or at the socket, without TLS.
func (c *Cluster) URL(database string) string {
	return c.URLWithLogin(c.getSuperuser(), c.password, database)
}

func (c *Cluster) URLWithLogin(role, password, database string) string {
	u := url.URL{
		Scheme: "postgres", User: url.UserPassword(role, password),
		Host: net.JoinHostPort("127.0.0.1", strconv.Itoa(c.Port)), Path: "/" + database, RawQuery: "sslmode=disable",
	}
	if c.isSocketOnly {
		u.Host = ""
		u.RawQuery += "&port=" + strconv.Itoa(c.Port) + "&host=" + escapeSocketDir(c.Dir)
	}
	return u.String()
}

// LimitMemory limits the private memory of each later session, on Linux. If the machine runs out of memory all the
// same, the kernel ends these sessions first.
func (c *Cluster) LimitMemory(bytes uint64) error {
	return c.owner.limitMemory(c.server.process.Pid, bytes)
}

// StopAndRemoveIfTemporary ends the server and removes its directory, unless the cluster is persistent. A second call has no effect.
func (c *Cluster) StopAndRemoveIfTemporary() error {
	var err error
	if c.server != nil {
		err = c.server.shutDown()
	}
	if c.Dir != "" && !c.isPersistent {
		err = errors.Join(err, os.RemoveAll(c.Dir))
	}
	if c.lock != nil {
		c.lock.Close()
		c.lock = nil
	}
	return err
}

func (c *Cluster) dataDir() string { return filepath.Join(c.Dir, "data") }

// cleanEnvironment leaves out variables that are meant for other servers (PGPORT, PGOPTIONS, LC_ALL).
func cleanEnvironment() []string {
	return []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C", "TZ=UTC", "TMPDIR=" + os.TempDir()}
}

func lastLine(s string) string {
	lines := strings.Split(strings.TrimSpace(s), "\n")
	return ops.RedactedExcerpt(lines[len(lines)-1])
}

func (c *Cluster) String() string {
	return fmt.Sprintf("PostgreSQL %d on 127.0.0.1:%d", c.Binaries.Major, c.Port)
}
