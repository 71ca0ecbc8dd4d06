// Package rules groups dbbot's own rules and records, which need no server. It has no code of its own.
// Begin with approval/approval.go, which has the states of a request.
//
// Package policy says who may do what, and audit chains the entries of the log. Package task has the records of
// background tasks.
package rules
