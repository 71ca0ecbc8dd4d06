package config

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/amazon"
	"github.com/dbbot/dbbot/ops/platform/neon"
	"github.com/dbbot/dbbot/ops/platform/rds"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/platform/supabase"
	"github.com/dbbot/dbbot/ops/postgres/connect"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"golang.org/x/sync/errgroup"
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
	newService    func(address *url.URL, c Config, d Database) restorepoint.Service
}

// providers are the known services by the scheme of their addresses. A new one needs its package, an entry here, and, if it
// has a token, a field in Platform and an entry in Config.readEnvironmentSecrets.
var providers = map[string]provider{
	"neon": {"neon://project/branch", "NEON_API_KEY", func(address *url.URL, c Config, d Database) restorepoint.Service {
		access := c.Platform.Neon
		return neon.New(neon.Config{
			APIURL: access.API, Token: access.Token, ProjectID: address.Host, BranchName: strings.Trim(address.Path, "/"),
			Host: hostInURL(d.URL), UsedHosts: c.databaseHosts(),
		})
	}},
	"supabase": {"supabase://ref", "SUPABASE_ACCESS_TOKEN", func(address *url.URL, c Config, d Database) restorepoint.Service {
		access := c.Platform.Supabase
		return supabase.New(supabase.Config{
			APIURL: access.API, Token: access.Token, ProjectRef: address.Host, Databases: c.databasesOnServerOf(d),
		})
	}},
	"rds": {"rds://region/name", "", newRDSService},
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

// Provider returns the service that can restore a database to an earlier time, or nil if none is configured.
func (c Config) Provider(d Database) restorepoint.Service {
	address, err := url.Parse(d.Provider)
	p, isKnown := providers[schemeOf(address, err)]
	if !isKnown {
		return nil
	}
	return restoreGuard{p.newService(address, c, d), d.URL, c.StateURL, new(sync.Map)}
}

// AmazonAccess is the login for databases at Amazon. Without a key, dbbot uses Amazon's usual sources: the environment, a
// profile, or the role of the machine or container. It looks for them only when it needs them.
type AmazonAccess struct {
	Key    string     `yaml:"key"`    // the id of an access key with rights for databases only; default: Amazon's usual login, such as the role of the machine
	Secret ops.Secret `yaml:"secret"` // the secret of that key
	API    string     `yaml:"api"`    // replaces the address of Amazon's API
}

func newRDSService(address *url.URL, c Config, d Database) restorepoint.Service {
	access := c.Platform.RDS
	login := credentials.NewStaticV4(access.Key, access.Secret.Reveal(), "")
	if access.Key == "" {
		login = amazon.NewCredentials()
	}
	return rds.New(rds.Config{
		APIURL: access.API, Region: address.Host, Identifier: strings.Trim(address.Path, "/"), Credentials: login,
		Databases: c.databasesOnServerOf(d), UsedHost: hostInURL(d.URL),
	})
}

func hostInURL(address ops.Secret) string {
	if a, fault := connect.ParseAddress(address); address != "" && fault == nil {
		return a.WithoutPooler().Host
	}
	return ""
}

// databaseHosts returns the hosts of all configured databases and of dbbot's own.
func (c Config) databaseHosts() []string {
	all := []string{hostInURL(c.StateURL())}
	for _, d := range c.Databases {
		all = append(all, hostInURL(d.URL), hostInURL(d.MigrateURL), hostInURL(d.BackupURL), hostInURL(d.RestoreURL))
	}
	return all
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

// databasesOnServerOf returns the configured databases on the same server, including the given one. The provider can only
// restore all of them together.
func (c Config) databasesOnServerOf(d Database) (names []string) {
	server, err := connect.ParseAddress(d.URL)
	if err != nil {
		return nil
	}
	for _, other := range c.Databases {
		address, err := connect.ParseAddress(other.URL)
		if err == nil && ServerKey(address) == ServerKey(server) && !slices.Contains(names, address.Database) {
			names = append(names, address.Database)
		}
	}
	slices.Sort(names)
	return names
}

// restoreGuard refuses to restore a server that also has dbbot's own tables, because the running request and the record since
// then would be lost. Addresses do not show whether two databases are on the same server, so restoreGuard asks both servers
// for their identity.
type restoreGuard struct {
	restorepoint.Service
	liveURL   ops.Secret        // the address of the database
	stateURL  func() ops.Secret // the address of dbbot's own tables; returns "" if there are none
	serverIDs *sync.Map         // by address; kept because the live server may be down or suspended when its data must be restored
}

// identityTimeout is long enough for a suspended server, which needs a few seconds to wake up.
const identityTimeout = 10 * time.Second

// Unwrap returns the service itself, for callers that need more than the interface restorepoint.Service.
func (r restoreGuard) Unwrap() restorepoint.Service { return r.Service }

// ReadHistory adds the reason why a restore is refused, so that people know before they approve it.
func (r restoreGuard) ReadHistory(ctx context.Context) (restorepoint.History, error) {
	past, err := r.Service.ReadHistory(ctx)
	if err == nil && past.NoRestoreReason == "" && r.stateURL() != "" {
		past.NoRestoreReason = r.explainStateLoss(ctx, past)
	}
	return past, err
}

// RestoreInPlace checks again, because the configuration may have changed since the approval.
func (r restoreGuard) RestoreInPlace(ctx context.Context, to restorepoint.Point, keptName string, progress restorepoint.ProgressFunc) error {
	past, err := r.ReadHistory(ctx)
	if err == nil && past.NoRestoreReason != "" {
		err = &ops.Error{Message: past.NoRestoreReason, Hint: "dbbot's operator must set state.url to a database on another server."}
	}
	if err != nil {
		return err
	}
	return r.Service.RestoreInPlace(ctx, to, keptName, progress)
}

// explainStateLoss returns why a restore would also affect dbbot's own tables, or that it cannot find out. It returns "" if
// the tables are safe.
func (r restoreGuard) explainStateLoss(ctx context.Context, past restorepoint.History) string {
	stateAddress, fault := connect.ParseAddress(r.stateURL())
	if fault != nil || !past.IsWholeServer && !slices.Contains(past.Databases, stateAddress.Database) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, identityTimeout)
	defer cancel()
	var liveID, stateID string
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		liveID, err = r.readServerID(groupCtx, r.liveURL, "the live database")
		return err
	})
	group.Go(func() (err error) {
		stateID, err = r.readServerID(groupCtx, r.stateURL(), "the database of dbbot's own tables")
		return err
	})
	err := group.Wait()
	switch {
	case err != nil:
		return "dbbot could not check whether this restore also changes its own tables on " + past.Scope + ": " +
			ops.ErrorMessage(err, "a server did not return its identity.")
	case liveID == stateID:
		return "dbbot's own tables are in " + ops.PrintableName(stateAddress.Database) + ", on " + past.Scope +
			". The restore would delete this request and the newest entries of the audit log."
	}
	return ""
}

func (r restoreGuard) readServerID(ctx context.Context, url ops.Secret, name string) (string, error) {
	if id, isCached := r.serverIDs.Load(url); isCached {
		return id.(string), nil
	}
	id, err := connect.ReadServerIdentity(ctx, url, name)
	if err == nil {
		r.serverIDs.Store(url, id)
	}
	return id, err
}
