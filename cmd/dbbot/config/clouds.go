package config

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// Cloud names the variables for the stores and databases of one company. They have the names that its own tools use.
type Cloud struct {
	Scheme   string // of its stores
	Secrets  []string
	Accounts []string // choose who logs in, and are not hidden in messages
	Settings []string
}

// The clouds that dbbot supports. Amazon's variables also apply to other servers for S3.
var (
	Amazon = Cloud{
		Scheme:   "s3",
		Secrets:  []string{"AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY", "AWS_SESSION_TOKEN"},
		Accounts: []string{"AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", "AWS_PROFILE", "AWS_DEFAULT_PROFILE"},
		Settings: []string{"AWS_REGION", "AWS_DEFAULT_REGION", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"},
	}
	Google = Cloud{Scheme: "gs", Secrets: []string{"GOOGLE_APPLICATION_CREDENTIALS"}}
	Azure  = Cloud{
		Scheme: "azblob",
		Secrets: []string{
			"AZURE_STORAGE_KEY", "AZURE_STORAGE_SAS_TOKEN", "AZURE_STORAGE_CONNECTION_STRING",
			"AZURE_CLIENT_SECRET",
		},
		Settings: []string{
			"AZURE_STORAGE_ACCOUNT", "AZURE_STORAGE_DOMAIN", "AZURE_STORAGE_PROTOCOL",
			"AZURE_TENANT_ID", "AZURE_CLIENT_ID",
		},
	}

	Clouds = []Cloud{Amazon, Google, Azure}
)

// ListLoginVariables returns the variables without which dbbot uses the login of the machine.
func (c Cloud) ListLoginVariables() []string { return slices.Concat(c.Accounts, c.Secrets) }

func (c Cloud) ListVariables() []string { return slices.Concat(c.ListLoginVariables(), c.Settings) }

func (c Cloud) HasStore(address string) bool {
	return strings.HasPrefix(strings.ToLower(address), c.Scheme+"://")
}

// ReadCloudVariables returns those that have a value. It skips an application's file of variables: the keys for its
// uploads must not replace the role or profile with which dbbot takes backups.
func (e Environment) ReadCloudVariables(cloud Cloud) (variables ops.Variables, faults Faults) {
	variables = ops.Variables{}
	for _, name := range cloud.ListVariables() {
		if e.isFromEnvFile(name) || e.isFromEnvFile(name+fileSuffix) {
			continue
		}
		if value := e.readSecret(name, &faults); value != "" {
			variables[name] = value
		}
	}
	return variables, faults
}

// ReadStoreVariables looks in the same places as Load, but does not read the configuration file.
func ReadStoreVariables(configPath string, env Environment, store string) (ops.Variables, error) {
	cloud, _ := ops.Find(Clouds, func(c Cloud) bool { return c.HasStore(store) }) // a folder has no variables
	env = env.withCredentials(filepath.Join(filepath.Dir(configPath), CredentialsDir))

	variables, faults := env.ReadCloudVariables(cloud)
	if len(faults) > 0 {
		return nil, faults
	}
	return variables, nil
}

// readCloudVariables reports no faults for unused clouds, whose variables may be meant for other programs.
func (c *Config) readCloudVariables(env Environment, faults *Faults) {
	c.CloudVariables = ops.Variables{}
	for _, cloud := range Clouds {
		variables, cloudFaults := env.ReadCloudVariables(cloud)
		if c.UsesCloud(cloud) {
			*faults = append(*faults, cloudFaults...)
		}

		maps.Copy(c.CloudVariables, variables)
		for _, name := range cloud.Secrets {
			c.environmentSecrets = append(c.environmentSecrets, variables[name])
		}
	}

	for _, d := range c.Databases {
		if d.Backup != nil {
			d.Backup.StoreVariables = c.CloudVariables
		}
	}
}

// UsesCloud reports whether a store, a provider or a login to a database reads the variables of a cloud.
func (c Config) UsesCloud(cloud Cloud) bool {
	if len(c.ListDatabasesStoredIn(cloud)) > 0 {
		return true
	}
	return cloud.Scheme == Amazon.Scheme && len(c.ListIAMLogins())+len(c.ListRDSDatabasesWithoutKey()) > 0
}

func (c Config) ListDatabasesStoredIn(cloud Cloud) []Database {
	return ops.Filter(c.Databases, func(d Database) bool { return d.Backup != nil && cloud.HasStore(d.Backup.Store) })
}

// ListRDSDatabasesWithoutKey returns the databases whose provider has the same login as a store at Amazon.
func (c Config) ListRDSDatabasesWithoutKey() []Database {
	return ops.Filter(c.Databases, func(d Database) bool {
		return c.Platform.RDS.Key == "" && strings.HasPrefix(strings.ToLower(d.Provider), "rds://")
	})
}

// ListIAMLogins returns the addresses that need a token from Amazon as their password.
func (c Config) ListIAMLogins() []ops.Secret {
	urls := []ops.Secret{c.State.URL}
	for _, d := range c.Databases {
		urls = append(urls, d.URL, d.MigrateURL, d.BackupURL, d.RestoreURL, d.QueryURL)
		if d.Migrations != nil {
			urls = append(urls, d.Migrations.RehearsalURL)
		}
	}

	return ops.Filter(urls, func(url ops.Secret) bool {
		if url == "" {
			return false
		}
		address, fault := connect.ParseAddress(url)
		return fault == nil && address.UsesIAMToken()
	})
}
