package dump

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
)

// previewOmission says what the backup would leave out now. The backup decides again in its snapshot.
func (p *preflightCheck) previewOmission(ctx context.Context, tx pgx.Tx, o Options) (err error) {
	if len(o.WithoutRows) == 0 {
		return nil
	}

	p.omission, err = inventory.ReadOmission(ctx, tx, o.WithoutRows, o.History.Table)
	if err != nil {
		p.omission, err = saveAllRowsIfRejected(err)
	}

	p.preview.WithoutRows = p.omission.Tables
	p.preview.WithoutRowsWarnings = p.omission.Warnings
	if err != nil {
		return err
	}

	// If a table is locked, its size stays unknown, and the preview asks for the room of the whole database.
	_, err = inventory.TryReading(ctx, tx, func() error {
		if _, err := tx.Exec(ctx, "SET LOCAL lock_timeout = '"+sizeLockTimeout+"'"); err != nil {
			return err
		}
		return p.omission.ReadSizes(ctx, tx)
	})
	return err
}

// omitRows decides in the snapshot which rows pg_dump leaves out, and marks them in the manifest.
func (b *backupRun) omitRows(ctx context.Context) (err error) {
	if len(b.options.WithoutRows) == 0 {
		return nil
	}

	b.omission, err = b.readOmission(ctx)
	if err != nil {
		b.omission, err = saveAllRowsIfRejected(err)
	}

	b.omission.ApplyTo(&b.manifest.Contents)
	b.manifest.WithoutRows = b.omission.Tables
	b.manifest.WithoutRowsWarnings = b.omission.Warnings
	if len(b.omission.Tables) > 0 { // a method would copy the manifest, while another goroutine writes to it
		b.manifest.Format = backup.ManifestFormatWithoutRows
	}
	return err
}

func (b *backupRun) readOmission(ctx context.Context) (inventory.Omission, error) {
	if reason := b.manifest.Contents.ListingError; reason != "" { // only the archive will say which tables exist
		return explainIgnoredSetting(reason), nil
	}

	omission, err := inventory.ReadOmission(ctx, b.snapshot.tx, b.options.WithoutRows, b.historySource().Table)
	if err != nil {
		return omission, err
	}
	return omission, omission.ReadSizes(ctx, b.snapshot.tx)
}

// saveAllRowsIfRejected keeps the setting from stopping a backup. It returns any other error than a rejected query.
func saveAllRowsIfRejected(err error) (inventory.Omission, error) {
	rejection, isRejected := errors.AsType[*pgconn.PgError](err)
	if !isRejected || isShutdownOrCancellation(rejection) {
		return inventory.Omission{}, err
	}
	return explainIgnoredSetting(rejection.Message), nil
}

func explainIgnoredSetting(reason string) inventory.Omission {
	const format = "All rows are saved despite backup.without_rows, because dbbot could not list the tables: %s."
	return inventory.Omission{Warnings: []string{fmt.Sprintf(format, ops.RedactedExcerpt(reason))}}
}

// omitTables removes tables whose rows are not copied.
func (c *copyProgress) omitTables(oids []uint32) {
	for _, oid := range oids {
		c.totalBytes -= c.tables[oid].bytes
		delete(c.tables, oid)
	}
}
