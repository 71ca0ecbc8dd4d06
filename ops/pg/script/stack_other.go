//go:build !linux

package script

// maxDepth is the deepest nesting of words in a statement that the parser gets. Threads have 512 kB of stack on macOS. On
// Linux, 2 MB are enough for 4,000.
const maxDepth = 700
