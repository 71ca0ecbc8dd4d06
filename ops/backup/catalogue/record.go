package catalogue

import (
	"context"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// RecordVerificationUnlessWeaker stores the last verification of a backup, whether it passed or not. A passed verification does not
// replace a passed one that was more thorough, but its proven keys are stored. RecordVerificationUnlessWeaker works even if ctx has
// ended.
func (c *Catalogue) RecordVerificationUnlessWeaker(ctx context.Context, id backup.ID, v backup.Verification) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	if _, err := c.findFolder(ctx, id); err != nil {
		return err
	}
	b, err := c.Get(ctx, id)
	isUsable := err == nil // the earlier verification of an incomplete backup does not count
	if isUsable && b.PassedVerification() && len(v.Problems) == 0 && !v.IsAsThoroughAs(b.LastVerification.Method) {
		keys := v.ProvenKeys
		if len(keys) == len(b.LastVerification.ProvenKeys) {
			return nil
		}
		v = *b.LastVerification
		v.ProvenKeys = keys
	}
	v.At = v.At.UTC()
	return c.writeJSON(ctx, id, backup.VerificationFile, v)
}

// Keep protects a backup from the retention rules until StopKeeping. It fails if the backup is being deleted. Like a
// lease, the reason is written first, and then Keep looks for a deletion mark.
func (c *Catalogue) Keep(ctx context.Context, id backup.ID, reason backup.KeepReason) error {
	before, err := c.findFolder(ctx, id)
	if err != nil {
		return err
	}
	reason.At = reason.At.UTC()
	if err := c.writeJSON(ctx, id, backup.KeepReasonFile, reason); err != nil {
		return err
	}
	err = c.checkNotBeingDeleted(ctx, id)
	if err != nil && !before.hasFile(backup.KeepReasonFile) {
		c.removeFile(ctx, id, backup.KeepReasonFile)
	}
	return err
}

// StopKeeping removes the protection by Keep, so that the retention rules apply again.
func (c *Catalogue) StopKeeping(ctx context.Context, id backup.ID) error {
	folder, err := c.findFolder(ctx, id)
	if err != nil {
		return err
	}
	if !folder.hasFile(backup.KeepReasonFile) {
		return &ops.Error{Message: "Nobody keeps " + string(id) + ". The retention rules already apply."}
	}
	return c.store.Delete(ctx, id.FilePath(backup.KeepReasonFile))
}
