package privateserver

import (
	"bytes"
	"io"
	"strings"
	"sync"
)

// serverLog receives the messages of a server. It notices when the server is ready, and keeps the last lines for errors.
type serverLog struct {
	ready  chan struct{}
	copyTo io.Writer // receives every line too; may be nil

	mu          sync.Mutex
	isReady     bool
	partialLine []byte // the start of an incomplete line
	lines       []string
}

const (
	maxKeptLines = 20
	maxLineBytes = 4096 // serverLog cuts longer lines, because a line may contain a whole statement
)

func newServerLog(copyTo io.Writer) *serverLog {
	return &serverLog{ready: make(chan struct{}), copyTo: copyTo}
}

// Write always succeeds, so the server never waits for this process.
func (s *serverLog) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	rest := p
	for {
		line, more, ended := bytes.Cut(rest, []byte{'\n'})
		if len(s.partialLine) < maxLineBytes {
			s.partialLine = append(s.partialLine, line[:min(len(line), maxLineBytes)]...)
		}
		if !ended {
			return len(p), nil
		}
		s.addLine(string(s.partialLine))
		s.partialLine, rest = s.partialLine[:0], more
	}
}

func (s *serverLog) addLine(line string) {
	if !s.isReady && strings.Contains(line, readyLine) {
		s.isReady = true
		close(s.ready)
	}
	if s.copyTo != nil {
		_, _ = io.WriteString(s.copyTo, line+"\n") // a failure here must not stop the server
	}
	s.lines = append(s.lines, line)
	if len(s.lines) > maxKeptLines {
		s.lines = s.lines[1:]
	}
}

func (s *serverLog) lastLines() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Join(s.lines, "\n")
}
