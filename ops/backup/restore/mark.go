package restore

import (
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops/backup"
)

const (
	PurposeVerify    Purpose = "verification"
	PurposeRehearsal Purpose = "rehearsal"
	PurposeRestore   Purpose = "restore"  // a restore in progress, under a scratch name
	PurposeRestored  Purpose = "restored" // a completed restore, under its final name
	PurposeReplaced  Purpose = "kept"     // the live database before a restore replaced it
	PurposeUndone    Purpose = "undone"   // the result of a restore that was undone
	PurposeRole      Purpose = "role"     // a role that a restore has created

	// A database with one of these purposes is a savedApplication, and can never become the live one.
	PurposeReplacedInPlace Purpose = "kept rows"
	PurposeUndoneInPlace   Purpose = "undone rows"
)

// RetainedDatabase is a database that a restore has left on the server. It is the former live database, closed for
// connections until somebody brings it back or drops it, or a copy that was made to inspect a backup.
type RetainedDatabase struct {
	Name     string
	LiveName string    // the live database that it was; empty for a copy
	BackupID backup.ID // the backup that was restored
	Request  int64
	Since    time.Time
	Bytes    int64
	IsUndone bool // the result of a restore that was undone
	// IsInPlace means that it has only the application that a restore has replaced inside the live database.
	IsInPlace bool
	DropAt    time.Time // when a copy is dropped automatically; zero for a replaced database
	IsPartial bool      // the copy has the rows of only some tables

	Mark Mark `json:"-"`
}

// ErrNotRetained means that the server has no retained database with that name.
var ErrNotRetained = errors.New("no such retained database")

// Mark is stored as JSON in the comment of each database that a restore has made or renamed. It shows the
// database's purpose even after a crash.
type Mark struct {
	Purpose         Purpose   `json:"dbbot"`
	Backup          backup.ID `json:"backup"`
	Request         int64     `json:"request,omitempty"`
	RequestedAt     time.Time `json:"asked,omitzero"`
	By              string    `json:"by,omitempty"`
	At              time.Time `json:"at"`
	LiveName        string    `json:"of,omitempty"`      // the live database
	OriginalComment string    `json:"was,omitempty"`     // the comment before the mark replaced it
	IncompleteCount int       `json:"left,omitempty"`    // number of incomplete objects and tables
	DropAt          time.Time `json:"until,omitzero"`    // when a copy that was made to inspect a backup is dropped
	IsPartial       bool      `json:"partial,omitempty"` // the copy has the rows of only some tables

	WithoutRows backup.OmittedTables `json:"without_rows,omitempty"` // on a copy, which may outlast its backup

	Unsaved []UnsavedTable `json:"unsaved,omitempty"` // on a retained database
	// HasUnsavedList tells an empty Unsaved from that of an older version, which did not record it.
	HasUnsavedList bool `json:"unsaved_listed,omitempty"`

	Joined   Memberships `json:"joined,omitzero"` // on a retained database: those that its restore needed
	CopyName string      `json:"copy,omitempty"`  // on a role: the copy that dbbot reads through it

	// IsSwapping says that the database is about to replace LiveName, which is closed meanwhile. It must be the last
	// field, because older versions find it only there.
	IsSwapping bool `json:"swap,omitempty"`
}

// Memberships are the roles that a login has joined for the duration of a restore.
type Memberships struct {
	Member string   `json:"member"`
	Roles  []string `json:"roles"`
}

type Purpose string

func (p Purpose) IsInPlace() bool { return p == PurposeReplacedInPlace || p == PurposeUndoneInPlace }

func (p Purpose) IsRetained() bool {
	return p == PurposeReplaced || p == PurposeUndone || p.IsInPlace()
}

func (t Target) NewMark(reason Purpose, id backup.ID) Mark {
	return Mark{
		Purpose: reason, Backup: id, Request: t.Request, RequestedAt: t.RequestedAt, By: t.By,
		At: time.Now().UTC().Truncate(time.Second),
	}
}

func (m Mark) IsOfRequest(t Target) bool {
	return m.Request == t.Request && m.RequestedAt.Equal(t.RequestedAt)
}

// String returns the comment with the mark. For a restored database, the original comment comes before the mark.
func (m Mark) String() string {
	if comment := m.OriginalComment; m.Purpose == PurposeRestored && comment != "" {
		m.OriginalComment = ""
		return comment + "\n" + m.String()
	}
	text, _ := json.Marshal(m) // plain data cannot fail
	return string(text)
}

// ParseMark reads the mark in a comment. In a restored database, the mark is the last line, after the original comment.
func ParseMark(comment string) (m Mark, isMarked bool) {
	start := strings.LastIndex("\n"+comment, "\n"+`{"dbbot":`)
	if start < 0 || json.Unmarshal([]byte(comment[start:]), &m) != nil {
		return Mark{}, false
	}
	if start > 0 {
		m.OriginalComment = comment[:start-1]
	}
	return m, true
}

// OriginalComment returns the original comment of a database, without the mark.
func OriginalComment(comment string) string {
	if mark, isMarked := ParseMark(comment); isMarked {
		return mark.OriginalComment
	}
	return comment
}
