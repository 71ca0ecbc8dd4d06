// Package backup defines what a backup is: its manifest, its verification, its place in a store, how long it is kept
// and when the next one is due. Read backup.go first, then manifest.go.
//
// The package reads and writes only through a Store. The packages below it take backups (dump), store them (store),
// find them (catalogue), count their contents (inventory) and restore them (restore). Package loss follows lost data.
// To see how they work together, begin with package service, which Slack and the terminal call.
package backup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/loss"
)

// ID identifies a backup. It contains the database and the start time in UTC: "orders-20261123-030000-7f3a".
type ID string

// Backup is what a store holds of one backup: the manifest, and the files that were added to it later.
type Backup struct {
	Manifest
	// StoredAt is when the manifest was written, by the store's clock. A copied backup has a later time.
	StoredAt         time.Time     `json:"-"`
	LastVerification *Verification `json:"Verified"` // nil if the backup was never verified
	KeepReason       *KeepReason   `json:"Kept"`     // nil if the retention rules decide how long the backup stays
	Leases           []Lease       `json:"Held"`     // a backup with an active lease is not deleted

	Expected ExpectedChanges `json:"-"` // the same for all listed backups of a database
}

// Verification is the result of one check whether a backup can be restored. The backup passed if Problems is empty.
type Verification struct {
	At       time.Time
	Took     time.Duration
	Method   VerifyMethod `json:"How"`
	By       string       // as in Manifest.By
	Server   string       `json:"Where"`      // the server it was restored on, without secrets; empty if the backup was only read
	Problems []string     `json:"Found"`      // what is wrong, one sentence each
	Notes    []string     `json:",omitempty"` // what was not checked, and other remarks, one sentence each

	// NotRestoredReason says why the backup was only read, although it should have been restored. Notes has it too.
	NotRestoredReason string `json:",omitempty"`
	// Untested names what the test restore has left out, because its server lacked something. Notes has the reasons.
	Untested []string `json:",omitempty"`
	// RestoreWarning says what the test restore had, and a real restore would lack. Notes has it too.
	RestoreWarning string `json:",omitempty"`
	// IncompleteTables are tables whose rows a restore does not bring back. Each of them is also in Problems.
	IncompleteTables []string `json:"Missing,omitempty"`
	// IncompleteOtherTables are such tables of extensions and of the provider. They say nothing about the backup, so they are not in Problems.
	IncompleteOtherTables []string `json:"MissingOthers,omitempty"`
	// ProvenKeys are public age keys whose identity has decrypted this backup or an earlier one.
	ProvenKeys []string `json:"Keys,omitempty"`
	// IncompleteObjects are objects that a restore cannot recreate exactly. The backup can pass all the same.
	IncompleteObjects []IncompleteObject `json:"LeftOut,omitempty"`
}

// VerifyMethod is how thorough a verification was.
type VerifyMethod string

// The levels of verification. Each includes the ones before it.
const (
	VerifyByChecksum  VerifyMethod = "checksum" // the stored bytes are unchanged; the only method without a decryption key
	VerifyByReading   VerifyMethod = "read"     // decrypted, decompressed and parsed to the end
	VerifyByRestoring VerifyMethod = "restored" // restored into a scratch database and compared with the manifest
)

func (v Verification) IsAsThoroughAs(other VerifyMethod) bool {
	methods := []VerifyMethod{VerifyByChecksum, VerifyByReading, VerifyByRestoring}
	return slices.Index(methods, v.Method) >= slices.Index(methods, other)
}

// ListIncompleteTables returns a sentence for each table whose rows a restored database will lack, those of the application first.
func (v Verification) ListIncompleteTables() []string {
	return slices.Concat(v.IncompleteTables, v.IncompleteOtherTables)
}

// PassedVerification reports whether the last verification found no problem, at whatever level.
func (b Backup) PassedVerification() bool {
	return b.LastVerification != nil && len(b.LastVerification.Problems) == 0
}

// IsVerified reports whether dbbot has opened the backup and found no problem. A checksum alone does not show that anybody can
// decrypt it.
func (b Backup) IsVerified() bool {
	return b.PassedVerification() && b.LastVerification.Method != VerifyByChecksum
}

// IsTestRestored reports whether the backup has passed a test restore. Only then do messages call it verified.
func (b Backup) IsTestRestored() bool {
	return b.PassedVerification() && b.LastVerification.Method == VerifyByRestoring
}

// IsOnlyRead reports whether dbbot has read the whole backup without a problem, but has not restored it.
func (b Backup) IsOnlyRead() bool { return b.IsVerified() && !b.IsTestRestored() }

// FindNewestVerified returns the newest verified backup. If there is none, it returns the newest one with the right checksum, or nil.
// backups are newest first.
func FindNewestVerified(backups []Backup) *Backup {
	return cmp.Or(findNewest(backups, Backup.IsVerified), findNewest(backups, Backup.PassedVerification))
}

// FailedOnlyForMissingRows reports whether a trial restore found no other problem than tables without all their rows. Somebody who
// knows this can still restore the backup.
func (b Backup) FailedOnlyForMissingRows() bool {
	v := b.LastVerification
	return v != nil && len(v.IncompleteTables) > 0 && len(v.IncompleteTables) == len(v.Problems)
}

// VerifierPrefix is the beginning of Lease.By if a verification holds the lease.
const VerifierPrefix = "verification of "

func (b Backup) IsBeingVerified() bool {
	return slices.ContainsFunc(b.Leases, func(lease Lease) bool { return strings.HasPrefix(lease.By, VerifierPrefix) })
}

// KeepReason records who wants to keep a backup, whatever the retention rules say.
type KeepReason struct {
	At  time.Time
	By  string // a person's id in Slack, "terminal", "restore", or ops.DbbotUser until a loss ends
	Why string

	// Versions up to 0.10 ignore these fields.
	Until      time.Time        `json:",omitzero"`  // zero: no limit
	LostTables []loss.LostTable `json:",omitempty"` // that newer backups lack
}

// Lease says that a restore, a verification or an open request needs a backup. It ends at Until even if its holder
// never releases it, since the holder may have crashed.
type Lease struct {
	By    string
	Until time.Time
}

// DescribeMissingData returns a sentence for each kind of data that the backup does not contain or that could not be counted.
func (b Backup) DescribeMissingData() []string {
	sentences := []string{b.Contents.DescribeUncountedTables(), b.DescribeExcludedExtensionRows()}
	return slices.DeleteFunc(sentences, func(sentence string) bool { return sentence == "" })
}

// DescribeExcludedExtensionRows says which rows pg_dump left out. A trial restore shows which of these rows the extensions bring
// back, so after one only the rows that its notes mention are missing.
func (b Backup) DescribeExcludedExtensionRows() string {
	v := b.LastVerification
	if v != nil && v.Method == VerifyByRestoring {
		lacksRows := slices.ContainsFunc(v.Notes, func(note string) bool { return strings.HasPrefix(note, excludedRowsPrefix) })
		if !lacksRows {
			return ""
		}
	}
	return b.Contents.DescribeExcludedExtensionRows()
}

const excludedRowsPrefix = "Not in this backup: "

// DescribeUncountedTables says which tables could not be counted, and why. It is empty if all were counted.
func (i Inventory) DescribeUncountedTables() string {
	uncounted := ops.Filter(i.Tables, func(t Table) bool { return t.CountError != "" })
	if uncounted == nil {
		return ""
	}

	names := ops.Map(uncounted, func(t Table) string { return t.Schema + "." + t.Name })
	return fmt.Sprintf("Counted %d of %s. dbbot could not count %s: %s.",
		len(i.Tables)-len(names), ops.FormatCount(len(i.Tables), "table"), ops.JoinNames(names, len(names)),
		strings.TrimSuffix(ops.RedactedExcerpt(uncounted[0].CountError), "."))
}

// DescribeUncomparedValues names the tables and materialized views of which a restore can compare only the number of rows. It is empty if
// there are none.
func (i Inventory) DescribeUncomparedValues() string {
	var names []string
	for _, t := range slices.Concat(i.Tables, i.MaterializedViews) {
		isHashed := t.Hash != "" && !strings.HasPrefix(t.Hash, "ends:") // of older backups: only the first and last rows
		if !isHashed && t.Rows > 0 {
			names = append(names, t.Schema+"."+t.Name)
		}
	}
	if names == nil {
		return ""
	}
	return "dbbot did not compare the values of " + ops.JoinNames(names, len(names)) + ", only the number of rows."
}

// DescribeExcludedExtensionRows says which tables' rows pg_dump leaves out because they belong to an extension. It is empty if
// there are none.
func (i Inventory) DescribeExcludedExtensionRows() string {
	names := ops.Map(i.ExtensionTables, Table.NameWithRowCount)
	if names == nil {
		return ""
	}
	return excludedRowsPrefix + ops.JoinNames(names, len(names)) +
		". These tables belong to extensions, so pg_dump skips them. Copy their rows yourself."
}

// NameWithRowCount returns for example "queue.invoices (40 rows)".
func (t Table) NameWithRowCount() string {
	rows := ops.FormatCount(int(t.Rows), "row")
	if t.CountError != "" {
		rows = "rows not counted"
	}
	return fmt.Sprintf("%s.%s (%s)", t.Schema, t.Name, rows)
}

// foreignBackupTTL is how long a backup of another installation proves that the store is shared. An older one may come
// from a server or environment that no longer exists.
const foreignBackupTTL = 35 * 24 * time.Hour

// IsFromOtherInstallation reports whether other is recent and comes from another environment or server. Backups from a
// terminal may have no environment, which does not count as a difference.
func (m Manifest) IsFromOtherInstallation(other Manifest, now time.Time) bool {
	if now.Sub(other.Started) > foreignBackupTTL {
		return false
	}
	return m.differsInEnvironment(other) || m.Server.SystemID != other.Server.SystemID
}

func (m Manifest) differsInEnvironment(other Manifest) bool {
	return m.Environment != other.Environment && m.Environment != "" && other.Environment != ""
}

// IsStoreSharedByInstallations reports whether two installations store their backups in one place under the same name, so that each
// would delete the other's. Their backups come from different environments, or alternate between two servers. A server
// that replaced another, for example after an upgrade, is not a second installation. backups are newest first.
func IsStoreSharedByInstallations(backups []Backup) bool {
	sawOtherServer := false
	for _, b := range backups {
		newest := backups[0].Manifest
		if newest.Started.Sub(b.Started) > foreignBackupTTL {
			return false
		}
		isSameServer := newest.Server.SystemID == b.Server.SystemID
		if newest.differsInEnvironment(b.Manifest) || sawOtherServer && isSameServer {
			return true
		}
		sawOtherServer = !isSameServer
	}
	return false
}
