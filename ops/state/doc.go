// Package state groups dbbot's own data, and the work that this data asks for. It has no code of its own.
// Begin with storage/update_request.go.
//
// Package storage has dbbot's tables, job runs each approved request once, and coordination uses the optional Redis.
package state
