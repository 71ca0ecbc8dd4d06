// Package crashes has only tests. They kill dbbot while it works, and check what the next instance
// does. Read crash_test.go first.
package crashes
