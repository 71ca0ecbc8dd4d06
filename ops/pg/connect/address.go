package connect

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// Address is a parsed URL. It also has the parameters that other clients put into a URL.
type Address struct {
	Host     string
	Port     uint16
	User     string
	Database string

	Settings          map[string]string // for its sessions: search_path, statement_timeout …
	UnknownParameters []string          // neither PostgreSQL nor a client that dbbot knows uses these; dbbot ignores them
	PrismaSchema      string            // the schema in which Prisma works; empty if the URL names none
	MigrationsTable   string            // golang-migrate's x-migrations-table
	DeclaresPooler    bool              // the URL itself says that it leads to a pooler (pgbouncer=true)
	PoolSize          int               // pool_max_conns; 0 if the URL has none

	config          *pgx.ConnConfig
	parameters      map[string]string // with libpq's names
	addedParameters map[string]string // safer values for dbbot's connections, which no derived URL gets
	startupOptions  string            // startup options that are not settings, such as Neon's endpoint=…
}

// ParseAddress reads a URL, a libpq connection string or a JDBC address, and understands the parameters of other clients. It does not connect.
func ParseAddress(url ops.Secret) (*Address, *AddressFault) {
	given, fault := parseParameters(url.Reveal())
	if fault != nil {
		return nil, fault
	}
	a := &Address{Settings: map[string]string{}, parameters: map[string]string{}}
	if fault := a.applyParameters(given); fault != nil {
		return nil, fault
	}
	if fault := a.parseWithDriver(); fault != nil {
		return nil, fault
	}
	if fault := a.requireTLSForToken(); fault != nil {
		return nil, fault
	}
	if fault := a.verifyKnownProvider(); fault != nil {
		return nil, fault
	}
	a.addEnvironmentSettings(a.config.RuntimeParams)
	return a, nil
}

func (a *Address) parseWithDriver() *AddressFault {
	config, err := pgx.ParseConfig(a.driverConninfo())
	if err != nil { // err may contain the password
		return a.findInvalidParameter()
	}
	a.config = config
	a.Host, a.Port, a.User, a.Database = config.Host, config.Port, config.User, config.Database
	return nil
}

// addEnvironmentSettings adds the settings of PGOPTIONS and PGTZ. The URL's own settings take precedence.
func (a *Address) addEnvironmentSettings(parameters map[string]string) {
	settings, options := parseOptions(parameters["options"])
	if zone := parameters["timezone"]; zone != "" {
		settings["timezone"] = zone
	}
	maps.Copy(settings, a.Settings)
	a.Settings, a.startupOptions = settings, strings.TrimSpace(a.startupOptions+" "+options)
}

// driverConninfo returns the parameters that pgx understands, as a libpq connection string.
func (a *Address) driverConninfo() string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(a.parameters)) {
		value := a.Parameter(name)
		if value == "" || supportedParameters[name] == libpqOnly {
			continue
		}
		b.WriteString(name + "=" + QuoteConninfoValue(strings.TrimPrefix(value, missingFile)) + " ")
	}
	return b.String()
}

// findInvalidParameter looks for a parameter without which the driver accepts the address.
func (a *Address) findInvalidParameter() *AddressFault {
	for _, name := range slices.Sorted(maps.Keys(a.parameters)) {
		if name == "host" { // without a host, the driver connects to a socket and ignores the TLS parameters
			continue
		}
		others := Address{parameters: maps.Clone(a.parameters)}
		delete(others.parameters, name)
		if name == "sslcert" || name == "sslkey" {
			delete(others.parameters, "sslcert")
			delete(others.parameters, "sslkey")
		}
		if _, err := pgx.ParseConfig(others.driverConninfo()); err != nil {
			continue
		}
		_, err := pgx.ParseConfig(a.driverConninfo())
		if file, ok := errors.AsType[*fs.PathError](err); ok {
			return &AddressFault{"names a file that dbbot cannot read", "Check " + name + ": " + file.Err.Error() + "."}
		}
		return &AddressFault{"has a value of " + name + " that is not valid", "Correct " + name + ", or remove it."}
	}
	return notAnAddress
}

// DriverConfig returns the driver's configuration for this address. It leaves out the URL's settings, which a pooler may refuse, and does not use
// prepared statements.
func (a *Address) DriverConfig(application string) *pgx.ConnConfig {
	config := a.config.Copy()
	config.RuntimeParams = map[string]string{
		"client_encoding":  "UTF8",
		"application_name": cmp.Or(application, a.config.RuntimeParams["application_name"], "dbbot"),
	}
	if a.startupOptions != "" {
		config.RuntimeParams["options"] = a.startupOptions
	}
	config.DialFunc = (&net.Dialer{KeepAliveConfig: keepAlive}).DialContext
	config.AfterNetConnect = a.prepareLogin
	config.DefaultQueryExecMode = pgx.QueryExecModeExec
	if addresses := strings.Split(a.parameters["hostaddr"], ","); addresses[0] != "" { // then only certificates use the host name
		hosts := strings.Split(a.parameters["host"], ",")
		config.LookupFunc = func(_ context.Context, host string) ([]string, error) {
			position := max(slices.Index(hosts, host), 0)
			return []string{addresses[min(position, len(addresses)-1)]}, nil
		}
	}
	return config
}

// suspendingHosts are suffixes of the host names of services that suspend idle databases: Neon, and services that resell it.
var suspendingHosts = []string{".neon.tech", ".neon.build", ".vercel-storage.com", ".pg.koyeb.app"}

// SuspendsWhenIdle reports whether the service is known to suspend its databases while nobody uses them.
func (a *Address) SuspendsWhenIdle() bool {
	host := strings.ToLower(a.Host)
	return slices.ContainsFunc(suspendingHosts, func(suffix string) bool { return strings.HasSuffix(host, suffix) })
}

// Parameter returns the value for one of libpq's keywords, for PostgreSQL's own programs.
func (a *Address) Parameter(name string) string {
	return cmp.Or(a.addedParameters[name], a.parameters[name])
}

// Password returns the password from the URL, the environment or a password file.
func (a *Address) Password() string { return a.config.Password }

// HostsAndPorts returns all hosts and ports of the URL, as comma-separated lists for libpq.
func (a *Address) HostsAndPorts() (hosts, ports string) {
	if strings.Contains(a.parameters["host"], ",") {
		return a.parameters["host"], a.parameters["port"]
	}
	return a.Host, strconv.Itoa(int(a.Port))
}

// StartupOptions returns the value of libpq's options keyword: the URL's settings and its other startup options.
func (a *Address) StartupOptions() string {
	return strings.TrimSpace(a.startupOptions + " " + formatOptions(a.Settings))
}

// endpointOptionPattern matches the startup option with which clients without SNI select a compute at Neon
// (https://neon.com/docs/connect/connection-errors).
var endpointOptionPattern = lazyregexp.New(`(^|\s)(endpoint|project)=\S*`)

// ForOtherHost returns the address without the options that select the server, which would contradict another host name.
func (a *Address) ForOtherHost() *Address {
	other := *a
	other.startupOptions = strings.TrimSpace(endpointOptionPattern.ReplaceAllString(a.startupOptions, ""))
	return &other
}

// QuoteConninfoValue quotes a value in a libpq connection string. A database may have any name, even "-x" or "host=elsewhere".
func QuoteConninfoValue(value string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(value) + "'"
}

// DescribeUnknownParameters returns a sentence about URL parameters that have no effect, or an empty string if there are none.
func DescribeUnknownParameters(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return "The URL has unknown parameters without effect: " + ops.RedactedExcerpt(strings.Join(names, ", ")) + "."
}

type Login struct{ User, Password, Database string }

// URLForLogin returns a URL for another login at the same server. It keeps the TLS parameters, the settings and those parameters of other
// clients that dbbot uses.
func (a *Address) URLForLogin(l Login) ops.Secret {
	loginParameters := []string{"host", "port", "user", "password", "dbname", "passfile", "service", "servicefile"}
	query := url.Values{}
	for name, value := range a.parameters {
		if value != "" && !slices.Contains(loginParameters, name) {
			query.Set(name, value)
		}
	}
	if query.Get("sslrootcert") == missingFile {
		query.Del("sslrootcert")
		query.Set("sslmode", "no-verify")
	}
	clientParameters := map[string]string{
		"options":            a.StartupOptions(),
		"schema":             a.PrismaSchema,
		"x-migrations-table": a.MigrationsTable,
	}
	for name, value := range clientParameters {
		if value != "" {
			query.Set(name, value)
		}
	}
	if a.DeclaresPooler {
		query.Set("pgbouncer", "true")
	}
	result := url.URL{Scheme: "postgres", User: url.UserPassword(l.User, l.Password), Path: "/" + l.Database}
	if l.Password == "" {
		result.User = url.User(l.User)
	}
	hosts, ports := a.HostsAndPorts()
	if strings.HasPrefix(hosts, "/") { // a socket
		query.Set("host", hosts)
		query.Set("port", ports)
	} else {
		result.Host = joinHostsAndPorts(strings.Split(hosts, ","), strings.Split(ports, ","))
	}
	result.RawQuery = strings.ReplaceAll(query.Encode(), "+", "%20") // PostgreSQL's programs do not read + as a blank
	return ops.Secret(result.String())
}

// joinHostsAndPorts returns for example "one:5433,[::1]:5432". A single port applies to all hosts.
func joinHostsAndPorts(hosts, ports []string) string {
	for i, host := range hosts {
		if strings.Contains(host, ":") {
			host = "[" + host + "]"
		}
		if port := ports[min(i, len(ports)-1)]; port != "" && port != "5432" {
			host += ":" + port
		}
		hosts[i] = host
	}
	return strings.Join(hosts, ",")
}

// poolingServices are managed services whose pooler gives each transaction another session. They also offer addresses without the pooler.
var poolingServices = []struct {
	host string // suffix of the host names
	word string // part of the pooler's host name that the server's name does not have
	port uint16 // the pooler's port, if only the port differs; the server itself has port 5432
}{
	{host: ".neon.tech", word: "-pooler"},
	{host: ".vercel-storage.com", word: "-pooler"},
	{host: ".supabase.com", port: 6543},
	{host: ".supabase.co", port: 6543},
	{host: ".postgres.database.azure.com", port: 6432},
}

// DirectURL has the same login and database, and avoids the provider's pooler.
func (a *Address) DirectURL() ops.Secret {
	return a.WithoutPooler().URLForLogin(Login{User: a.User, Password: a.Password(), Database: a.Database})
}

// WithoutPooler returns the address of the same server without the pooler, if the service is known. Otherwise the result is a copy of a.
func (a *Address) WithoutPooler() *Address {
	direct := *a
	for _, service := range poolingServices {
		if !strings.HasSuffix(strings.ToLower(a.Host), service.host) {
			continue
		}
		if service.word != "" {
			direct.Host = strings.Replace(a.Host, service.word+".", ".", 1)
		}
		if service.port == a.Port {
			direct.Port = 5432
		}
		direct.DeclaresPooler = a.DeclaresPooler && direct.Host == a.Host && direct.Port == a.Port
	}
	return &direct
}

// RoleName returns the name of the URL's role in the database. Supabase's pooler expects the project's name as a suffix of the login name;
// RoleName removes this suffix, and LoginName adds it.
func (a *Address) RoleName() string {
	return strings.TrimSuffix(a.User, a.supabaseProjectSuffix())
}

// LoginName returns the name with which a role of the database logs in at this address.
func (a *Address) LoginName(role string) string { return role + a.supabaseProjectSuffix() }

func (a *Address) supabaseProjectSuffix() string {
	dot := strings.LastIndexByte(a.User, '.')
	if dot > 0 && strings.HasSuffix(strings.ToLower(a.Host), ".pooler.supabase.com") {
		return a.User[dot:]
	}
	return ""
}

// Operating systems store the certificates of trusted authorities in one of these files, or in these folders. Go reads the same ones.
var (
	authorityBundles = []string{
		"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/pki/tls/cacert.pem",
		"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/cert.pem", "/usr/local/etc/ssl/cert.pem",
	}
	authorityFolders = "/etc/ssl/certs:/etc/pki/tls/certs"
)

// AuthorityCertificatesForLibpq returns the certificates, as PEM, that PostgreSQL's programs need to trust the same servers as dbbot's own
// connections. If the URL names no certificate, the driver trusts the system's authorities, but libpq only trusts ~/.postgresql/root.crt,
// and sslrootcert=system is new in version 16. The result is empty if the programs need nothing.
func (a *Address) AuthorityCertificatesForLibpq() []byte {
	usesSystemStore := a.parameters["sslrootcert"] == "system"
	verifies := strings.HasPrefix(a.sslMode(), "verify-")
	hasOwnAuthority := a.parameters["sslrootcert"] != "" || a.config.TLSConfig == nil || a.config.TLSConfig.RootCAs != nil
	if !usesSystemStore && (!verifies || hasOwnAuthority) {
		return nil
	}
	var certificates bytes.Buffer
	files := authorityBundles
	if own := os.Getenv("SSL_CERT_FILE"); own != "" {
		files = []string{own}
	}
	for _, file := range files {
		if pem, err := os.ReadFile(file); err == nil {
			certificates.Write(pem)
			break
		}
	}
	if certificates.Len() > 0 && os.Getenv("SSL_CERT_DIR") == "" && os.Getenv("SSL_CERT_FILE") == "" {
		return certificates.Bytes() // the folders contain the same certificates in single files
	}
	for _, folder := range filepath.SplitList(cmp.Or(os.Getenv("SSL_CERT_DIR"), authorityFolders)) {
		entries, _ := os.ReadDir(folder) // a missing folder has no certificates
		for _, entry := range entries {
			pem, err := os.ReadFile(filepath.Join(folder, entry.Name()))
			if err == nil && bytes.Contains(pem, []byte("-----BEGIN CERTIFICATE-----")) {
				certificates.WriteByte('\n')
				certificates.Write(pem)
			}
		}
	}
	return certificates.Bytes()
}
