package backupcmd

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/service"
)

// restoreDirection has the configured databases from which and to which a restore leads. Each is zero if the
// configuration lacks it, as with --store.
type restoreDirection struct {
	source, target config.Database
}

// findDirection finds the configured database that a restore would replace or create.
func (bss *backupStoreSession) findDirection(ctx context.Context, to service.Destination) restoreDirection {
	var direction restoreDirection
	for _, d := range bss.configured {
		if d.Name == bss.database.Name {
			direction.source = d
		}

		isFound := direction.target.Name != "" && direction.target.Name == bss.database.Name
		if !isFound && bss.IsDestination(ctx, bss.database.Name, to, services.BackupDatabase(d)) {
			direction.target = d
		}
	}
	return direction
}

func (d restoreDirection) leadsToOtherDatabase() bool {
	return d.target.Name != "" && d.target.Name != d.source.Name
}

// listWarnings names both sides and the personal data, unless the backup returns to its own database.
func (d restoreDirection) listWarnings(b backup.Backup, preview restore.Preview) []string {
	isUnknown := d.target.Name == "" && preview.ReplacesOtherDatabase
	if !d.leadsToOtherDatabase() && !isUnknown {
		return nil
	}

	source := describeDatabase(b.Database, cmp.Or(b.Environment, d.source.Environment))
	name := ops.PrintableName(preview.Name)
	target := name + ", which is not the database of this backup. dbbot does not know its environment"
	if !isUnknown {
		target = describeDatabase(d.target.Name, d.target.Environment)
	}

	warnings := []string{"This puts the data of " + source + " into " + target + "."}
	if d.target.Target().IsProduction() && preview.ReplacedDatabase != nil {
		warnings = append(warnings, "Production stops serving its own data, including its customers' personal data.")
	}

	personalData := "Everybody who can read " + name + " can then read all personal data in the backup."
	if exposed := d.listExposedColumns(); len(exposed) > 0 {
		personalData += " " + ops.PrintableName(d.source.Name) + " hides these columns from queries, but " + name +
			" does not: " + ops.Printable(strings.Join(exposed, ", "), terminal.MaxLineLength) + "."
	}
	return append(warnings, personalData)
}

func (d restoreDirection) listExposedColumns() []string {
	return ops.Filter(d.source.Hide, func(column string) bool { return !slices.Contains(d.target.Hide, column) })
}

func describeDatabase(name, environment string) string {
	return ops.PrintableName(name) + " (" + ops.PrintableName(cmp.Or(environment, "unknown environment")) + ")"
}
