package backupcmd

import (
	"cmp"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// restoreDirection has the configured databases from which and to which a restore leads. Each is zero if the
// configuration lacks it.
type restoreDirection struct {
	source, target       config.Database
	leadsToOtherDatabase bool
	advisor              hostvar.Advisor
}

// findDirection takes a target that is identified.
func findDirection(target *liveTarget, sourceName string, b backup.Backup) restoreDirection {
	direction := restoreDirection{source: target.config.Database(sourceName), target: target.configured}
	direction.advisor = target.config.Advisor
	switch {
	case direction.target.Name == "":
	case direction.source.Name != "":
		direction.leadsToOtherDatabase = direction.target.Name != direction.source.Name
	default: // the backup may be from the same database under another name
		direction.leadsToOtherDatabase = b.Environment != "" && b.Environment != direction.target.Environment
	}
	return direction
}

// listWarnings names both sides and the personal data, unless the backup returns to its own database.
func (r restoreDirection) listWarnings(b backup.Backup, preview restore.Preview) []string {
	isOwnDatabase := r.target.Name != "" && r.target.Name == r.source.Name
	if isOwnDatabase || (!r.leadsToOtherDatabase && !preview.ReplacesOtherDatabase) {
		return nil
	}

	source := describeDatabase(b.Database, cmp.Or(b.Environment, r.source.Environment))
	name := ops.PrintableName(preview.Name)
	target := name + ", which is not the database of this backup. dbbot does not know its environment"
	if r.target.Name != "" {
		target = describeDatabase(r.target.Name, r.target.Environment)
	}

	warnings := []string{"This puts the data of " + source + " into " + target + "."}
	if r.target.Target().IsProduction() && preview.ReplacedDatabase != nil {
		warnings = append(warnings, "Production stops serving its own data, including its customers' personal data.")
	}

	personalData := "Everybody who can read " + name + " can then read all personal data in the backup."
	if len(r.source.Hide) > 0 {
		personalData += " That includes the hidden columns " + joinColumns(r.source.Hide) + "."
	}
	exposed := ops.Subtract(r.source.Hide, r.target.Hide)
	if len(exposed) > 0 && r.target.Name != "" {
		personalData += " To keep them out of /db query, add " + joinColumns(exposed) + " to " +
			r.advisor.Choose(hostvar.Hide, "the setting hide of "+ops.PrintableName(r.target.Name)) + "."
	}
	return append(warnings, personalData)
}

func joinColumns(columns []string) string {
	return ops.Printable(strings.Join(columns, ", "), terminal.MaxLineLength)
}

func describeDatabase(name, environment string) string {
	return ops.PrintableName(name) + " (" + ops.PrintableName(cmp.Or(environment, "unknown environment")) + ")"
}
