package initcmd

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
)

const (
	production  = "production"
	staging     = "staging"
	development = "development"
)

const nameRule = "Use up to 63 characters: lower-case letters, digits, _ . and -"

// chooseEnvironment has no default for Enter, because an address in a file often belongs to another environment than people expect.
// If nobody answers, the environment is production, for which dbbot is most careful.
func (s *setupRun) chooseEnvironment() string {
	if s.Environment != "" || !s.process.IsInteractive {
		return cmp.Or(s.Environment, production)
	}

	environments := []string{production, staging, development}
	for {
		answer, isAnswered := s.prompt.readLine("Which environment is this database: production, staging or development?")
		if !isAnswered {
			return production
		}
		for _, environment := range environments {
			if answer != "" && strings.HasPrefix(environment, strings.ToLower(answer)) {
				return environment
			}
		}
		fmt.Fprintln(s.process.Stderr, "Type one of the three. For another name, run dbbot init --environment NAME.")
	}
}

func (s *setupRun) askForName(suggestion string) string {
	if !s.process.IsInteractive {
		return suggestion
	}

	for {
		answer, isAnswered := s.prompt.readLine("Which name do people type for it, as in /db status NAME? (Enter: " + suggestion + ")")
		name := cmp.Or(answer, suggestion)
		problem := s.findNameProblem(name)
		if problem == "" || !isAnswered {
			return name
		}
		fmt.Fprintln(s.process.Stderr, problem)
	}
}

// findNameProblem returns why a database cannot get this name, or "".
func (s *setupRun) findNameProblem(name string) string {
	switch {
	case !config.IsTypeableName(name):
		return nameRule
	case s.cfg.Database(name).Name != "":
		return describeTakenName(name)
	}
	return ""
}

func describeTakenName(name string) string {
	return "Another database is called " + name + ". If it has moved to this address, run dbbot init --name " + name + "."
}

// applyNameAndEnvironmentFlags renames a configured database, or says why the flags have no effect. It asks first, because the same
// flags add a database, and people may have forgotten to give its address.
func (s *setupRun) applyNameAndEnvironmentFlags(d config.Database) (config.Database, error) {
	file := s.pathInConfigFolder(config.DefaultFile)
	if s.Environment != "" && s.Environment != d.Environment {
		fmt.Fprintf(s.process.Stderr, "%s stays in the environment %s, which selects its policy. To change that, edit %s.\n",
			d.Name, d.Environment, file)
	}
	if s.Name == "" || s.Name == d.Name {
		return d, nil
	}

	fmt.Fprintf(s.process.Stderr, "This address belongs to %s. To add another database, set DATABASE_URL to its address.\n", d.Name)
	if obstacle := s.findRenameObstacle(d, file); obstacle != "" {
		fmt.Fprintln(s.process.Stderr, d.Name+" keeps its name. "+obstacle)
		return d, nil
	}
	question := "Requests and trends stay under the old name, so open requests and Undo stop working.\n" +
		"Rename " + d.Name + " to " + s.Name + "?"
	if !s.prompt.askNoYes(question) {
		return d, nil
	}

	if err := s.writeConfig(renameDatabase(s.configText, d.Name, s.Name), nil); err != nil {
		return d, err
	}
	renamed := s.cfg.Database(s.Name)
	if renamed.Name == "" {
		return d, terminal.NewUsageError("dbbot could not find the name "+d.Name+" in the text of "+file+".", "Change it there.")
	}
	fmt.Fprintf(s.process.Stderr, "Renamed %s to %s. If dbbot is running, restart it.\n", d.Name, renamed.Name)
	return renamed, nil
}

func (s *setupRun) findRenameObstacle(d config.Database, file string) string {
	switch {
	case d.Backup != nil:
		return "Its backups are stored under that name, and dbbot would no longer find them. If you do not need them, edit " + file + "."
	case !s.process.IsInteractive:
		return "To rename it, run this at a terminal."
	}
	return s.findNameProblem(s.Name)
}
