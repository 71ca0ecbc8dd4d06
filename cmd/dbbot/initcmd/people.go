package initcmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
)

const (
	leadsGroup = "leads"
	leadsPath  = "groups." + leadsGroup + ".users"
)

func listNames(people []ops.Person) []string {
	return ops.Map(people, func(person ops.Person) string { return person.Name })
}

// findPeople returns the people whom a flag names.
func findPeople(people []ops.Person, flag string) ([]ops.Person, error) {
	chosen, problem := matchNames(listNames(people), ops.Map(people, func(person ops.Person) string { return person.ID.User }), flag)
	if problem != "" {
		return nil, terminal.NewUsageError(problem+" among the full members in Slack.", "Write the whole name, or the member id.")
	}
	return ops.Map(chosen, func(i int) ops.Person { return people[i] }), nil
}

// matchNames is for flags, where nobody sees a list. So a word is an id, a whole name, or a first or last name, but no number
// and no other part of a name.
func matchNames(names, ids []string, flag string) (chosen []int, problem string) {
	for _, word := range splitNames(flag) {
		var whole, partial []int
		for i, name := range names {
			if strings.EqualFold(name, word) || strings.EqualFold(ids[i], word) {
				whole = append(whole, i)
			} else if slices.Contains(strings.Fields(strings.ToLower(name)), word) {
				partial = append(partial, i)
			}
		}
		if len(whole) == 0 {
			whole = partial
		}
		if chosen, problem = addOnlyMatch(chosen, whole, word); problem != "" {
			return nil, problem
		}
	}
	return chosen, ""
}

func (s *setupRun) askForPeople(question string, people []ops.Person) []ops.Person {
	return ops.Map(s.prompt.chooseFromList(question, listNames(people)), func(i int) ops.Person { return people[i] })
}

// addNamedPeople applies --lead and --operator to an existing policy.
func (s *setupRun) addNamedPeople(people []ops.Person) error {
	leads, err := findPeople(people, s.Lead)
	if err != nil {
		return err
	}
	operators, err := findPeople(people, s.Operator)
	if err != nil {
		return err
	}

	if len(leads) > 0 && len(s.cfg.Groups[leadsGroup].Users) == 0 {
		return terminal.NewUsageError("The configuration has no list of users for the group leads.",
			"Add the person to the group's user group in Slack. Or add "+leads[0].ID.User+" to the users of a group in dbbot.yml.")
	}

	text, report := s.configText, ""
	for _, lead := range leads {
		if !slices.Contains(s.cfg.Groups[leadsGroup].Users, lead.ID.User) {
			if text, err = prependItem(text, leadsPath, lead.ID.User); err != nil {
				return err
			}
		}
		report += ops.PrintableName(lead.Name) + " is a lead.\n"
	}
	if len(operators) > 0 {
		if text, err = setSetting(text, "operator", operators[0].ID.User); err != nil {
			return err
		}
		report += "People are told to ask " + ops.PrintableName(operators[0].Name) + " for help.\n"
	}

	if err := s.writeConfig(text, nil); err != nil {
		return err
	}
	fmt.Fprintln(s.process.Stdout, report+"If dbbot is running, restart it.")
	return nil
}
