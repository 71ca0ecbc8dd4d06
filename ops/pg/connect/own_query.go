package connect

import "strings"

// MarkOwnQuery adds the comment that tells dbbot's queries from the application's in pg_stat_statements and in logs.
// The query must begin with a keyword and a space. pg_stat_statements keeps a comment at that place.
func MarkOwnQuery(sql string) string { return strings.Replace(sql, " ", " /* dbbot */ ", 1) }
