package backup

import (
	"time"

	"github.com/dbbot/dbbot/ops/backup/loss"
)

// ExpectedChangesFile lies beside the folders of a database's backups, because it must outlast them.
const ExpectedChangesFile = "expected.json"

// ExpectedChangesFormat is the version of that file.
const ExpectedChangesFormat = 1

// ExpectedChanges has the answers that people gave to the alarms about a database's data and backups.
type ExpectedChanges struct {
	Format int
	loss.Answers
	// KeyOfflineAt is when an approver said that dbbot lacks the private key on purpose.
	KeyOfflineAt time.Time `json:",omitzero"`
}
