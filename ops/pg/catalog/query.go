package catalog

import (
	"embed"
	"fmt"
	"io/fs"
	"strings"
	"sync"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// In these files, a line "-- name: columns" begins each query. A query about a part of an object, such as the columns
// of a table, finds the row of that object under the name parent.
//
//go:embed sql/*.sql
var queryFiles embed.FS

var commentLine = lazyregexp.New(`(?m)^ *--.*\n`)

// loadQueries returns the text of each query by its name.
var loadQueries = sync.OnceValue(func() map[string]string {
	paths, err := fs.Glob(queryFiles, "sql/*.sql")
	if err != nil {
		panic(err)
	}

	queries := map[string]string{}
	for _, path := range paths {
		content, err := queryFiles.ReadFile(path)
		if err != nil {
			panic(err)
		}

		for _, section := range strings.Split(string(content), "-- name: ")[1:] {
			name, text, _ := strings.Cut(section, "\n")
			queries[name] = strings.TrimSpace(text)
		}
	}
	return queries
})

func findQuery(name string) string {
	text, exists := loadQueries()[name]
	if !exists {
		panic("catalog: there is no query " + name)
	}
	return strings.TrimSuffix(commentLine.ReplaceAllString(text, ""), ";")
}

// part is a query that adds something to each row of its parent.
type part struct {
	name   string
	sql    string
	isList bool
}

// addFields adds the columns of a query with at most one row.
func addFields(name string) part { return part{name: name, sql: findQuery(name)} }

// addFieldsIf runs the query only where a boolean column of the parent is true.
func addFieldsIf(column, name string) part {
	return part{name: name, sql: fmt.Sprintf("SELECT * FROM (%s) fields WHERE parent.%s", findQuery(name), column)}
}

// addList adds the rows of a query under its name, each with its own parts.
func addList(name string, parts ...part) part {
	return part{name: name, sql: joinParts(findQuery(name), parts), isList: true}
}

// addSelected is like addList for the objects whose OIDs another query selects, in the order of that query.
func addSelected(name, selection string, parts ...part) part {
	const format = "SELECT item.* FROM (%s) selected, LATERAL (%s LIMIT 1) item"
	sql := fmt.Sprintf(format, findQuery(selection), findQuery(name))
	return part{name: name, sql: joinParts(sql, parts), isList: true}
}

// joinParts keeps the order of the parent's rows, because LIMIT makes PostgreSQL run a joined query row by row.
func joinParts(parentSQL string, parts []part) string {
	if len(parts) == 0 {
		return parentSQL
	}

	columns := []string{"*"}
	sources := []string{"(" + parentSQL + ") parent"}
	for _, p := range parts {
		if p.isList {
			columns = append(columns, fmt.Sprintf("(SELECT json_agg(item) FROM (%s) item) AS %s", p.sql, p.name))
		} else {
			sources = append(sources, fmt.Sprintf("LEFT JOIN LATERAL (%s LIMIT 1) %s ON true", p.sql, p.name))
		}
	}
	return "SELECT " + strings.Join(columns, ",\n") + "\nFROM " + strings.Join(sources, "\n")
}

// buildReading sends all queries as one statement, so that they see the same moment even while a migration runs. The
// shared queries run once, and the others read them like tables.
func buildReading(shared []string, parts ...part) string {
	definitions := ops.Map(shared, func(name string) string {
		return name + " AS MATERIALIZED (" + findQuery(name) + ")"
	})

	const format = "WITH %s\nSELECT row_to_json(reading) FROM (%s) reading"
	return fmt.Sprintf(format, strings.Join(definitions, ",\n"), joinParts("SELECT", parts))
}
