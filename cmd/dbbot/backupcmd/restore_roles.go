package backupcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
)

// restoreRoles restores the logins, passwords and memberships of a backup's roles. The exit code is 1 if the server refuses a role.
func (r RestoreCommand) restoreRoles(ctx context.Context, p *terminal.Process, idOrLatest string) error {
	d, b, err := r.openBackup(ctx, p, idOrLatest)
	if err != nil {
		return err
	}
	defer d.Close()

	result, err := d.RestoreRoles(ctx, d.database.Name, b.ID, services.NewTerminalOrigin(""), r.Look)
	if err != nil {
		return terminal.AdaptError(ctx, err)
	}
	if r.JSON {
		return terminal.ExitFailureUnless(json.NewEncoder(p.Stdout).Encode(result), len(result.Problems) == 0)
	}

	printNames := func(label string, names []string) {
		if len(names) > 0 {
			fmt.Fprintf(p.Stdout, "%s: %s.\n", label, strings.Join(ops.Map(names, ops.PrintableName), ", "))
		}
	}
	for _, problem := range result.Problems {
		fmt.Fprintln(p.Stdout, problem)
	}
	if r.Look {
		printNames("dbbot would restore these roles", result.Restored)
	} else {
		printNames("Restored roles", result.Restored)
	}
	printNames("These roles already exist and do not change", result.Unchanged)
	if len(result.Restored) > 0 && !b.HasPasswords {
		fmt.Fprintln(p.Stdout, "The backup has no passwords. Set them with ALTER ROLE … PASSWORD.")
	}
	return terminal.ExitFailureUnless(nil, len(result.Problems) == 0)
}
