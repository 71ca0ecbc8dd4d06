package config

import (
	"fmt"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/query"
)

func (c *checker) checkColumnPatterns(path string, patterns []string) {
	for i, text := range patterns {
		if _, isValid := query.ParsePattern(text); !isValid {
			c.addFault(fmt.Sprintf("%s[%d]", path, i), "is not the name of a column",
				"Write table.column or schema.table.column, such as users.email. A part can be *.")
		}
	}
}

func parseColumnPattern(text string) query.Pattern {
	pattern, _ := query.ParsePattern(text) // the configuration was checked
	return pattern
}

// QueryDatabases returns the databases that have a login for /db query.
func (c Config) QueryDatabases() (databases []query.Database) {
	for _, d := range ops.Filter(c.Databases, func(d Database) bool { return d.QueryURL != "" }) {
		databases = append(databases, query.Database{
			Name: d.Name, URL: d.QueryURL, WatchURL: d.URL, OwnerURL: d.MigrateURL, History: d.historyTable(),
			Hide: ops.Map(d.Hide, parseColumnPattern), Show: ops.Map(d.Show, parseColumnPattern),
		})
	}
	return databases
}
