package clients

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

type Failure struct {
	Program    string         // "pg_dump"
	ExitCode   int            // -1 if a signal ended the program
	Signal     syscall.Signal // 0 if no signal ended the program
	StderrTail []string       // the last lines of stderr, redacted and truncated
}

func (f *Failure) Error() string {
	end := fmt.Sprintf("%s ended with status %d", f.Program, f.ExitCode)
	if f.Signal != 0 {
		end = fmt.Sprintf("%s was ended by the signal %s", f.Program, f.Signal)
	}
	if line := f.FirstErrorOrLastLine(); line != "" {
		return end + ": " + line
	}
	return end
}

var errorLinePattern = lazyregexp.New(`(?:^|: )(?:error|fatal|detail): `)

// FirstErrorOrLastLine returns the first line of stderr that reports an error, because later errors are often its consequences. If there is none,
// it returns the last line, which may be empty.
func (f *Failure) FirstErrorOrLastLine() string {
	for _, line := range f.StderrTail {
		if match := errorLinePattern.FindStringIndex(line); match != nil {
			return line[match[1]:]
		}
	}
	if len(f.StderrTail) > 0 {
		return f.StderrTail[len(f.StderrTail)-1]
	}
	return ""
}

func (p *process) buildFailure(exit *exec.ExitError) *Failure {
	f := &Failure{Program: filepath.Base(p.call.Path), ExitCode: exit.ExitCode(), StderrTail: p.stderr.lastLines}
	if status, ok := exit.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		f.Signal = status.Signal()
	}
	return f
}

const (
	maxTailLines = 20
	maxLineBytes = 2000 // addLine truncates longer lines, because a line may contain a whole statement
)

// stderrReader reads a program's stderr up to its end and keeps the last lines.
type stderrReader struct {
	pipe      *os.File
	onLine    func(string)
	password  string
	finished  sync.WaitGroup
	lastLines []string // others may read them after finished
}

// maskPassword makes addLine hide the password. It ignores passwords under four characters, which would match parts of words.
func (s *stderrReader) maskPassword(password string) {
	if len(password) >= 4 {
		s.password = password
	}
}

func (s *stderrReader) readToEnd() {
	reader := bufio.NewReaderSize(s.pipe, maxLineBytes)
	for {
		line, err := reader.ReadSlice('\n')
		if len(line) > 0 {
			s.addLine(string(line))
		}
		for errors.Is(err, bufio.ErrBufferFull) { // skip the rest of a long line
			_, err = reader.ReadSlice('\n')
		}
		if err != nil {
			_, _ = io.Copy(io.Discard, s.pipe) // the pipe is empty or closed
			return
		}
	}
}

// copyRowPattern matches a row of a table in the context of an error of COPY.
var copyRowPattern = lazyregexp.New(`(COPY .*, line \d+(?:, column [^:]*)?: ).*`)

func (s *stderrReader) addLine(line string) {
	if s.password != "" {
		line = strings.ReplaceAll(line, s.password, "***")
	}
	line = copyRowPattern.ReplaceAllString(ops.Redact(strings.TrimRight(line, "\r\n")), `$1***`)
	line = ops.Printable(line, maxLineBytes)
	s.lastLines = append(s.lastLines, line)
	if len(s.lastLines) > maxTailLines {
		s.lastLines = s.lastLines[1:]
	}
	if s.onLine != nil {
		s.onLine(line)
	}
}
