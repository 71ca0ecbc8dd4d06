// Package migrations groups all that happens to a migration, from its merge to its Undo. It has no code of its own.
// Begin with runner/service.go, which Slack and the terminal call.
//
//	git      reads the files from the team's repository
//	planner  compares them with the history of a database, which package history reads
//	review   rehearses them, and says what they will do
//	reverse  writes the way back, and saves the values that it needs
//	apply    runs them, as soon as package lockwait finds their tables free
//	release  decides whether the code may go live
package migrations
