package connect

import (
	"maps"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/ops"
)

// psql and the clients of applications accept all these forms, and all mean the same database.
func TestPostgresAddressParserAcceptsFormatsOfCommonClients(t *testing.T) {
	t.Parallel()
	for _, url := range []string{
		"postgres://app:geheim@db:5433/shop",
		" postgresql://app:geheim@db:5433/shop\n",
		"POSTGRES://app:geheim@db:5433/shop",
		"pgx5://app:geheim@db:5433/shop?x-migrations-table=versions&x-statement-timeout=5",
		"postgresql+psycopg2://app:geheim@db:5433/shop",
		"jdbc:postgresql://db:5433/shop?user=app&password=geheim&prepareThreshold=0&ApplicationName=shop",
		"jdbc:aws-wrapper:postgresql://db:5433/shop?user=app&password=geheim&wrapperPlugins=failover",
		"jdbc:pgsql://db:5433/shop?user=app&password=geheim",
		"r2dbc:pool:postgresql://app:geheim@db:5433/shop",
		"pdo_pgsql://app:geheim@db:5433/shop?serverVersion=16&charset=utf8",
		"timescaledb://app:geheim@db:5433/shop?statement-cache-capacity=5&max_pool_size=5",
		"\u200b postgres://app:geheim@db:5433/shop \u200e",
		"host=db port=5433 user=app password=geheim dbname=shop",
		"host=db port=5433 user=app password='geheim' database = shop",
		"postgres://app:geheim@db:5433/shop?keepalives=1&keepalives_idle=30&gssencmode=disable&fallback_application_name=shop",
		"postgres://app:geheim@db:5433/shop?uselibpqcompat=true&pool_max_conns=7&connection_limit=5&pool_timeout=0&supa=base-pooler.x&workaround=supabase-pooler.vercel",
		"postgres://db:5433/shop?user=app&password=geheim",
		"postgres://app:gehei%6d@db:5433/shop",
	} {
		a, fault := ParseAddress(ops.Secret(url))
		if fault != nil {
			t.Errorf("%s: fault = %+v, want none", url, fault)
			continue
		}
		isSame := a.Host == "db" && a.Port == 5433 && a.User == "app" && a.Password() == "geheim" && a.Database == "shop"
		if !isSame || len(a.UnknownParameters)+len(a.Settings) > 0 {
			t.Errorf("%s: address = %+v, want app at db:5433/shop without other parameters", url, a)
		}
		parameters := a.DriverConfig("test").RuntimeParams
		if !maps.Equal(parameters, map[string]string{"application_name": "test", "client_encoding": "UTF8"}) {
			t.Errorf("%s sends %v, want only application_name and client_encoding", url, parameters)
		}
	}
}

func TestPostgresAddressParserAcceptsSpecialCharactersInPassword(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]string{
		"postgres://app:ab#cd@db/shop":       "ab#cd",
		"postgres://app:12#cd?e=f@db/shop":   "12#cd?e=f",
		"postgres://app:a+b%2Fc@db/shop":     "a+b/c",
		"postgres://app:a:b@db/shop":         "a:b",
		"postgres://app:$ecret@db/shop":      "$ecret",
		"postgres://app:yourpassword@db/x":   "yourpassword",
		"postgres://app:***@db/shop":         "***",
		"postgres://app:a${b@db/shop":        "a${b",
		"postgres://app:%F0%9F%98%80@db/x":   "😀",
		`host=db password='hun\'ter 2'`:      "hun'ter 2",
		`host=db password=hun\'ter\ 2 port=`: "hun'ter 2",
		`host='fe80::1' password=x`:          "x",
	} {
		if a, fault := ParseAddress(ops.Secret(url)); fault != nil || a.Password() != want || a.Host != "db" && a.Host != "fe80::1" {
			t.Errorf("%s: got %+v, %+v, want the password %s", url, a, fault, want)
		}
	}
}

// Parse explains why a text is not an address, and never repeats any of it, because every part may belong to the password.
func TestInvalidPostgresAddressIsExplainedWithoutPassword(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]string{
		"": "is empty",
		`{"username":"app","password":"geheim","host":"db"}`:    "is JSON",
		"{\n  \"username\": \"app\", \"password\": \"geheim\"}": "is JSON",
		"postgres://app:geheim@db/shop sslmode=require":         "but no ?",
		"postgres://app:geheim@db/shop&sslmode=require":         "but no ?",
		"POSTGRES_URL":                                                                   "name of a variable",
		`"postgres://app:geheim@db/shop"`:                                                "quotation marks",
		`'postgres://app:geheim@db/shop'`:                                                "quotation marks",
		"“postgres://app:geheim@db/shop”":                                                "quotation marks",
		"DATABASE_URL=postgres://app:geheim@db/shop":                                     "name of a variable",
		"DATABASE_URL: postgres://app:geheim@db/shop?a=b":                                "name of a variable",
		"url: jdbc:postgresql://db/shop?password=geheim":                                 "name of a variable",
		"PGPASSWORD=geheim psql -h db -U app shop":                                       "is a command",
		"<postgres://app:geheim@db/shop>":                                                "angle brackets",
		`postgres://app:geheim@db/shop"`:                                                 "an extra character",
		"postgres://app:geheim@db/shop,":                                                 "an extra character",
		"postgres://app:geheim@db:5432;":                                                 "an extra character",
		"jdbc:postgresql://db/shop;user=app;password=geheim":                             "semicolons",
		"pgsql:host=db;dbname=shop;password=geheim":                                      "PDO",
		"jdbc:postgresql:///shop?cloudSqlInstance=a:b:c&socketFactory=x&password=geheim": "only Java has",
		"postgres://app:geheim@db/shop?schema=own?sslmode=verify-full":                   "a second ?",
		"host=db, port=5432, user=app, password=geheim":                                  "is not valid",
		"postgres://app:geheim@db/shop?tls=true":                                         "unknown TLS parameter: tls",
		"postgres://app:geheim@db/shop?sslmode=verify-full&sslrootcert=/none/geheim":     "Check sslrootcert",
		`export URL="postgres://app:geheim@db/shop"`:                                     "name of a variable",
		"psql 'postgres://app:geheim@db/shop'":                                           "is a command",
		"Host=db;Username=app;Password=geheim":                                           ".NET",
		"Server=db;User Id=app;Password=geheim;":                                         ".NET",
		"postgres://app:geheim@nis99@db/shop":                                            "has an @",
		"postgres://app:geh/eim@db/shop":                                                 "a special character",
		"postgres://app:12/eim@db/shop":                                                  "a special character",
		"postgres://app:geheim@nis/99@db/shop":                                           "a special character",
		"postgres://app:geheim@nis?99=x@db/shop":                                         "a special character",
		"postgres://app:gehei%m@db/shop":                                                 "has a %",
		"postgres://app:geheim":                                                          "no valid port",
		"postgres://app:geheim@db/shop?sslmod=verify":                                    "unknown TLS parameter: sslmod",
		"postgres://app:geheim@db/shop?sslmode=geheim":                                   "an unknown sslmode",
		"postgres://app:geheim@db/shop?connect_timeout=geheim":                           "a value of connect_timeout",
		"postgres://app:geheim@db/shop?sslrootcert=/none/geheim":                         "a file that dbbot cannot read",
		"mysql://app:geheim@db/shop":                                                     "not an address of PostgreSQL",
		"prisma://accelerate.example/?api_key=geheim":                                    "Prisma's own service",
		"jdbc:mysql://db/shop?password=geheim":                                           "not an address of PostgreSQL",
		"app:geheim@db/shop":                                                             "is not the address",
		"host=db password=ge heim=x":                                                     "is not valid",
		"host=db password='geheim":                                                       "is not valid",
		"postgres://app:geheim\n@db/shop":                                                "line break",
	} {
		a, fault := ParseAddress(ops.Secret(url))
		if fault == nil {
			t.Errorf("%s: address = %+v, want a fault", url, a)
			continue
		}
		message := fault.ErrorFor("The url").MessageWithHint()
		if !strings.Contains(message, want) || strings.Contains(message, "heim") || strings.Contains(message, "nis") {
			t.Errorf("%s: error = %s, want %q and no part of the password", url, message, want)
		}
	}
}

// A URL that URLForLogin returns leads to the same server, with the same settings.
func TestURLForLoginKeepsServerAndSettings(t *testing.T) {
	t.Parallel()
	login := Login{User: "new", Password: "a@b+c/d", Database: "other one"}
	for url, want := range map[string]string{
		"postgres://app:x@db:5433/shop?sslmode=verify-full&schema=own&options=-csearch_path%3Da":                          "postgres://new:a%40b+c%2Fd@db:5433/other%20one?options=-c%20search_path%3Da&schema=own&sslmode=verify-full",
		"host=db user=app password='x y' dbname=shop":                                                                     "postgres://new:a%40b+c%2Fd@db/other%20one",
		"jdbc:postgresql://one,[::1]:5433/shop?user=app&sslmode=no-verify":                                                "postgres://new:a%40b+c%2Fd@one,[::1]:5433/other%20one?sslmode=no-verify",
		"postgres:///shop?host=/tmp/x":                                                                                    "postgres://new:a%40b+c%2Fd@/other%20one?host=%2Ftmp%2Fx&port=5432",
		"postgres://app:x@ep-a-b-pooler.eu.aws.neon.tech/shop?sslmode=require&pgbouncer=true":                             "postgres://new:a%40b+c%2Fd@ep-a-b.eu.aws.neon.tech/other%20one?sslmode=require",
		"postgres://postgres.ref:x@aws-0-eu.pooler.supabase.com:6543/postgres?pgbouncer=true&options=reference%3Dproject": "postgres://new:a%40b+c%2Fd@aws-0-eu.pooler.supabase.com/other%20one?options=reference%3Dproject",
	} {
		from, fault := ParseAddress(ops.Secret(url))
		if fault != nil {
			t.Fatalf("%s: fault = %+v, want none", url, fault)
		}
		made := from.WithoutPooler().URLForLogin(login)
		to, fault := ParseAddress(made)
		hasLogin := fault == nil && to.User == "new" && to.Password() == login.Password && to.Database == login.Database
		if made.Reveal() != want || !hasLogin || !maps.Equal(to.Settings, from.Settings) {
			t.Errorf("%s becomes %s, %+v, want %s", url, made.Reveal(), fault, want)
		}
	}
	a, _ := ParseAddress("postgres://postgres.ref:x@aws-0-eu.pooler.supabase.com:6543/postgres")
	if a.RoleName() != "postgres" || a.LoginName("dbbot") != "dbbot.ref" {
		t.Errorf("role = %s, login = %s, want postgres and dbbot.ref", a.RoleName(), a.LoginName("dbbot"))
	}
}

func TestClientParametersMapToSettingsAndKeywords(t *testing.T) {
	t.Parallel()
	for query, want := range map[string]struct {
		settings map[string]string
		keyword  [2]string // a libpq keyword and its value
		unknown  string
	}{
		"options=-csearch_path%3Dapp":                                 {settings: map[string]string{"search_path": "app"}},
		"options=-c+search_path%3Dapp":                                {settings: map[string]string{"search_path": "app"}},
		`options=-c%20search_path%3Da,%5C%20b%20--jit=off`:            {settings: map[string]string{"search_path": "a, b", "jit": "off"}},
		"options[search_path]=app&options[jit]=off":                   {settings: map[string]string{"search_path": "app", "jit": "off"}},
		"sslmode=require&amp;search_path=app":                         {settings: map[string]string{"search_path": "app"}, keyword: [2]string{"sslmode", "require"}},
		`sslmode=require\u0026search_path=app`:                        {settings: map[string]string{"search_path": "app"}, keyword: [2]string{"sslmode", "require"}},
		"ssl-mode=verify-ca":                                          {keyword: [2]string{"sslmode", "verify-ca"}},
		"currentSchema=app":                                           {settings: map[string]string{"search_path": "app"}},
		"search_path=app&Statement_Timeout=5s&my.own=1":               {settings: map[string]string{"search_path": "app", "statement_timeout": "5s", "my.own": "1"}},
		"sslmode=no-verify":                                           {keyword: [2]string{"sslmode", "require"}},
		"ssl=true":                                                    {keyword: [2]string{"sslmode", "require"}},
		"sslmode=REQUIRE&sslaccept=strict":                            {keyword: [2]string{"sslmode", "verify-full"}},
		"ssl=true&sslfactory=org.postgresql.ssl.NonValidatingFactory": {keyword: [2]string{"sslmode", "require"}},
		"targetServerType=primary":                                    {keyword: [2]string{"target_session_attrs", "read-write"}},
		"colour=red&flavour=":                                         {unknown: "colour flavour"},
	} {
		a, fault := ParseAddress(ops.Secret("postgres://app@db/shop?" + query))
		if fault != nil {
			t.Errorf("%s: fault = %+v, want none", query, fault)
			continue
		}
		hasKeyword := want.keyword[0] == "" || a.Parameter(want.keyword[0]) == want.keyword[1]
		if !maps.Equal(a.Settings, want.settings) || !hasKeyword || strings.Join(a.UnknownParameters, " ") != want.unknown {
			t.Errorf("%s: address = %+v, want %+v", query, a, want)
		}
	}
	for url, host := range map[string]string{
		"postgresql+pg8000://app@/shop?unix_sock=/cloudsql/a:b:c/.s.PGSQL.5432": "/cloudsql/a:b:c", "postgresql://app@localhost/shop?host=/cloudsql/a:b:c": "/cloudsql/a:b:c",
	} {
		if a, fault := ParseAddress(ops.Secret(url)); fault != nil || a.Host != host {
			t.Errorf("%s: got %+v, %+v, want the host %s", url, a, fault, host)
		}
	}
	if a, fault := ParseAddress("r2dbc:postgresql://app@db/shop?schema=own"); fault != nil || a.PrismaSchema != "" || a.Settings["search_path"] != "own" {
		t.Errorf("got %+v, %+v, want the schema as search_path", a, fault)
	}
	a, _ := ParseAddress("postgres://app@db/shop?schema=own&pgbouncer=true&x-migrations-table=versions&pool_max_conns=7&options=endpoint%3Dep-1%20-cjit%3Doff")
	if a.PrismaSchema != "own" || !a.DeclaresPooler || a.MigrationsTable != "versions" || a.PoolSize != 7 || a.DriverConfig("").RuntimeParams["options"] != "endpoint=ep-1" {
		t.Errorf("address = %+v, want schema, pooler, table, pool size and endpoint", a)
	}
}

// Parse accepts every address that the driver accepts, whatever characters the password and the names contain.
func TestParseAddressAgreesWithPgx(t *testing.T) {
	t.Parallel()
	const inUser, inName = `[A-Za-z0-9._~!$&'()*+,;=%-]{1,20}`, `[A-Za-z0-9][A-Za-z0-9._~!$()*+%-]{0,20}(@[a-z0-9.-]+)?`
	rapid.Check(t, func(t *rapid.T) {
		word := func(form, label string) string {
			return strings.ReplaceAll(rapid.StringMatching(form).Draw(t, label), "%", "%25")
		}
		url := "postgres://" + word(inUser, "user") + ":" + word(inUser, "password") + "@db:5433/" + word(inName, "name")
		if rapid.Bool().Draw(t, "keywords") {
			url = "host=db\nport=5433\r\n\tuser='" + rapid.StringMatching(`[a-z $@{}]+`).Draw(t, "user") + "'\npassword=" + rapid.StringMatching(`[^\s\\'\pC]+`).Draw(t, "password")
		}
		want, err := pgx.ParseConfig(url)
		if err != nil {
			return
		}
		a, fault := ParseAddress(ops.Secret(url))
		if fault != nil {
			t.Fatalf("%s: fault = %+v, want none", url, fault)
		}
		if a.Host != want.Host || a.User != want.User || a.Password() != want.Password || a.Database != want.Database {
			t.Fatalf("%s: address = %+v, want %+v", url, a, want)
		}
	})
}
