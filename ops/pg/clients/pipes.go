package clients

import (
	"errors"
	"io"
	"os"
	"syscall"
	"time"
)

// connectPipes creates the pipes itself, because os/exec gives up if the reader of the output is slow.
func (p *process) connectPipes() (err error) {
	var theirs *os.File
	if p.stderr.pipe, theirs, err = os.Pipe(); err != nil {
		return err
	}
	p.cmd.Stderr, p.childPipeEnds = theirs, append(p.childPipeEnds, theirs)

	if p.call.Stdout != nil {
		if p.stdout, theirs, err = newStdoutPipe(); err != nil {
			return err
		}
		p.cmd.Stdout, p.childPipeEnds = theirs, append(p.childPipeEnds, theirs)
	}

	if p.call.Stdin != nil {
		if theirs, p.stdin, err = os.Pipe(); err != nil {
			return err
		}
		p.cmd.Stdin, p.childPipeEnds = theirs, append(p.childPipeEnds, theirs)
	}
	return nil
}

func (p *process) closeOurPipeEnds() { closeFiles([]*os.File{p.stdin, p.stdout, p.stderr.pipe}) }

// startCopying copies stdin, stdout and stderr in the background. An error ends the program.
func (p *process) startCopying() {
	p.stderr.finished.Go(p.stderr.readToEnd)
	if p.stdout != nil {
		p.stdoutCopied.Go(p.copyStdout)
	}
	if p.stdin != nil {
		p.stdinCopied.Go(p.copyStdin)
	}
}

func (p *process) copyStdout() {
	_, err := io.CopyBuffer(writerOnly{p.call.Stdout}, pollingReader{p.stdout}, make([]byte, pipeBufferSize))
	if err != nil && !errors.Is(err, os.ErrClosed) {
		p.abort(err)
		_, _ = io.Copy(io.Discard, pollingReader{p.stdout}) // let the program write until it ends
	}
}

// emptyPipeDelay is short enough that a program with 500 MB of output per second does not fill the pipe meanwhile.
const emptyPipeDelay = 2 * time.Millisecond

// pollingReader reads a pipe of newStdoutPipe.
type pollingReader struct{ pipe *os.File }

func (reader pollingReader) Read(p []byte) (int, error) {
	for {
		n, err := reader.pipe.Read(p)
		if !errors.Is(err, syscall.EAGAIN) {
			return n, err
		}
		time.Sleep(emptyPipeDelay)
	}
}

// copyStdin feeds the program's stdin. A program may end before it has read everything, and its exit code says whether that is an error.
func (p *process) copyStdin() {
	_, err := io.CopyBuffer(writerOnly{p.stdin}, readerOnly{p.call.Stdin}, make([]byte, pipeBufferSize))
	if err != nil && !errors.Is(err, syscall.EPIPE) && !errors.Is(err, os.ErrClosed) {
		p.abort(err) // do not close stdin first, or the program would take half a file for a complete one
		return
	}
	_ = p.stdin.Close()
}

// readerOnly and writerOnly hide the methods that make io.Copy ignore the given buffer.
type (
	readerOnly struct{ io.Reader }
	writerOnly struct{ io.Writer }
)

func closeFiles(files []*os.File) {
	for _, f := range files {
		_ = f.Close() // nothing is left to read or write; a second Close, or that of nil, has no effect
	}
}

// releaseFiles closes everything that prepare opened, also if the program was never started.
func (p *process) releaseFiles() {
	p.closeOurPipeEnds()
	closeFiles(p.childPipeEnds)
	p.secretFiles.release()
}
