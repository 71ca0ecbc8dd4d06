package backup

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// The versions of the manifest's format. A reader refuses later versions with an error that names the version.
const (
	ManifestFormat = 1 // of a backup with all rows
	// ManifestFormatWithoutRows keeps the versions up to 0.17 from taking a backup with omitted rows for complete.
	ManifestFormatWithoutRows = 2
	NewestManifestFormat      = ManifestFormatWithoutRows
)

// Manifest describes one backup completely. With the manifest and the key, the backup can be restored even if
// everything else is lost. dbbot writes it last, as manifest.json beside the archive: without a manifest, there is no
// backup.
type Manifest struct {
	Format       int
	ID           ID
	Database     string // as in dbbot.yml
	Environment  string
	DumpProgram  string    `json:"Client"` // "pg_dump (PostgreSQL) 15.18"
	Snapshot     string    // the exported snapshot that pg_dump and the row counts share
	Started      time.Time // UTC
	Finished     time.Time
	By           string    // a person's id in Slack, "schedule", "migration" or "terminal"
	Request      int64     // the request that the backup was taken for; 0 from a terminal
	RequestedAt  time.Time `json:"Asked"` // when the request was made; distinguishes equal request numbers of two state databases
	Why          string
	Archive      File
	Globals      *File    // roles and settings of the cluster, as pg_dumpall writes them; nil if the role may not read them
	HasPasswords bool     `json:"Passwords"` // whether the globals hold the roles' password hashes
	Recipients   []string // age public keys that the backup is encrypted to; empty if not encrypted
	// MonetaryLocale is the lc_monetary in which amounts of money are written. Empty: the database's own setting.
	MonetaryLocale string `json:"Monetary,omitempty"`
	// LastFileNode is the highest `relfilenode` in the snapshot. A sequence with a higher one was created or restarted later.
	LastFileNode int64 `json:",omitempty"`
	Contents     Inventory
	DatabaseProperties
	Migration *MigrationState // nil where no migration tool is configured
	// Histories are those of all migration tools in the snapshot. Nil if they were not read, as up to 0.17.
	Histories *toolhistory.State `json:",omitempty"`

	// WithoutRows is not part of Contents, because lists omit that. Contents has these tables with 0 rows, as a
	// restore creates them, and with their sizes on the source.
	WithoutRows         OmittedTables `json:",omitempty"`
	WithoutRowsWarnings []string      `json:",omitempty"` // why names of the setting had no effect
}

// StoredBytes returns the size of a backup in the store, with the file of the server's roles.
func (m Manifest) StoredBytes() int64 {
	if m.Globals != nil {
		return m.Archive.Size + m.Globals.Size
	}
	return m.Archive.Size
}

// Files returns the backup's files except the manifest.
func (m Manifest) Files() []File {
	if m.Globals == nil {
		return []File{m.Archive}
	}
	return []File{m.Archive, *m.Globals}
}

// DatabaseProperties are properties of the database itself. No dump contains them, but a restore needs them.
// inventory.ReadDatabaseProperties reads them.
type DatabaseProperties struct {
	Server          Server
	LSN             string
	Roles           []string            // own something in the database or have privileges on it; must exist before a restore
	Owners          []string            // those of Roles that own something, which a restore gives back to them
	Owner           string              // of the database itself
	Privileges      []string            `json:"Access"`      // as PostgreSQL writes them: "app=c/owner"; nil: the default privileges
	ConnectionLimit int                 `json:"Connections"` // -1: no limit
	Tablespace      string              `json:",omitempty"`  // empty: pg_default, or unknown
	Comment         string              `json:",omitempty"`
	Settings        []string            // ALTER DATABASE … SET: "search_path=shop", in order
	RoleSettings    map[string][]string `json:",omitempty"` // ALTER ROLE … IN DATABASE … SET, by role
}

// DirectoryFormat is the File.Format of an archive with several files, which is stored as a tar.
const DirectoryFormat = "directory"

// File is one object of a backup in its store.
type File struct {
	Name             string // within the backup's folder: "archive.dump.zst.age"
	Size             int64  // bytes as stored
	SHA256           string // hex, of the bytes as stored
	UncompressedSize int64  `json:"Raw"` // bytes from pg_dump, before our compression and encryption
	Format           string // custom, directory (as a tar) or sql
	HasZstdLayer     bool   `json:"Zstd"` // compressed after pg_dump; a reader must first remove a zstd layer
	IsEncrypted      bool   `json:"Age"`  // a reader must first remove an age layer
}

// Server describes the server and the database that a backup comes from.
type Server struct {
	SystemID       string `json:"System"`  // PostgreSQL's system identifier
	DatabaseName   string `json:"Catalog"` // the database's name on the server
	Version        string // "15.18"
	Major          int
	Encoding       string
	Collation      string
	Ctype          string
	LocaleProvider string `json:"Provider"` // of collations: libc, icu or builtin
	Locale         string // of icu or builtin
	Bytes          int64  // pg_database_size
}

// MigrationState is the state of the migrations in the backup's snapshot.
type MigrationState struct {
	Tool    string
	Version string // a version number, or the name of the last migration
	Dirty   bool

	// Table is set if the history has no default name. Manifests of 0.8 and older lack it.
	Table toolhistory.TableName `json:",omitzero"`
}

// Inventory lists and counts what a database holds, in one snapshot. After a restore, dbbot compares the inventories
// (ops/backup/inventory).
type Inventory struct {
	Tables          []Table `json:",omitempty"`
	ExtensionTables []Table `json:"OfExtensions,omitempty"` // tables of extensions whose rows pg_dump leaves out
	// MaterializedViews are compared after a restore, because PostgreSQL computes their rows again.
	MaterializedViews []Table    `json:",omitempty"`
	Sequences         []Sequence `json:",omitempty"`
	Extensions        []Extension
	// ObjectCounts has the number of objects of each other kind: view, index, constraint, trigger, function, policy, type …
	ObjectCounts map[string]int `json:"Objects"`
	// ObjectDigests has a digest of all definitions of each kind, in hex, independent of their order. It shows which
	// kind differs.
	ObjectDigests map[string]string `json:"Digests"`
	LargeObjects  int64
	ListingError  string `json:"Unlisted,omitempty"` // PostgreSQL's reason why only tables and large objects are known

	ObjectAccess []ObjectAccess `json:",omitempty"` // nil in the manifests of older versions
	HasRoots     bool           `json:",omitempty"` // Table.PartitionOf is known; false up to 0.10
}

// ObjectAccess says who may use an object of the application, or which policies another table has.
type ObjectAccess struct {
	Name          string // as in GRANT: "TABLE public.orders", or "TABLES" for default privileges
	DefaultsOf    string `json:",omitempty"` // as in ALTER DEFAULT PRIVILEGES: "FOR ROLE app IN SCHEMA public"
	Schema, Table string `json:",omitempty"`
	Owner         string `json:",omitempty"`

	// Privileges has the roles whose privileges are not PostgreSQL's default: "INSERT, UPDATE (name)". PUBLIC is "public".
	Privileges   map[string]string `json:",omitempty"`
	GrantOptions map[string]string `json:",omitempty"` // the privileges that a role may grant to others

	HasRowSecurity, ForcesRowSecurity bool              `json:",omitempty"`
	Policies                          map[string]string `json:",omitempty"` // digests of their definitions, by name
	IsOutsideApplication              bool              `json:",omitempty"` // only its policies are compared
}

type Table struct {
	Schema, Name  string
	OID           uint32 `json:",omitempty"` // never in a manifest
	Rows          int64  // counted
	CountError    string `json:"Uncounted,omitempty"` // PostgreSQL's reason why Rows is unknown
	Bytes         int64  // pg_table_size on the source
	Hash          string `json:"TextHash,omitempty"` // of all rows, independent of their order; empty if unknown
	PartitionRoot string `json:"Root,omitempty"`     // PartitionOf, but only if rows are distributed by a hash
	PartitionOf   string `json:",omitempty"`         // the root of a partition, with its schema

	// SourceOID is its OID in the live database, which a rename keeps. Manifests of 0.13 and older lack it.
	SourceOID uint32 `json:",omitempty"`

	DroppedColumns int `json:",omitempty"` // since the table was created
}

// UnmarshalJSON also reads manifests of older versions, which have their hash in the field Hash, RowHash or ValueHash. New hashes have a field of
// their own, because older versions would compare them with theirs, and report a good backup as damaged.
func (t *Table) UnmarshalJSON(data []byte) error {
	type table Table
	older := struct {
		*table
		Hash, RowHash, ValueHash string
	}{table: (*table)(t)}
	err := json.Unmarshal(data, &older)
	t.Hash = cmp.Or(t.Hash, older.ValueHash, older.RowHash, older.Hash)
	return err
}

type Sequence struct {
	Schema, Name string
	Last         int64
	Called       bool
	Increment    int64
}

// Extension is an extension that must be available before a restore.
type Extension struct{ Name, Version, Schema string }
