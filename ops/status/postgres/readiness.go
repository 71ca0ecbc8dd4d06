package postgres

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

// ReadinessReport holds what the checklist before production checks.
type ReadinessReport struct {
	ReportHeader
	LatentRisks
	Roles       Reading[LoginRoles]
	Passwords   Reading[NameList] // roles whose password is stored as an MD5 hash; only superusers may read that
	Tables      Reading[TableDefects]
	Bypasses    Reading[RowSecurityBypasses]
	Wraparound  Reading[Wraparound]
	Connections Reading[Connections]
}

// NameList has the first ten of some names, each quoted for SQL, and the number of all of them.
type NameList struct {
	Count int      `json:"count"`
	First []string `json:"first"`
}

type FixableNames struct {
	NameList
	Fixes []string `json:"mends"` // without semicolons
}

// SafetySettings are settings of the server that concern security, durability and time limits.
type SafetySettings struct {
	SSL                 bool             `json:"ssl"`
	ListenAddresses     string           `json:"addresses"`
	SessionEncrypted    bool             `json:"encrypted"` // dbbot's session, as the server sees it
	PasswordEncryption  string           `json:"hashing"`   // for new passwords
	Checksums           bool             `json:"checksums"`
	ChecksumFailures    ChecksumFailures `json:"checksum_failures"`
	ZeroesDamagedPages  bool             `json:"zeroes_pages"`
	Durable             bool             `json:"durable"`           // fsync and full_page_writes are on
	HasStatStatements   bool             `json:"counts_statements"` // the extension exists in this database
	LoadsStatStatements bool             `json:"loads_statements"`  // the server has loaded its library
	Database            string           `json:"database"`          // quoted for SQL
	CommandLineSettings []string         `json:"started"`           // settings in the server's command line
	Timeouts            []TimeoutSetting `json:"timeouts"`
}

// ChecksumFailures counts the damaged pages that the server has read since its statistics were reset.
type ChecksumFailures struct {
	Count     int          `json:"count"`
	SinceLast ops.Duration `json:"last"`
	Databases []string     `json:"databases"` // quoted for SQL, the one with the most failures first
}

// TimeoutSetting is a timeout, with the roles that work in this database without it.
type TimeoutSetting struct {
	Name         string   `json:"name"`
	HiddenRoles  int      `json:"hidden"` // number of roles whose setting dbbot cannot see
	RolesWithout NameList `json:"unset"`
}

type LoginRoles struct {
	Superusers         NameList     `json:"supers"` // all but the oldest one, which initdb created
	ServerAccess       FixableNames `json:"shells"` // roles that can run programs or write files on the server
	ExpiredPasswords   NameList     `json:"ended"`  // roles whose password has expired
	ExpiringPasswords  NameList     `json:"ending"` // roles whose password expires within two weeks
	NeverExpiringCount int          `json:"endless"`
	OpenSchemas        NameList     `json:"open_schemas"` // schemas in which everybody may create objects
	ReaderRole         ReaderRole   `json:"own"`
}

// ReaderRole says what dbbot's reading role may do besides reading.
type ReaderRole struct {
	IsSuperuser bool     `json:"super"`
	Attributes  []string `json:"powers"` // role attributes such as CREATEDB
	OwnsObjects bool     `json:"owns"`
	CanWrite    bool     `json:"writes"`
}

// TableDefects are tables without a primary key, and indexes and constraints that are not complete.
type TableDefects struct {
	WithoutPrimaryKey      NameList `json:"keyless"`
	InvalidIndexes         NameList `json:"invalid"`
	UnvalidatedConstraints NameList `json:"unvalidated"` // statements that validate the constraints
}

type SequenceUsage struct {
	LimitedCount int        `json:"ending"` // sequences that can run out of values
	Hidden       int        `json:"hidden"`
	Schemas      []string   `json:"schemas"` // schemas of the sequences that dbbot's role may not read
	Fullest      []Sequence `json:"fullest"` // at most a hundred
}

type Sequence struct {
	Name            string  `json:"name"`
	UsedPercent     float64 `json:"used"`   // of the values that its column can hold
	WidenColumnSQL  string  `json:"widen"`  // the statement that makes the column a bigint; empty if the sequence itself is the limit
	ReferringColumn string  `json:"refers"` // the column of another table that refers to these values, if that column is the limit
}

// Readiness reads everything for the checklist before production, in one round trip. Like Status, it never fails.
func (r *Reader) Readiness(ctx context.Context, name string) (v ReadinessReport) {
	d, known := r.databases[name]
	if !known {
		v.ReportHeader = unknownDatabaseHeader(name)
		return v
	}
	v.Encryption = encryptionOf(d.conns.Reader.Driver)
	queries := d.latentRiskQueries(nextIDsInChecklist, func(*Status) *LatentRisks { return &v.LatentRisks })
	queries = append(queries,
		QueryInto("ready_roles", &v.Roles), QueryInto("ready_passwords", &v.Passwords), QueryInto("connections", &v.Connections),
		QueryInto("freeze", &v.Wraparound), QueryInto("ready_tables", &v.Tables), QueryInto("ready_bypasses", &v.Bypasses))
	v.ReportHeader = r.RunQueries(ctx, name, queries...)
	d.keepApplicationRoles(&v.Logins, nil)
	return v
}

// urlSetsTimeouts returns "true" or "false" as a query argument: whether the URL of a database sets timeouts.
func (r *Reader) urlSetsTimeouts(name string) string {
	d, known := r.databases[name]
	return strconv.FormatBool(known && setsTimeouts(d.conns.Reader))
}

// setsTimeouts reports whether the URL of a connection sets timeouts.
func setsTimeouts(conn *ask.Conn) bool {
	return strings.Contains(conn.URLSettingsSQL, "statement_timeout") || strings.Contains(conn.URLSettingsSQL, "idle_in_transaction_session_timeout")
}

// String returns the first three names, and the number of the others.
func (n NameList) String() string {
	shown := n.First[:min(len(n.First), 3)]
	if hiddenCount := n.Count - len(shown); hiddenCount > 0 {
		shown = append(slices.Clone(shown), fmt.Sprintf("and %d more", hiddenCount))
	}
	return strings.Join(ops.Map(shown, ops.PrintableName), ", ")
}

// RowSecurity holds the use of row level security in tables. Every status reads it.
type RowSecurity struct {
	SecuredTables    int          `json:"secured"`       // number of tables with row security
	InactivePolicies NameList     `json:"idle_policies"` // tables with policies that are not in force
	ExposedTables    FixableNames `json:"exposed"`       // tables whose rows everybody may read or change
	APIWritesAllRows bool         `json:"api_writes"`    // the public key of the API is enough to change one of them
}

// RowSecurityBypasses holds the other ways around row security, and the faults of policies. Only the checklist reads it.
type RowSecurityBypasses struct {
	Views           FixableNames `json:"views"`     // views and materialized views that show rows that policies hide
	UnsafeFunctions FixableNames `json:"functions"` // they run with their owner's rights and the caller's search path

	HasAPI            bool         `json:"has_api"`       // the server has the roles of PostgREST, such as anon
	CallableFunctions FixableNames `json:"callable"`      // they run with their owner's rights for every visitor of the API
	TrustingPolicies  NameList     `json:"trusting"`      // they read what users can change; each is "policy ON table"
	RepeatingTables   NameList     `json:"repeating"`     // their policies ask for the user once for each row; the largest first
	RepeatedRows      int64        `json:"repeated_rows"` // in the first of these tables
	ClosedTables      NameList     `json:"closed"`        // tables of the API with row security, but without a policy
}

// visitorsSQL defines two tables for a query. visitor has PUBLIC, and the roles as which PostgREST runs requests at
// Supabase, at Neon and in its own tutorial. api_schema has the schemas that PostgREST serves. The database knows them
// only if they are a setting of a role.
const visitorsSQL = `visitor AS MATERIALIZED (
  SELECT oid, rolname AS name, rolname = 'authenticated' AS signed_in, rolbypassrls OR rolsuper AS bypasses FROM pg_roles
  WHERE rolname IN ('anon', 'anonymous', 'web_anon', 'authenticated')
  UNION ALL SELECT 0, 'public', false, false),
api_schema AS MATERIALIZED (
  SELECT btrim(name) AS name FROM string_to_table(coalesce((
    SELECT string_agg(split_part(line, '=', 2), ',') FROM pg_db_role_setting, unnest(setconfig) line
    WHERE line LIKE 'pgrst.db\_schemas=%' AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
  ), 'public,api'), ',') name)`
