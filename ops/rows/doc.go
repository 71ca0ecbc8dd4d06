// Package rows groups the work on an application's rows. It has no code of its own.
// Package query reads them. Package edit changes them, restores them and undoes that. Begin with edit/statement.go.
package rows
