// Package disasters has only tests. They lose data, and follow the manual to get it back. Read
// disasters_test.go first.
package disasters
