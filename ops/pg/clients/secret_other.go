//go:build !linux

package clients

import (
	"os"
	"path/filepath"
	"strconv"
	"syscall"
)

// childAttributes returns the attributes of a child, which has its own process group. These systems cannot end the child when this process
// dies. Then the child's output breaks, and it ends with its next write.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// secretFiles are files for one program, in a folder that only this user may enter.
type secretFiles struct {
	dir   string
	paths []string
}

// createSecretFiles creates a file for each text that is not empty.
func createSecretFiles(texts ...string) (*secretFiles, error) {
	dir, err := os.MkdirTemp("", "dbbot-") // 0700
	if err != nil {
		return nil, err
	}
	s := &secretFiles{dir: dir}
	for i, text := range texts {
		path := nonexistentPath
		if text != "" {
			path = filepath.Join(dir, strconv.Itoa(i))
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				s.release()
				return nil, err
			}
		}
		s.paths = append(s.paths, path)
	}
	return s, nil
}

func (s *secretFiles) rewriteFirst(text string) error {
	return os.WriteFile(s.paths[0], []byte(text), 0o600)
}

func (s *secretFiles) inheritedFiles() []*os.File { return nil }

// pathForGrandchildren returns the path of the first file for a program that the child starts.
func (s *secretFiles) pathForGrandchildren() string {
	if s == nil {
		return nonexistentPath
	}
	return s.paths[0]
}

func (s *secretFiles) release() {
	if s != nil {
		_ = os.RemoveAll(s.dir)
	}
}
