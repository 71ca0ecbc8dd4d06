package terminal

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"
)

// progressPrinter prints the progress of a command on standard error. On a terminal, it redraws one line; otherwise, it
// prints a line now and then.
type progressPrinter struct {
	mu          sync.Mutex
	output      io.Writer
	isTerminal  bool
	phase       string
	nextUpdate  time.Time
	hasOpenLine bool // true if the last line on the terminal has no line break yet
}

const (
	progressLineInterval   = 10 * time.Second
	progressRedrawInterval = 200 * time.Millisecond
)

func (p *Process) NewProgressPrinter() *progressPrinter {
	t := &progressPrinter{output: p.Stderr}
	if file, ok := p.Stderr.(interface{ Stat() (os.FileInfo, error) }); ok {
		if info, err := file.Stat(); err == nil {
			t.isTerminal = info.Mode()&os.ModeCharDevice != 0
		}
	}
	return t
}

// Update prints the progress if the phase has changed, or if enough time has passed since the last output.
func (p *progressPrinter) Update(phase string, done, total int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if phase == p.phase && now.Before(p.nextUpdate) {
		return
	}
	p.phase, p.nextUpdate = phase, now.Add(progressLineInterval)
	line := phase
	if total > 0 {
		line = fmt.Sprintf("%s %d%%", phase, min(100*done/total, 100))
	}
	if !p.isTerminal {
		fmt.Fprintln(p.output, line)
		return
	}
	p.nextUpdate, p.hasOpenLine = now.Add(progressRedrawInterval), true
	fmt.Fprint(p.output, "\r\x1b[K"+line)
}

func (p *progressPrinter) RemoveProgressLine() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.hasOpenLine {
		fmt.Fprint(p.output, "\r\x1b[K")
	}
	p.hasOpenLine = false
}
