package clients

import (
	"os"
	"strconv"
	"strings"
	"syscall"
)

// childAttributes returns the attributes of a child. It has its own process group, so that Ctrl-C does not reach it and dbbot can end the
// whole group. When this process dies, the kernel sends SIGTERM, and pg_dump then also ends its workers and their queries.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
}

// secretFiles are unnamed files for one program. No other user can open them, and they disappear when all processes that hold them have
// ended.
type secretFiles struct {
	files []*os.File // the program inherits these
	paths []string
}

// createSecretFiles creates a file for each text that is not empty.
func createSecretFiles(texts ...string) (*secretFiles, error) {
	h := &secretFiles{}
	for _, text := range texts {
		if text == "" {
			h.paths = append(h.paths, nonexistentPath)
			continue
		}
		file, err := os.CreateTemp("", "dbbot-") // mode 0600
		if err != nil {
			h.release()
			return nil, err
		}
		h.files = append(h.files, file)
		// The program inherits the files with the numbers after stderr. Each open of this path gets its own position in the file.
		h.paths = append(h.paths, "/proc/self/fd/"+strconv.Itoa(2+len(h.files)))
		if err := os.Remove(file.Name()); err != nil {
			h.release()
			return nil, err
		}
		if _, err := file.WriteString(text); err != nil {
			h.release()
			return nil, err
		}
	}
	return h, nil
}

// rewriteFirst replaces the content of the first file. The next process that opens the file sees it.
func (s *secretFiles) rewriteFirst(text string) error {
	if _, err := s.files[0].WriteAt([]byte(text), 0); err != nil {
		return err
	}
	return s.files[0].Truncate(int64(len(text)))
}

func (s *secretFiles) inheritedFiles() []*os.File { return s.files }

// pathForGrandchildren returns the path of the first file for a program that a shell of the child starts, because that shell may close
// inherited files.
func (s *secretFiles) pathForGrandchildren() string {
	if s == nil {
		return nonexistentPath
	}
	return strings.Replace(s.paths[0], "self", "$PPID", 1)
}

func (s *secretFiles) release() {
	if s != nil {
		closeFiles(s.files)
	}
}
