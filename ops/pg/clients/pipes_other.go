//go:build !linux

package clients

import "os"

// newStdoutPipe returns an ordinary pipe, because these systems cannot change its size.
func newStdoutPipe() (ours, theirs *os.File, err error) { return os.Pipe() }
