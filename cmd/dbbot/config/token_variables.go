package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops/migrations/git"
)

// GitTokenVariable returns the variable from which the token for a database's repository comes.
func (c Config) GitTokenVariable(d Database) string {
	i := slices.IndexFunc(c.Databases, func(other Database) bool { return other.Name == d.Name })
	return cmp.Or(c.tokenVariables[fmt.Sprintf("databases[%d].migrations.git.token", i)], git.DefaultTokenVariable)
}

// VercelTokenVariable returns the variable from which VercelToken comes.
func (c Config) VercelTokenVariable(a App) string {
	i := slices.IndexFunc(c.Apps, func(other App) bool { return other.Name == a.Name })
	return cmp.Or(
		c.tokenVariables[fmt.Sprintf("apps[%d].vercel.token", i)],
		c.tokenVariables["platform.vercel.token"],
		"VERCEL_TOKEN",
	)
}

// PlatformTokenVariable returns the variable that the configuration names for the token of a service under platform.
// It returns "" if the service's default applies.
func (c Config) PlatformTokenVariable(service string) string {
	return c.tokenVariables["platform."+service+".token"]
}

// findTokenVariables leaves out empty variables, because the default then applies.
func (d *document) findTokenVariables() map[string]string {
	variables := map[string]string{}
	for path, n := range d.nodes {
		if strings.HasSuffix(path, ".token") && n.Value != "" {
			variables[path] = strings.Trim(pureReferencePattern.FindString(d.originalText[path]), "${}")
		}
	}
	return variables
}
