// Package pg groups what all features need from PostgreSQL. It has no code of its own.
// Begin with package connect, which opens every connection.
//
//	script, sqltree, effects, sideeffects    read SQL, and say what it does
//	catalog, toolhistory                     say what a database contains
//	clients, archive                         run pg_dump and pg_restore, and read their archives
//	privateserver, scratchserver, scratchdb  provide servers and temporary databases
//	amazon, errorcause                       sign logins, and explain errors
package pg
