package scratchserver

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
)

// prepareTimeout allows for PostGIS on a busy machine.
const prepareTimeout = 2 * time.Minute

// superuserExtensions are the extensions that only a superuser may create, and that give their users no access to
// files, programs or other servers. The login creates the trusted extensions itself.
var superuserExtensions = []string{
	"autoinc", "bloom", "earthdistance", "insert_username", "intagg", "moddatetime", "postgis", "refint", "sslinfo",
	"vector",
}

// monitoringExtensions are like superuserExtensions, but only report on the server. Most databases have one and no
// object that uses it, so a server gets them only if its job requires them.
var monitoringExtensions = []string{
	"amcheck", "pg_buffercache", "pg_freespacemap", "pg_stat_statements", "pg_visibility", "pgrowlocks", "pgstattuple",
}

// prerequisitesByExtension has the trusted extensions that the superuser must create before another one.
var prerequisitesByExtension = map[string]string{"earthdistance": "cube"}

func (e Extension) isCreatedBySuperuser() bool {
	return slices.Contains(superuserExtensions, e.Name) || e.IsRequired && slices.Contains(monitoringExtensions, e.Name)
}

func (n Need) findExtension(name string) (_ Extension, isInstalled bool) {
	return ops.Find(n.Extensions, func(e Extension) bool { return e.Name == name })
}

// prepareCluster does all the superuser's work, before any SQL of a file or a backup runs.
// Its error may be an *Obstacle.
func prepareCluster(ctx context.Context, cluster *privateserver.Cluster, need Need) (Choice, error) {
	ctx, cancel := context.WithTimeout(ctx, prepareTimeout)
	defer cancel()

	conn, err := openAsSuperuser(ctx, cluster, "postgres")
	if err != nil {
		return Choice{}, err
	}
	defer connect.Close(conn)

	major := cluster.Binaries.Major
	extensions, err := selectSuperuserExtensions(ctx, conn, major, need)
	if err != nil {
		return Choice{}, err
	}
	if err := checkLocales(ctx, conn, need); err != nil {
		return Choice{}, err
	}

	password := rand.Text()
	if err := createRoles(ctx, conn, major, need, password); err != nil {
		return Choice{}, err
	}

	schemas, err := addExtensionsToTemplate(ctx, cluster, conn, need.Login, extensions)
	url := ops.Secret(cluster.URLWithLogin(need.Login, password, "postgres"))
	return Choice{Kind: Temporary, URL: url, Major: major, Schemas: schemas}, err
}

func openAsSuperuser(ctx context.Context, cluster *privateserver.Cluster, database string) (*pgx.Conn, error) {
	return connect.Open(ctx, connect.Options{
		URL: ops.Secret(cluster.URL(database)), DisplayName: "The temporary server", Application: "dbbot",
	})
}

// availableExtensionsSQL says for each extension whether the owner of a database may create it.
const availableExtensionsSQL = `SELECT v.name::text, v.trusted OR NOT v.superuser
	FROM pg_available_extension_versions v JOIN pg_available_extensions e
		ON (e.name, e.default_version) = (v.name, v.version)`

// selectSuperuserExtensions returns an *Obstacle if the job needs an extension that the server cannot have.
func selectSuperuserExtensions(ctx context.Context, conn *pgx.Conn, major int, need Need) ([]Extension, error) {
	rows, _ := conn.Query(ctx, availableExtensionsSQL) // CollectMap has the error
	isTrustedByName, err := connect.CollectMap[string, bool](rows)
	if err != nil {
		return nil, err
	}

	var selected []Extension
	for _, e := range need.Extensions {
		isTrusted, isAvailable := isTrustedByName[e.Name]
		switch {
		case isTrusted:
		case isAvailable && e.isCreatedBySuperuser():
			if prerequisite, exists := need.findExtension(prerequisitesByExtension[e.Name]); exists {
				selected = append(selected, prerequisite)
			}
			selected = append(selected, e)
		case e.IsRequired:
			return nil, newExtensionObstacle(e.Name, major, isAvailable)
		}
	}

	for _, name := range need.NewExtensions {
		if isTrusted, isAvailable := isTrustedByName[name]; !isTrusted {
			return nil, newExtensionObstacle(name, major, isAvailable)
		}
	}
	return selected, nil
}

func newExtensionObstacle(name string, major int, isAvailable bool) *Obstacle {
	shown := ops.PrintableName(name)
	if isAvailable {
		message := "Only a superuser may create the extension " + shown + " on a temporary server."
		return &Obstacle{Message: message, RefusedExtension: name}
	}

	obstacle := &Obstacle{
		Message: fmt.Sprintf("PostgreSQL %d on dbbot's machine lacks the extension %s.", major, shown),
		Major:   major, MissingExtension: name,
	}
	return obstacle.addInstallHint()
}

// checkLocales returns an *Obstacle unless PostgreSQL accepts the locales.
func checkLocales(ctx context.Context, conn *pgx.Conn, need Need) error {
	if need.AcceptsOtherLocale {
		return nil
	}

	locale := need.Locale
	definitionsByName := map[string]string{}
	for _, name := range append([]string{locale.Collation, locale.Ctype}, need.OtherLocales...) {
		if name != "" {
			definitionsByName[name] = "locale = " + ops.QuoteLiteral(name)
		}
	}
	if locale.Provider == "icu" {
		definitionsByName[locale.Locale] = "provider = icu, locale = " + ops.QuoteLiteral(locale.Locale)
	}

	for name, definition := range definitionsByName {
		_, err := conn.Exec(ctx, "CREATE COLLATION checked ("+definition+"); DROP COLLATION checked",
			pgx.QueryExecModeSimpleProtocol)
		if scratchdb.IsUnknownLocale(err) {
			message := "dbbot's machine lacks the locale " + ops.PrintableName(name) + "."
			return (&Obstacle{Message: message, MissingLocale: name}).addInstallHint()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addExtensionsToTemplate creates the extensions in template0, from which scratch databases are copied. In a scratch
// database, a file could first define objects that the script of an extension would run as the superuser.
func addExtensionsToTemplate(
	ctx context.Context, cluster *privateserver.Cluster, adminConn *pgx.Conn, login string, extensions []Extension,
) (newSchemas []string, _ error) {
	if len(extensions) == 0 {
		return nil, nil
	}
	if _, err := adminConn.Exec(ctx, "ALTER DATABASE template0 ALLOW_CONNECTIONS true"); err != nil {
		return nil, err
	}

	var commands []string
	for _, e := range extensions {
		schema := cmp.Or(e.Schema, "public")
		exists := schema == "public" || strings.HasPrefix(schema, "pg_") || slices.Contains(newSchemas, schema)
		if !exists {
			newSchemas = append(newSchemas, schema)
			commands = append(commands,
				"CREATE SCHEMA "+connect.QuoteIdent(schema)+" AUTHORIZATION "+connect.QuoteIdent(login))
		}
		commands = append(commands, "CREATE EXTENSION "+e.Name+" SCHEMA "+connect.QuoteIdent(schema))
	}

	conn, err := openAsSuperuser(ctx, cluster, "template0")
	if err != nil {
		return nil, err
	}
	err = connect.ExecScript(ctx, conn, commands...)
	connect.Close(conn)
	if err != nil {
		return nil, err
	}

	_, err = adminConn.Exec(ctx, "ALTER DATABASE template0 ALLOW_CONNECTIONS false")
	return newSchemas, err
}
