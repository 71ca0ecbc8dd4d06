package postgres

// Purpose says why a session stays although it seems to do nothing. It is empty for an ordinary session.
type Purpose string

// The purposes that PostgreSQL shows. It does not show the channels of other sessions, so only the last statement
// reveals a listener.
const (
	Listener       Purpose = "listener"
	AdvisoryHolder Purpose = "holder"
	AdvisoryWaiter Purpose = "waiter"
)

// Describe completes the sentence "Session 1 …".
func (p Purpose) Describe() string {
	return map[Purpose]string{
		Listener:       "listens for notifications",
		AdvisoryHolder: "holds an advisory lock",
		AdvisoryWaiter: "waits for an advisory lock",
	}[p]
}

// listenPattern also matches a session that has left one channel, because it may have others.
// \u003b is the semicolon, which our queries must not contain.
const listenPattern = `(^|\u003b)` + // the start of a statement
	`(\s|-{2}[^\n]*\n|/[*][^*]*[*]/)*` + // spaces and comments
	`(un)?listen\M\s*("[^"]+"|[^\s\u003b*]+)` + // the command and its channel
	`\s*($|\u003b|-{2}|/[*])` // the end of the statement

// buildPurposeSQL returns the expression for the Purpose of a row of pg_stat_activity. locks names pg_locks or a copy
// of it. The statements of other databases are not searched, because they can have another encoding.
func buildPurposeSQL(locks string) string {
	return `CASE
    WHEN datname IS DISTINCT FROM current_database() THEN ''
    WHEN wait_event = 'advisory' THEN 'waiter'
    WHEN pid IN (SELECT pid FROM ` + locks + ` WHERE locktype = 'advisory' AND granted) THEN 'holder'
    WHEN state IN ('idle', 'active') AND query ~* '` + listenPattern + `' THEN 'listener'
    ELSE '' END`
}
