package backup

import (
	"github.com/dbbot/dbbot/ops"
)

// IncompleteObject is an object that a restore could not recreate exactly, although the rest of the restore succeeded.
type IncompleteObject struct {
	Object   string // "foreign key has_parent of public.child"; a whole sentence if State is empty
	State    string `json:",omitempty"`     // how it is now: "left out", "not validated", "not filled", "owned by dbbot_restore"
	Why      string `json:",omitempty"`     // PostgreSQL's own message
	SQLState string `json:"Code,omitempty"` // its SQLSTATE
	// CauseFixSQL fixes the cause and must run first. If it runs in the live database, it fixes all later backups.
	CauseFixSQL string `json:"Cure,omitempty"`
	RepairSQL   string `json:"SQL,omitempty"` // SQL that then recreates the object

	// ProtectsData means that people could read or write more than before without the object. A restore must then not
	// replace the live database.
	ProtectsData bool `json:"-"`
	IsExtension  bool `json:"-"`
	LacksLocale  bool `json:"-"` // the server has substituted it
	// IsOutsideApplication means that the object belongs to the provider, to an extension or to dbbot.
	IsOutsideApplication bool `json:"-"`
}

// HasDuplicateValues reports whether a unique index could not be built. The live index has then let duplicates in.
func (i IncompleteObject) HasDuplicateValues() bool {
	const uniqueViolation = "23505"
	return i.SQLState == uniqueViolation && i.RepairSQL != ""
}

func (i IncompleteObject) String() string {
	if i.State == "" {
		return i.Object + "."
	}
	sentence := i.Object + " is " + i.State
	if i.Why != "" {
		sentence += ": " + i.Why
	}
	if i.SQLState != "" {
		sentence += " (" + i.SQLState + ")"
	}
	return sentence + "."
}

// FormatRepairScript returns a script that recreates the objects later. A comment above each object's SQL says why the
// object is incomplete.
func FormatRepairScript(objects []IncompleteObject) string {
	var sql string
	for _, object := range objects {
		sql += "-- " + ops.Printable(object.String(), maxReasonLength) + "\n"
		for _, statement := range []string{object.CauseFixSQL, object.RepairSQL} {
			if statement != "" {
				sql += statement + "\n"
			}
		}
		sql += "\n"
	}
	return sql
}

// maxReasonLength limits each comment in the script, in characters.
const maxReasonLength = 1000

// SummarizeIncompleteObjects returns for example "1 object differs", or nothing if the list is empty.
func SummarizeIncompleteObjects(objects []IncompleteObject) string {
	if len(objects) == 0 {
		return ""
	}
	return ops.FormatCount(len(objects), "object") + ops.Plural(len(objects), " differs", " differ")
}
