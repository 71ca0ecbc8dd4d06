package fetch

import (
	"context"
	"io"
	"os"
	"sync"
)

// growingFile is a file that others can read while it is written.
type growingFile struct {
	file       *os.File
	mu         sync.Mutex
	changed    *sync.Cond // signals that size or isComplete has changed
	size       int64
	isComplete bool
	err        error // why the file is incomplete; set together with isComplete
}

func createGrowingFile(path string) (*growingFile, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	g := &growingFile{file: file}
	g.changed = sync.NewCond(&g.mu)
	return g, err
}

// writeFrom fills the file with the output of convert, which reads source, and closes source.
func (g *growingFile) writeFrom(ctx context.Context, source *FileReader, convert func(io.Writer) error) {
	stop := context.AfterFunc(ctx, source.Close)
	err := convert(g)
	stop()
	source.Close()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.isComplete = true
	g.err = explainFullDisk(err)
	g.changed.Broadcast()
}

func (g *growingFile) Write(p []byte) (int, error) {
	n, err := g.file.Write(p)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.size += int64(n)
	g.changed.Broadcast()
	return n, err
}

// waitUntilComplete waits until nothing more is written, and returns the error of the writer.
func (g *growingFile) waitUntilComplete() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	for !g.isComplete {
		g.changed.Wait()
	}
	return g.err
}

// growingFileReader reads a growing file and waits for data that are still missing.
type growingFileReader struct {
	*growingFile
	offset int64
}

func (g *growingFileReader) Read(p []byte) (int, error) {
	g.mu.Lock()
	for g.offset == g.size && !g.isComplete {
		g.changed.Wait()
	}
	available := g.size - g.offset
	err := g.err
	g.mu.Unlock()
	switch {
	case err != nil:
		return 0, err
	case available == 0:
		return 0, io.EOF
	}
	n, err := g.file.ReadAt(p[:min(int64(len(p)), available)], g.offset)
	g.offset += int64(n)
	return n, err
}
