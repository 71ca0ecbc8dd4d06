// Package guides has only tests. They follow the manual from `dbbot init` to the first release. Read
// first_release_test.go first.
package guides
