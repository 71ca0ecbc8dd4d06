package backup

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Expectations is what the configuration says about the backups of a database.
type Expectations struct {
	MaxAge      time.Duration // of the latest backup; 0 means no limit
	MaxAgeSince time.Time     // while there is no backup, the limit counts from then; zero means long ago
	AwaitsFirst bool          // the first backup is planned for the next minutes, or running
	LacksKey    bool          // new backups are encrypted, and dbbot has no private key
}

// HealthState is the worst thing that is true of a database's backups.
type HealthState int

// The states, the best first.
const (
	Healthy        HealthState = iota
	AwaitingFirst              // the store is empty, but its first backup is planned or running
	VerifyingFirst             // no backup has passed yet, but one is being verified
	ChecksumOnly               // nobody has opened the latest backup, for example because its key is kept offline
	KeyLost                    // see Health.IsKeyLost
	TooOld                     // the latest backup is older than the limit
	NoneVerified               // no backup has passed any verification
	NewestFailed               // even if there is an older good backup
)

// Health says whether the backups of a database are in order.
type Health struct {
	State HealthState

	// Each of these may be nil.
	Newest   *Backup // whether or not it was verified
	Latest   *Backup // the newest one that passed its verification, if only that of its checksum
	Verified *Backup // the newest one that was opened and found good

	// These hold even if State names something worse.
	IsOverdue bool // Latest is too old, or has been missing for too long
	IsKeyLost bool // dbbot used to open encrypted backups, and has no key now
}

// JudgeHealth is the only judge of a database's backups. backups are newest first.
//
// A complete read verifies a backup, so a test restore that is not due or has no room changes nothing. A checksum does
// not verify it, but shows that backups go on. So a key that is kept offline never makes them overdue.
func JudgeHealth(backups []Backup, expected Expectations, now time.Time) Health {
	h := Health{
		Latest:    findNewest(backups, Backup.PassedVerification),
		Verified:  findNewest(backups, Backup.IsVerified),
		IsKeyLost: expected.LacksKey && slices.ContainsFunc(backups, Backup.provesKeyWasConfigured),
	}
	if len(backups) > 0 {
		h.Newest = &backups[0]
	}

	lastGoodAt := expected.MaxAgeSince
	if h.Latest != nil {
		lastGoodAt = h.Latest.Started
	}
	h.IsOverdue = expected.MaxAge > 0 && now.Sub(lastGoodAt) > expected.MaxAge

	h.State = h.findWorstState(expected)
	return h
}

func (h Health) findWorstState(expected Expectations) HealthState {
	switch {
	case h.Newest == nil && expected.AwaitsFirst:
		return AwaitingFirst
	case h.Newest != nil && h.Newest.FailedVerification():
		return NewestFailed
	case h.Latest == nil && h.Newest != nil && h.Newest.IsBeingVerified():
		return VerifyingFirst
	case h.Latest == nil:
		return NoneVerified
	case h.IsOverdue:
		return TooOld
	case h.IsKeyLost:
		return KeyLost
	case !h.IsLatestVerified():
		return ChecksumOnly
	}
	return Healthy
}

// IsLatestVerified is false if there is no Latest, or if only its checksum was compared.
func (h Health) IsLatestVerified() bool { return h.Latest != nil && h.Latest.IsVerified() }

// Severity is that of an answer about the backups.
func (h HealthState) Severity() ops.Severity {
	switch h {
	case Healthy:
		return ops.OK
	case AwaitingFirst, VerifyingFirst:
		return ops.NoSeverity
	case NoneVerified, NewestFailed:
		return ops.Critical
	}
	return ops.Warning
}

func findNewest(backups []Backup, matches func(Backup) bool) *Backup {
	if i := slices.IndexFunc(backups, matches); i >= 0 {
		return &backups[i]
	}
	return nil
}

// provesKeyWasConfigured ignores a later verification at a terminal, because that is how people test an offline key.
// It also ignores verifications from before the key was taken offline on purpose.
func (b Backup) provesKeyWasConfigured() bool {
	const byTerminal = "terminal"
	if !b.Archive.IsEncrypted || !b.IsVerified() || b.LastVerification.At.Before(b.Expected.KeyOfflineAt) {
		return false
	}
	return b.LastVerification.By != byTerminal || b.By == byTerminal
}
