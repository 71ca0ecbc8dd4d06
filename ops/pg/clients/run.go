package clients

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/amazon"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

const (
	// terminateTimeout is the time between SIGTERM and SIGKILL. pg_dump ends after 30 ms.
	terminateTimeout = 5 * time.Second
	// stderrCloseTimeout is how long other processes of the group may keep stderr open after the program has ended.
	stderrCloseTimeout = 200 * time.Millisecond
	// killTimeout is how long the kernel may need to end killed processes.
	killTimeout = 5 * time.Second
	// pipeBufferSize is the size of the buffers for copying and of the pipe for the program's output, in bytes.
	pipeBufferSize = 1 << 20
)

// Command describes one run of a program.
type Command struct {
	Path              string
	Args              []string
	URL               ops.Secret       // empty if the program needs no server; then it gets no --dbname
	Database          string           // replaces the URL's database; may be any name
	Endpoint          connect.Endpoint // the server to which the URL must lead; may be zero
	ApplicationName   string           // at most 63 bytes
	SessionOptions    []string         // settings of the sessions: connect.FormatOption("lock_timeout", "1000")
	Env               []string         // NAME=value, in addition to the variables that every program gets
	SecretFileContent ops.Secret       // text for a file that the program can read at SecretFilePath; may be empty
	OmitSettings      bool             // leave out SessionOptions and the URL's settings: a pooler refuses them (connect.AcceptsStartupSettings)

	// Stdin and Stdout may be nil. Writes to Stdout must return when ctx ends. If a read from Stdin fails, Run ends the program, which would
	// otherwise take half a file for a complete one. Run does not wait for a read from Stdin after the program has ended.
	Stdin        io.Reader
	Stdout       io.Writer
	OnStderrLine func(string) // receives each line of stderr, redacted and truncated, from one goroutine; may be nil
}

// Run runs a program in its own process group and returns when the whole group has ended. The error is a *Failure if the program failed,
// context.Cause(ctx) if ctx ended, the error of Stdin or Stdout if one of them failed, and an *ops.Error if the program did not start. If
// this process dies, the program ends too.
func Run(ctx context.Context, c Command) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	p := &process{call: c, abort: abort, stderr: &stderrReader{onLine: c.OnStderrLine}}
	defer p.releaseFiles()
	if err := p.prepareCommand(ctx); err != nil {
		return err
	}

	err := p.startAndWait(ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return p.buildFailure(exit)
	}
	return err
}

type process struct {
	call            Command
	cmd             *exec.Cmd
	secretFiles     *secretFiles
	passwordExpires bool       // refreshPassword has to renew the password
	childPipeEnds   []*os.File // ends of the pipes that the child uses
	stdin           *os.File   // this process's end; nil if the call has no Stdin
	stdout          *os.File
	stderr          *stderrReader
	stdoutCopied    sync.WaitGroup
	stdinCopied     sync.WaitGroup
	abort           context.CancelCauseFunc // ends the group; the first cause is the error of Run
}

func (p *process) prepareCommand(ctx context.Context) error {
	p.cmd = exec.Command(p.call.Path)
	p.cmd.Env = buildEnvironment()
	p.cmd.Dir = "/"
	p.cmd.SysProcAttr = childAttributes()
	if p.call.URL != "" {
		if err := p.addConnectionSettings(ctx); err != nil {
			return err
		}
	}
	if p.call.SecretFileContent != "" {
		var err error
		if p.secretFiles, err = createSecretFiles(p.call.SecretFileContent.Reveal()); err != nil {
			return fmt.Errorf("the file of the key: %w", err)
		}
		p.cmd.ExtraFiles = p.secretFiles.inheritedFiles()
	}
	for _, variable := range p.call.Env {
		p.cmd.Env = append(p.cmd.Env, strings.ReplaceAll(variable, SecretFilePath, p.secretFiles.pathForGrandchildren()))
	}
	p.cmd.Args = append(p.cmd.Args, p.call.Args...)
	return p.connectPipes()
}

// addConnectionSettings passes the URL to the program. The password and the certificates are in secret files.
func (p *process) addConnectionSettings(ctx context.Context) error {
	connection, err := p.call.buildConnection(ctx)
	if err != nil {
		return err
	}
	p.secretFiles, err = createSecretFiles(formatPassfileLine(connection.password), string(connection.caCertificates))
	if err != nil {
		return fmt.Errorf("the files of the password and the certificates: %w", err)
	}
	p.stderr.maskPassword(connection.password)
	p.passwordExpires = connection.passwordExpires
	conninfo := strings.ReplaceAll(connection.conninfo, caFilePlaceholder, p.secretFiles.paths[1])
	p.cmd.Args = append(p.cmd.Args, "--no-password", "--dbname="+conninfo)
	p.cmd.Env = append(append(p.cmd.Env, connection.env...), "PGPASSFILE="+p.secretFiles.paths[0])
	p.cmd.ExtraFiles = p.secretFiles.inheritedFiles()
	return nil
}

// startAndWait starts the program and waits for its end on the same operating system thread. Linux ends the program (Pdeathsig) when the
// thread that started it ends, not only when this process does.
func (p *process) startAndWait(ctx context.Context) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := p.cmd.Start(); err != nil {
		return &ops.Error{
			Message: ops.RedactedExcerpt(p.call.Path) + " cannot be started.",
			Hint:    "Is it still installed, and executable?",
			Cause:   err,
		}
	}
	closeFiles(p.childPipeEnds)
	p.startCopying()
	ended := make(chan struct{})
	var watchers sync.WaitGroup
	watchers.Go(func() { p.terminateIfCancelled(ctx, ended) })
	if p.passwordExpires {
		watchers.Go(func() { p.refreshPassword(ctx, ended) })
	}
	err := p.cmd.Wait()
	close(ended)
	watchers.Wait()
	p.killLeftoversAndFinishCopying()
	return err
}

// refreshPassword writes new tokens for the program until it ends, because pg_restore connects again at its end, which may be hours later.
func (p *process) refreshPassword(ctx context.Context, ended <-chan struct{}) {
	refresh := time.Tick(amazon.DatabaseTokenTTL / 2)
	for {
		select {
		case <-refresh:
			connection, err := p.call.buildConnection(ctx)
			if err == nil { // after an error, the next attempt still comes before the token expires
				_ = p.secretFiles.rewriteFirst(formatPassfileLine(connection.password))
			}
		case <-ended:
			return
		}
	}
}

// terminateIfCancelled ends the group when ctx ends: with SIGTERM, and after terminateTimeout with SIGKILL.
func (p *process) terminateIfCancelled(ctx context.Context, ended <-chan struct{}) {
	select {
	case <-ctx.Done():
	case <-ended:
		return
	}
	p.signalGroup(syscall.SIGTERM)
	select {
	case <-time.After(terminateTimeout):
		p.signalGroup(syscall.SIGKILL)
	case <-ended:
	}
}

// signalGroup sends a signal to the whole group. The group's id cannot belong to other processes before Wait has returned.
func (p *process) signalGroup(s syscall.Signal) { _ = syscall.Kill(-p.cmd.Process.Pid, s) }

// killLeftoversAndFinishCopying kills the processes that the program left in its group, and waits for the end of all copying. While such a process holds
// stderr open, the group exists, so its id cannot belong to other processes.
func (p *process) killLeftoversAndFinishCopying() {
	if !waitWithTimeout(&p.stderr.finished, stderrCloseTimeout) {
		p.signalGroup(syscall.SIGKILL)
		if !waitWithTimeout(&p.stderr.finished, killTimeout) {
			p.closeOurPipeEnds()
			p.stderr.finished.Wait()
		}
	}
	p.stdoutCopied.Wait() // as slow as the reader of Stdout, but ends with ctx
	p.closeOurPipeEnds()
	waitWithTimeout(&p.stdinCopied, stderrCloseTimeout)
}

func waitWithTimeout(group *sync.WaitGroup, timeout time.Duration) bool {
	done := make(chan struct{})
	go func() { group.Wait(); close(done) }()
	select {
	case <-done:
		return true
	case <-time.After(timeout):
		return false
	}
}

// passedVariables are the variables that every program gets, with the paths of libraries, certificates and tickets. All others, above all
// dbbot's secrets, stay here.
var passedVariables = []string{
	"PATH", "HOME", "TMPDIR", "LD_LIBRARY_PATH", "KRB5CCNAME", "KRB5_CONFIG", "SSL_CERT_FILE", "SSL_CERT_DIR", "OPENSSL_CONF",
}

// libpqVariables are variables of libpq that pgx reads too, so the programs must get the same values.
var libpqVariables = []string{
	"PGSSLMODE", "PGSSLCERT", "PGSSLKEY", "PGSSLROOTCERT", "PGSSLSNI", "PGSSLNEGOTIATION", "PGSSLCERTMODE", "PGCHANNELBINDING", "PGREQUIREAUTH",
	"PGTARGETSESSIONATTRS", "PGMINPROTOCOLVERSION", "PGMAXPROTOCOLVERSION",
}

// buildEnvironment returns the variables for a program. Messages are in English.
func buildEnvironment() []string {
	variables := []string{"LC_ALL=C", "TZ=UTC"}
	for _, name := range slices.Concat(passedVariables, libpqVariables) {
		if value, ok := os.LookupEnv(name); ok {
			variables = append(variables, name+"="+value)
		}
	}
	return variables
}

// SecretFilePath in Command.Env stands for the path of the file with SecretFileContent. The path is for a shell that the program starts.
const SecretFilePath = "{inherited}"

// nonexistentPath keeps a program from looking for a default file in the home directory.
const nonexistentPath = "/dev/null/none"

// formatPassfileLine returns the line of a PGPASSFILE that applies to every server, or an empty string without a password.
func formatPassfileLine(password string) string {
	if password == "" {
		return ""
	}
	return "*:*:*:*:" + strings.NewReplacer(`\`, `\\`, ":", `\:`).Replace(password) + "\n"
}
