// Package shell quotes the words of commands that people paste into a shell. Read shell.go first.
package shell

import "strings"

// Quote returns a word as a POSIX shell reads it. It adds quotes only if they are needed.
func Quote(word string) string {
	if strings.ContainsAny(word, " \t\n'\"\\$&;()<>|*?`#!~[]{}") {
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return word
}
