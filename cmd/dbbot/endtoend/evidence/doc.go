// Package evidence has only tests. They check that dbbot works on an old database, and that less evidence never gives a
// better verdict. Read evidence_test.go first.
package evidence
