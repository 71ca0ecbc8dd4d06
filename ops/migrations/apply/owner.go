package apply

import (
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

const roleSetting = "role"

// applicationOwner is the role as which migrations run if the login is its member. Then new objects belong to it and get its
// default privileges, as with the team's own tool.
//
// dbbot sets the role in each session. ALTER ROLE … SET role would also take CREATEDB from rehearsals and hide a migration's
// progress, and a restore could not set it again.
type applicationOwner struct {
	name            string
	writableSchemas []string
}

// applicationOwnerSQL has no row while the login owns objects, because the owner could not change them. /db setup prints the
// statements that transfer them.
//
// Planning the search for the owner takes most of the time. With `query_to_xml`, the server does that only for a login
// that may act as another role.
func applicationOwnerSQL(history toolhistory.TableName) string {
	searchSQL := `SELECT /* dbbot */ CASE WHEN NOT EXISTS (` + ownership.OwnedObjectsSQL + `)
		THEN (` + ownership.OwnerSQL(history) + `) END AS oid
	FROM pg_roles login WHERE login.rolname = session_user`
	xmlSQL := "query_to_xml(" + ops.QuoteLiteral(searchSQL) + ", false, true, '')::text"

	return `SELECT owner.rolname::text,
		ARRAY(SELECT nspname::text FROM pg_namespace n WHERE has_schema_privilege(owner.oid, n.oid, 'CREATE'))
	FROM pg_roles login, pg_roles owner
	WHERE login.rolname = session_user AND current_user = session_user AND owner.oid <> login.oid AND CASE
		WHEN ` + ownership.HasOwnRightsSQL + ` OR owner.rolname ~ '^pg_' THEN false
		WHEN NOT pg_has_role(owner.oid, CASE WHEN current_setting('server_version_num')::int < 160000 THEN 'MEMBER' ELSE 'SET' END)
			THEN false
		ELSE owner.oid = (SELECT substring(` + xmlSQL + ` FROM '<oid>([0-9]+)')::oid) END`
}

// queueOwnerRead changes the search path for the rest of the batch. The result stays empty if migrations run as the login.
// It also stays empty once the owner is known.
func (c *Conn) queueOwnerRead(batch *pgx.Batch) *applicationOwner {
	var owner applicationOwner
	batch.Queue(connect.TransactionSettingsSQL(map[string]string{searchPathSetting: safeSearchPath, "jit": "off"}))
	if !c.ActsAsOwner() {
		ownerSQL := applicationOwnerSQL(c.options.HistoryTable())
		batch.Queue(ownerSQL).QueryRow(connect.ScanIfFound(&owner.name, &owner.writableSchemas))
	}
	return &owner
}

// ActsAsOwner reports whether the role of Server is the application's owner, which the login sets in each session.
func (c *Conn) ActsAsOwner() bool { return c.ownerRole != "" }

// loginReader is for reading what dbbot's other sessions do, which the application's owner may not see.
func (c *Conn) loginReader() connect.Reader {
	reader := c.Reader()
	reader.Settings[roleSetting] = "none"
	return reader
}
