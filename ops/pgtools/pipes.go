package pgtools

import (
	"errors"
	"io"
	"os"
	"syscall"
	"time"
)

// connectPipes creates the pipes itself, because os/exec gives up if the reader of the output is slow.
func (p *process) connectPipes() error {
	ours, theirs, err := p.newOutputPipe()
	if err != nil {
		return err
	}
	p.cmd.Stderr, p.stderr.pipe = theirs, ours
	if p.call.Stdout != nil {
		p.stdout, theirs, err = p.newOutputPipe()
		if err != nil {
			return err
		}
		enlargePipe(p.stdout)
		p.cmd.Stdout = theirs
	}
	if p.call.Stdin != nil {
		r, w, err := os.Pipe()
		if err != nil {
			return err
		}
		p.cmd.Stdin, p.stdin = r, w
		p.ourPipeEnds, p.childPipeEnds = append(p.ourPipeEnds, w), append(p.childPipeEnds, r)
	}
	return nil
}

func (p *process) newOutputPipe() (ours, theirs *os.File, err error) {
	ours, theirs, err = os.Pipe()
	if err == nil {
		p.ourPipeEnds, p.childPipeEnds = append(p.ourPipeEnds, ours), append(p.childPipeEnds, theirs)
	}
	return ours, theirs, err
}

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
	_, err := io.CopyBuffer(writerOnly{p.call.Stdout}, &batchReader{pipe: p.stdout}, make([]byte, pipeBufferSize))
	if err != nil && !errors.Is(err, os.ErrClosed) {
		p.abort(err)
		_, _ = io.Copy(io.Discard, p.stdout) // let the program write until it ends
	}
}

// batchReader reads a pipe in large pieces. pg_dump writes 4 kB at a time, and each write would wake this process. According to
// measurements, this costs both processes more processor time than the compression of the output. So batchReader waits before the next read
// if it got only a little. The pipe has room for the output meanwhile.
type batchReader struct {
	pipe  *os.File
	delay time.Duration // before the next read
}

const (
	minStreamRead = 4 << 10 // bytes per read; less means a short answer and not a stream
	minReadDelay  = time.Millisecond / 4
	maxReadDelay  = 8 * time.Millisecond
)

func (b *batchReader) Read(p []byte) (int, error) {
	time.Sleep(b.delay) // 0 does not wait
	n, err := b.pipe.Read(p)
	switch {
	case n < minStreamRead || n > pipeBufferSize/2: // a short answer, or the pipe is almost full
		b.delay /= 4
	case n < pipeBufferSize/4:
		b.delay = min(max(2*b.delay, minReadDelay), maxReadDelay)
	}
	return n, err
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
		_ = f.Close() // nothing is left to read or write; a second Close has no effect
	}
}

// releaseFiles closes everything that prepare opened, also if the program was never started.
func (p *process) releaseFiles() {
	closeFiles(p.ourPipeEnds)
	closeFiles(p.childPipeEnds)
	p.secretFiles.release()
}
