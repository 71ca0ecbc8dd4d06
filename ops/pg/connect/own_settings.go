package connect

import (
	"strings"

	"github.com/jackc/pgx/v5"
)

// This file makes dbbot's own statements independent of the defaults of a database.

// These statements name the isolation level. With "serializable" as the default, a statement would not see what was
// committed while it waited for a lock, a read could fail the application's transactions, and a replica would refuse.
const (
	BeginSQL         = "BEGIN ISOLATION LEVEL READ COMMITTED"
	BeginReadOnlySQL = BeginSQL + " READ ONLY"
)

// findMissingTimeFormats returns the settings that a session needs, so that the driver can parse its times.
// They keep the order of day and month in which the session reads dates.
func findMissingTimeFormats(conn *pgx.Conn) map[string]string {
	missing := map[string]string{}
	for name, format := range map[string]string{"DateStyle": "ISO", "IntervalStyle": "postgres"} {
		current, _, _ := strings.Cut(conn.PgConn().ParameterStatus(name), ",")
		if current != "" && current != format {
			missing[name] = format
		}
	}
	return missing
}
