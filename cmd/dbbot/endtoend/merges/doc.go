// Package merges has only tests. They follow migrations from a pull request to their release. Read
// merges_test.go first.
package merges
