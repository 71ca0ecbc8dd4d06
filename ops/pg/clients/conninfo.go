package clients

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// commonKeywords are the keywords that every supported version of libpq knows.
var commonKeywords = []string{
	"sslmode", "sslrootcert", "sslcert", "sslkey", "sslcrl", "sslcrldir", "sslsni", "ssl_min_protocol_version", "ssl_max_protocol_version",
	"channel_binding", "target_session_attrs", "connect_timeout", "krbsrvname", "gssencmode",
}

// newerKeywordVariables maps newer keywords to environment variables. An older libpq ignores an unknown variable but refuses an unknown
// keyword.
var newerKeywordVariables = map[string]string{
	"require_auth": "PGREQUIREAUTH", "sslnegotiation": "PGSSLNEGOTIATION", "sslcertmode": "PGSSLCERTMODE",
	"min_protocol_version": "PGMINPROTOCOLVERSION", "max_protocol_version": "PGMAXPROTOCOLVERSION",
}

type libpqConnection struct {
	conninfo        string   // without the password
	password        string   // goes into PGPASSFILE; may be empty
	passwordExpires bool     // new connections can use the password only for a limited time
	caCertificates  []byte   // PEM; conninfo trusts the file with these certificates; may be empty
	env             []string // settings for which older versions have no keyword
}

// caFilePlaceholder stands in the conninfo for the path of the file with caCertificates.
const caFilePlaceholder = "{authorities}"

// buildConnection translates a URL for libpq. The programs then connect to the same server as dbbot's own sessions and trust the same
// certificates.
func (c Command) buildConnection(ctx context.Context) (libpqConnection, error) {
	address, fault := connect.ParseAddress(c.URL)
	if fault != nil {
		return libpqConnection{}, fault.ErrorFor("The address for PostgreSQL's client programs")
	}
	switch {
	case address.Parameter("sslpassword") != "":
		return libpqConnection{}, &ops.Error{
			Message: "The key of the connection's certificate has a passphrase, which PostgreSQL's client programs cannot be given unseen.",
			Hint:    "Use a key without a passphrase in a file that dbbot alone can read.",
		}
	case strings.ContainsAny(address.Password(), "\r\n\x00"):
		return libpqConnection{}, &ops.Error{
			Message: "The connection's password holds a line break, which PostgreSQL's client programs cannot be given.",
		}
	}
	address.ProtectIfPublic(ctx, c.Endpoint)
	password, err := address.LoginSecret(c.Endpoint.Host)
	if err != nil {
		return libpqConnection{}, err
	}
	connection := libpqConnection{password: password, passwordExpires: address.UsesIAMToken(), caCertificates: address.AuthorityCertificatesForLibpq()}
	host, port := address.HostsAndPorts()
	add := func(keyword, value string) {
		if value != "" {
			connection.conninfo += " " + keyword + "=" + connect.QuoteConninfoValue(value)
		}
	}
	if c.Endpoint.Host != "" {
		host, port = c.Endpoint.Host, strconv.Itoa(int(c.Endpoint.Port))
		add("hostaddr", c.Endpoint.Address)
	} else {
		add("hostaddr", address.Parameter("hostaddr"))
	}
	add("host", host)
	add("port", port)
	add("user", address.User)
	add("dbname", cmp.Or(c.Database, address.Database))
	for _, keyword := range commonKeywords {
		value := address.Parameter(keyword)
		switch {
		case len(connection.caCertificates) > 0 && keyword == "sslrootcert":
			value = caFilePlaceholder
		case keyword == "sslmode" && address.Parameter("sslrootcert") == "system":
			value = "verify-full"
		}
		add(keyword, value)
	}
	for keyword, variable := range newerKeywordVariables {
		if value := address.Parameter(keyword); value != "" {
			connection.env = append(connection.env, variable+"="+value)
		}
	}
	add("application_name", c.ApplicationName)
	if c.OmitSettings {
		address.Settings, c.SessionOptions = nil, nil
	}
	add("options", strings.TrimSpace(address.StartupOptions()+" "+strings.Join(c.SessionOptions, " ")))
	connection.conninfo = strings.TrimPrefix(connection.conninfo, " ")
	return connection, nil
}

// DatabaseConninfo returns a conninfo with any name of a database, for options that accept a name or a conninfo, such as pg_dumpall's
// --database.
func DatabaseConninfo(name string) string { return "dbname=" + connect.QuoteConninfoValue(name) }
