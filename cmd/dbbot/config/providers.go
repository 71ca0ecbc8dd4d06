package config

import (
	"net/url"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// ProviderAccess is the login for a service that hosts databases.
type ProviderAccess struct {
	Token ops.Secret `yaml:"token"` // default: NEON_API_KEY or SUPABASE_ACCESS_TOKEN
	API   string     `yaml:"api"`   // replaces the address of the service's API
}

// provider is a service that can restore databases to an earlier time.
type provider struct {
	addressForm   string // an example of its addresses
	tokenVariable string // the default variable for its token; empty if the service needs no token
}

// providers are the known services by the scheme of their addresses. A new one needs its package, an entry here, and
// a case in services.NewProvider. A token needs a field in Platform and an entry in Config.readEnvironmentSecrets.
var providers = map[string]provider{
	"neon":     {"neon://project/branch", "NEON_API_KEY"},
	"supabase": {"supabase://ref", "SUPABASE_ACCESS_TOKEN"},
	"rds":      {"rds://region/name", ""},
}

// checkProvider checks the address of a database's provider, and that there is a token for it.
func (c *checker) checkProvider(path, value string) {
	if value == "" {
		return
	}
	address, err := url.Parse(value)
	p, isKnown := providers[schemeOf(address, err)]
	switch {
	case !isKnown:
		c.addFault(path, "is not a provider that dbbot supports",
			"Write neon://project/branch, rds://region/name or supabase://ref.")
	case address.Host == "" || strings.ContainsAny(address.Host, ".:"),
		address.Scheme == "rds" && strings.Trim(address.Path, "/") == "":
		c.addFault(path, "does not name the database", "Write "+p.addressForm+".")
	case address.Scheme == "neon" && c.config.Platform.Neon.Token == "",
		address.Scheme == "supabase" && c.config.Platform.Supabase.Token == "":
		c.addFault(path, "needs a token, but "+p.tokenVariable+" is not set",
			"Create a token for this project only, and set "+p.tokenVariable+" or "+p.tokenVariable+"_FILE for dbbot.")
	}
}

func schemeOf(address *url.URL, err error) string {
	if err != nil {
		return ""
	}
	return address.Scheme
}

func (c *checker) checkPlatformAccess() {
	p := c.config.Platform
	for path, api := range map[string]string{
		"vercel.api": p.Vercel.API, "sentry.url": p.Sentry.URL, "neon.api": p.Neon.API,
		"supabase.api": p.Supabase.API, "rds.api": p.RDS.API,
	} {
		if api != "" && !IsSafeForToken(api) {
			c.addFault("platform."+path, "is not an address to which dbbot can safely send a token",
				"Use an address with https://, or remove the line for the service itself.")
		}
	}
	for path, variable := range map[string]string{
		"vercel.token": "VERCEL_TOKEN", "sentry.token": "SENTRY_AUTH_TOKEN", "neon.token": "NEON_API_KEY",
		"supabase.token": "SUPABASE_ACCESS_TOKEN", "rds.secret": "RDS_SECRET",
	} {
		c.refuseLiteralToken("platform."+path, variable)
	}
	if (p.RDS.Key == "") != (p.RDS.Secret == "") {
		c.addFault("platform.rds", "has only one half of an access key",
			"Write both key and secret. Or remove both, and dbbot uses Amazon's default credentials.")
	}
}

// AmazonAccess is the login for databases at Amazon. Without a key, dbbot uses Amazon's usual sources: the environment, a
// profile, or the role of the machine or container. It looks for them only when it needs them.
type AmazonAccess struct {
	Key    string     `yaml:"key"`    // the id of an access key with rights for databases only; default: Amazon's usual login, such as the role of the machine
	Secret ops.Secret `yaml:"secret"` // the secret of that key
	API    string     `yaml:"api"`    // replaces the address of Amazon's API
}

// ServerKey identifies the server behind an address, also behind a pooler. All projects at Supabase in one region share the
// same poolers.
func ServerKey(a *connect.Address) string {
	if project := a.LoginName(""); project != "" {
		return "db" + project + ".supabase.co:5432"
	}
	direct := a.WithoutPooler()
	return strings.ToLower(direct.Host) + ":" + strconv.Itoa(int(direct.Port))
}

// FindLogin finds a setting that uses a role on a server. It returns the setting and its address, or "" and nil.
func (c Config) FindLogin(server *connect.Address, role string) (setting string, address *connect.Address) {
	for _, d := range c.Databases {
		for name, url := range map[string]ops.Secret{
			"url": d.URL, "migrate_url": d.MigrateURL, "backup_url": d.BackupURL, "restore_url": d.RestoreURL,
			"query_url": d.QueryURL,
		} {
			a, fault := connect.ParseAddress(url)
			if url != "" && fault == nil && ServerKey(a) == ServerKey(server) && a.RoleName() == role {
				return name + " of " + d.Name, a
			}
		}
	}
	return "", nil
}
