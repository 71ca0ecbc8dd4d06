package app

import (
	"errors"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/project"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// errNoAddress is the cause of an error that says that the project has no usable address of a database.
var errNoAddress = errors.New("the project has no address")

// chooseAddress returns DATABASE_URL if somebody has given it, and otherwise the project's only address.
func (t *trial) chooseAddress() (none project.Address, _ error) {
	env := t.process.Env
	if given, ok := config.FindGivenAddress(env); ok {
		return project.NewAddress(given)
	}

	folders, _ := t.findFolders() // only questions about migrations need them, and those report the error
	migrationsDir := ""
	if len(folders) == 1 {
		migrationsDir = terminal.AbsolutePath(folders[0].Dir)
	}

	addresses, err := project.ListAllAddresses(env, migrationsDir)
	switch {
	case err != nil:
		return none, err
	case len(addresses) > 1:
		return none, newSeveralAddressesError(addresses)
	case len(addresses) == 0:
		return none, t.newMissingAddressError(folders)
	}

	if _, fault := connect.ParseAddress(addresses[0].URL); fault != nil {
		return none, newNoAddressError(addresses[0].Source+" "+fault.Problem+".", fault.Fix)
	}
	return addresses[0], nil
}

// hintIndent continues a hint on the next line, below its beginning.
const hintIndent = "\n       "

func newSeveralAddressesError(addresses []project.Address) error {
	lines := ops.Map(addresses, func(a project.Address) string { return "- " + a.Describe() })

	advice := "Set " + config.DatabaseVariable + " to the address that you want."
	if file := addresses[0].File; file != "" && file != addresses[1].File {
		advice = "Choose a file, for example with --env-file " + ops.PrintableName(file) + ", or set " +
			config.DatabaseVariable + "."
	}

	message := "This project has addresses of " + ops.FormatCount(len(addresses), "database") +
		", so dbbot has connected to none."
	return terminal.NewUsageError(message, strings.Join(append(lines, advice), hintIndent))
}

func (t *trial) newMissingAddressError(folders []planner.Folder) error {
	if len(folders) == 0 && !t.usesOtherTool() { // this may be no project at all
		return config.Faults{config.MissingDatabaseFault()}
	}

	message := "This project has no database address in .env or a similar file."
	hints := []string{"Set " + config.DatabaseVariable + " to postgres://user:password@host:5432/database."}
	if len(folders) > 0 && folders[0].Tool.Definition().ImpliesSupabase {
		hints = append(hints, "At Supabase, press Connect at the top of your project, and copy the address of the "+
			"session pooler.", "For a local database, `supabase status` shows the address.")
	}

	if file := t.process.Env.EnvFilePath(); file != "" {
		message = ops.PrintableName(file) + " has no database address."
		hints = append(hints, "Without --env-file, dbbot searches the whole project.")
	}
	return newNoAddressError(message, strings.Join(hints, hintIndent))
}

func newNoAddressError(message, hint string) error {
	return &ops.Error{Message: message, Hint: hint, Cause: errors.Join(terminal.ExitUnknown, errNoAddress)}
}

// findDirectURL avoids the application's pooler. It takes a variable such as DIRECT_URL only if it has the same login
// and database, because an application's file can have addresses of several environments.
func findDirectURL(url ops.Secret, env config.Environment) ops.Secret {
	address, fault := connect.ParseAddress(url)
	if fault != nil {
		return ""
	}

	otherURL, _, _ := config.FindDatabaseAddress(env) // after an error, it is no address
	other, fault := connect.ParseAddress(otherURL)
	isSame := fault == nil && other.Database == address.Database && other.RoleName() == address.RoleName() &&
		other.Password() == address.Password() && other.WithoutPooler().Host == address.WithoutPooler().Host
	if isSame {
		return other.DirectURL()
	}
	return address.DirectURL()
}
