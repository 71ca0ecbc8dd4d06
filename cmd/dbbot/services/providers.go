package services

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/amazon"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/platform/neon"
	"github.com/dbbot/dbbot/ops/platform/rds"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/platform/supabase"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// NewProvider returns the service that can restore a database to an earlier time, or nil if none is configured.
func NewProvider(c config.Config, d config.Database) restorepoint.Service {
	address, err := url.Parse(d.Provider)
	if err != nil {
		return nil
	}

	var provider restorepoint.Service
	switch address.Scheme {
	case "neon":
		provider = newNeonService(address, c, d)
	case "supabase":
		provider = newSupabaseService(address, c, d)
	case "rds":
		provider = newRDSService(address, c, d)
	default:
		return nil
	}
	return restoreGuard{provider, d.URL, c.StateURL, new(sync.Map)}
}

func newNeonService(address *url.URL, c config.Config, d config.Database) restorepoint.Service {
	access := c.Platform.Neon
	return neon.New(neon.Config{
		APIURL: access.API, Token: access.Token, ProjectID: address.Host, BranchName: strings.Trim(address.Path, "/"),
		Host: hostInURL(d.URL), UsedHosts: databaseHosts(c),
		TokenVariable: c.PlatformTokenVariable("neon"),
	})
}

func newSupabaseService(address *url.URL, c config.Config, d config.Database) restorepoint.Service {
	access := c.Platform.Supabase
	return supabase.New(supabase.Config{
		APIURL: access.API, Token: access.Token, ProjectRef: address.Host, Databases: databasesOnServerOf(c, d),
		TokenVariable: c.PlatformTokenVariable("supabase"),
	})
}

func newRDSService(address *url.URL, c config.Config, d config.Database) restorepoint.Service {
	access := c.Platform.RDS
	login := credentials.NewStaticV4(access.Key, access.Secret.Reveal(), "")
	keyVariables := "platform.rds.key and platform.rds.secret"
	if access.Key == "" {
		keyVariables = amazon.KeyVariables
		login = amazon.NewCredentials(c.CloudVariables)
	}
	return rds.New(rds.Config{
		APIURL: access.API, Region: address.Host, Identifier: strings.Trim(address.Path, "/"), Credentials: login,
		Databases: databasesOnServerOf(c, d), UsedHost: hostInURL(d.URL),
		KeyVariables: keyVariables,
	})
}

// TryAmazonDatabases tries everything but stores that uses Amazon's variables: providers, and logins with a token.
func TryAmazonDatabases(ctx context.Context, c config.Config) error {
	for _, d := range c.ListRDSDatabasesWithoutKey() {
		if _, err := NewProvider(c, d).ReadHistory(ctx); err != nil {
			return err
		}
	}

	for _, address := range c.ListIAMLogins() {
		if err := connect.TryLogin(ctx, connect.Options{URL: address, DisplayName: hostInURL(address)}); err != nil {
			return err
		}
	}
	return nil
}

func hostInURL(address ops.Secret) string {
	if a, fault := connect.ParseAddress(address); address != "" && fault == nil {
		return a.WithoutPooler().Host
	}
	return ""
}

// databaseHosts returns the hosts of all configured databases and of dbbot's own.
func databaseHosts(c config.Config) []string {
	all := []string{hostInURL(c.StateURL())}
	for _, d := range c.Databases {
		all = append(all, hostInURL(d.URL), hostInURL(d.MigrateURL), hostInURL(d.BackupURL), hostInURL(d.RestoreURL))
	}
	return all
}

// databasesOnServerOf returns the configured databases on the same server, including the given one. The provider can
// only restore all of them together.
func databasesOnServerOf(c config.Config, d config.Database) (names []string) {
	server, err := connect.ParseAddress(d.URL)
	if err != nil {
		return nil
	}
	for _, other := range c.Databases {
		address, err := connect.ParseAddress(other.URL)
		isOnServer := err == nil && config.ServerKey(address) == config.ServerKey(server)
		if isOnServer && !slices.Contains(names, address.Database) {
			names = append(names, address.Database)
		}
	}
	slices.Sort(names)
	return names
}
