package connect

import "strings"

// MarkOwnQuery adds the comment that tells dbbot's queries from the application's in pg_stat_statements and in logs. The
// query must begin with a keyword and a space. The comment follows that word, because pg_stat_statements keeps it there.
func MarkOwnQuery(sql string) string { return strings.Replace(sql, " ", " /* dbbot */ ", 1) }
