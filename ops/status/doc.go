// Package status groups what dbbot knows about a running database. It has no code of its own.
// Begin with postgres/status.go.
//
// The packages postgres, redis and endpoint read. Package problem says what is wrong now, alarm decides when people
// hear of it, and trend keeps the numbers over time.
package status
