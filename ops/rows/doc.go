// Package rows groups the work on an application's rows. It has no code of its own, only the tests that cross its
// packages.
//
// Package query reads rows. Package fix changes them with statements, batch changes very many, and fromcopy restores
// them. These three build on relation, which describes tables and finds rows, and on saved, which keeps rows for an
// undo and returns them. Begin with fix/statement.go.
package rows
