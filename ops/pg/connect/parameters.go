package connect

import (
	"cmp"
	_ "embed"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// parameterSupport says who understands a connection parameter.
type parameterSupport int

const (
	driverAndLibpq parameterSupport = iota + 1
	driverOnly                      // pgx but not libpq, or only newer versions than 14, or dbbot passes it to libpq in another way
	libpqOnly                       // libpq but not pgx
)

// supportedParameters has the parameters that pgx or libpq understand, in lower case.
var supportedParameters = map[string]parameterSupport{
	"host": driverAndLibpq, "port": driverAndLibpq, "dbname": driverAndLibpq, "user": driverAndLibpq,
	"password": driverAndLibpq, "application_name": driverAndLibpq, "sslmode": driverAndLibpq,
	"sslrootcert": driverAndLibpq, "sslcert": driverAndLibpq, "sslkey": driverAndLibpq, "sslpassword": driverAndLibpq,
	"sslsni": driverAndLibpq, "target_session_attrs": driverAndLibpq, "connect_timeout": driverAndLibpq,
	"channel_binding": driverAndLibpq, "krbsrvname": driverAndLibpq, "sslcertmode": driverAndLibpq,
	"sslnegotiation": driverAndLibpq, "require_auth": driverAndLibpq, "min_protocol_version": driverAndLibpq,
	"max_protocol_version": driverAndLibpq,
	"passfile":             driverOnly, "service": driverOnly, "servicefile": driverOnly, "krbspn": driverOnly,
	"hostaddr": libpqOnly, "sslcrl": libpqOnly, "sslcrldir": libpqOnly, "ssl_min_protocol_version": libpqOnly,
	"ssl_max_protocol_version": libpqOnly, "gssencmode": libpqOnly,
}

// otherClientsParameters are parameters that other clients use for themselves, grouped by client.
var otherClientsParameters = strings.Fields(`
	options fallback_application_name client_encoding replication
	keepalives keepalives_idle keepalives_interval keepalives_count tcp_user_timeout gsslib gssdelegation sslcompression requirepeer requiressl
	load_balance_hosts sslkeylogfile scram_client_key scram_server_key oauth_issuer oauth_client_id oauth_client_secret oauth_scope
	pgbouncer connection_limit pool_timeout socket_timeout statement_cache_size sslaccept sslidentity schema
	uselibpqcompat ssl supa workaround max min idle_timeout idletimeoutmillis connectiontimeoutmillis query_timeout max_lifetime prepare fetch_types
	keepalive keepaliveinitialdelaymillis binary allowexitonidle statement_cache_capacity description_cache_capacity default_query_exec_mode
	binary_parameters disable_prepared_binary_result pool_size pool_mode prepared_statements encoding reaping_frequency checkout_timeout
	advisory_locks variables min_messages pool conn_max_age conn_health_checks command_timeout prepared_statement_cache_size
	max_cached_statement_lifetime max_cacheable_statement_size prepared_statement_name_func server_settings async_fallback
	currentschema schema_search_path username database applicationname targetservertype sslfactory sslfactoryarg sslhostnameverifier
	sslpasswordcallback sslresponsetimeout logintimeout connecttimeout sockettimeout cancelsignaltimeout tcpkeepalive tcpnodelay preparethreshold
	preparedstatementcachequeries preparedstatementcachesizemib databasemetadatacachefields databasemetadatacachefieldsmib defaultrowfetchsize
	rewritebatchedinserts autosave binarytransfer binarytransferenable binarytransferdisable stringtype preferquerymode
	loadbalancehosts hostrecheckseconds readonly readonlymode escapesyntaxcallmode assumeminserverversion unknownlength loggerlevel loggerfile
	loguncloseconnections logunclosedconnections gssencresponsetimeout jaasapplicationname jaaslogin kerberosservername usespnego
	sspiserviceclass receivebuffersize sendbuffersize maxresultbuffer adaptivefetch adaptivefetchmaximum adaptivefetchminimum
	quotereturningidentifiers hideunprivilegedobjects allowencodingchanges cleanupsavepoints disablecolumnsanitiser maxsendbuffersize
	serverversion charset backoff keep_alive max_pipeline connection onnotice initial_pool_size max_pool_size max_idle_pool_size retry_attempts
	retry_delay auth_methods unix_sock wrapperplugins wrapperdialect keepalives_retries
	groupstartupparameters socketfactory socketfactoryarg xmlfactoryfactory`)

// settingNames has the settings of PostgreSQL 14 to 19 that a session may change.
//
//go:embed settings.txt
var settingNames string

var sessionSettings = strings.Fields(settingNames)

// isKnownParameter reports whether any client uses a parameter. name is in lower case. x-… belongs to golang-migrate, pool_… to pools.
func isKnownParameter(name string) bool {
	return supportedParameters[name] != 0 || isSessionSetting(name) ||
		slices.Contains(otherClientsParameters, strings.ReplaceAll(name, "-", "_")) ||
		strings.HasPrefix(name, "x-") || strings.HasPrefix(name, "pool_")
}

// isSessionSetting accepts every name with a dot, because such settings belong to extensions.
func isSessionSetting(name string) bool {
	return slices.Contains(sessionSettings, name) || strings.Contains(name, ".") && parameterNamePattern.MatchString(name)
}

// parameterAliases maps other clients' names for a parameter to the name in libpq or PostgreSQL.
var parameterAliases = map[string]string{
	"username": "user", "database": "dbname", "applicationname": "application_name", "fallback_application_name": "application_name",
	"ssl-mode": "sslmode", "ssl-root-cert": "sslrootcert", "ssl-ca": "sslrootcert", "ssl-cert": "sslcert", "ssl-key": "sslkey",
	"currentschema": "search_path", "schema_search_path": "search_path", "kerberosservername": "krbsrvname",
}

var tlsParameter = lazyregexp.New(`^(ssl|tls|encrypt)`)

// applyParameters fills a from the parameters of an address, whose names are in lower case.
func (a *Address) applyParameters(given map[string]string) *AddressFault {
	for _, name := range slices.Sorted(maps.Keys(parameterAliases)) {
		if value := given[name]; value != "" && given[parameterAliases[name]] == "" {
			given[parameterAliases[name]] = value
		}
	}
	if given["host"] == "" {
		socket, _, _ := strings.Cut(given["unix_sock"], "/.s.PGSQL.")
		given["host"] = cmp.Or(given["hostaddr"], socket)
	}
	namesConnector := given["cloudsqlinstance"] != "" || given["alloydbinstancename"] != ""
	if namesConnector || given["socketfactory"] != "" && given["host"] == "" {
		return &AddressFault{
			"uses a connector that only Java has",
			"Write the server's own address, or that of the service's proxy, as postgres://user:password@host:5432/name.",
		}
	}
	if fault := normalizeTLSParameters(given); fault != nil {
		return fault
	}
	given["target_session_attrs"] = targetSessionAttrs(given)
	a.PrismaSchema = given["schema"]
	a.DeclaresPooler = given["pgbouncer"] != "" && given["pgbouncer"] != "false"
	a.MigrationsTable = given["x-migrations-table"]
	a.PoolSize, _ = strconv.Atoi(given["pool_max_conns"])
	a.Settings, a.startupOptions = parseOptions(given["options"])
	for _, name := range slices.Sorted(maps.Keys(given)) {
		value := given[name]
		switch {
		case supportedParameters[name] != 0:
			a.parameters[name] = value
		case isSessionSetting(name):
			a.Settings[name] = value
		case parameterAliases[name] != "":
		case !isKnownParameter(name) && tlsParameter.MatchString(name): // its author believes that the connection is protected
			return &AddressFault{"has an unknown TLS parameter: " + name, "Write sslmode, sslrootcert, sslcert or sslkey."}
		case !isKnownParameter(name):
			a.UnknownParameters = append(a.UnknownParameters, name)
		}
	}
	return nil
}

// sslModes translates the values of sslmode, and of other clients' ssl, to sslmode.
var sslModes = map[string]string{
	"disable": "disable", "allow": "allow", "prefer": "prefer", "require": "require", "verify-ca": "verify-ca", "verify-full": "verify-full",
	"no-verify": "no-verify", "true": "require", "on": "require", "1": "require", "yes": "require",
	"false": "disable", "off": "disable", "0": "disable", "no": "disable", "": "",
}

// missingFile does not exist. As sslrootcert it keeps libpq from reading the certificate in the home directory.
const missingFile = "/dev/null/none"

// normalizeTLSParameters translates other clients' TLS parameters to libpq's.
func normalizeTLSParameters(given map[string]string) *AddressFault {
	mode, ok := sslModes[strings.ToLower(cmp.Or(given["sslmode"], given["ssl"]))]
	if !ok {
		return &AddressFault{
			"has an unknown sslmode",
			"Write disable, allow, prefer, require, verify-ca or verify-full. Only verify-full is safe.",
		}
	}
	if given["sslkey"] == "" && given["sslcert"] != "" { // Prisma uses sslcert for the authority's certificate
		if given["sslaccept"] == "strict" {
			given["sslrootcert"] = cmp.Or(given["sslrootcert"], given["sslcert"])
		}
		delete(given, "sslcert")
	}
	switch {
	case given["sslaccept"] == "strict" && mode != "disable" && mode != "verify-ca":
		mode = "verify-full"
	case mode == "no-verify", strings.HasSuffix(given["sslfactory"], "NonValidatingFactory"):
		mode = "require"
		given["sslrootcert"] = missingFile // with a root certificate, libpq verifies even in mode require
	}
	given["sslmode"] = mode
	return nil
}

// targetSessionAttrs returns the parameter of this name, or a translation of JDBC's targetServerType.
func targetSessionAttrs(given map[string]string) string {
	kinds := map[string]string{
		"primary": "read-write", "master": "read-write", "secondary": "standby", "slave": "standby",
		"prefersecondary": "prefer-standby", "preferslave": "prefer-standby",
	}
	return cmp.Or(given["target_session_attrs"], kinds[strings.ToLower(given["targetservertype"])])
}
