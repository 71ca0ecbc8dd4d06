package initcmd

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"

	"golang.org/x/term"
)

// prompter asks a person questions at the terminal. If the input is no terminal, each line of the input is an answer.
type prompter struct {
	process *terminal.Process
	input   *bufio.Reader
}

// readLine returns what somebody types. isAnswered is false at the end of the input.
func (p prompter) readLine(question string) (typed string, isAnswered bool) {
	fmt.Fprint(p.process.Stderr, question+" ")
	typed, err := p.input.ReadString('\n')
	if err != nil {
		fmt.Fprintln(p.process.Stderr)
	}
	return strings.TrimSpace(typed), err == nil || typed != ""
}

// askYesNo asks a question to which Enter means yes, and the end of the input means no.
func (p prompter) askYesNo(question string) bool {
	answer, isAnswered := p.readLine(question + " [Y/n]")
	return isAnswered && (answer == "" || strings.EqualFold(answer[:1], "y"))
}

// askNoYes asks a question to which Enter and the end of the input mean no.
func (p prompter) askNoYes(question string) bool {
	answer, _ := p.readLine(question + " [y/N]")
	return strings.HasPrefix(strings.ToLower(answer), "y")
}

// readSecret hides the answer while somebody types it.
func (p prompter) readSecret(question string) ops.Secret {
	input, isFile := p.process.Stdin.(*os.File)
	if !isFile || !term.IsTerminal(int(input.Fd())) {
		answer, _ := p.readLine(question)
		return ops.Secret(answer)
	}
	fmt.Fprint(p.process.Stderr, question+" ")
	answer, _ := term.ReadPassword(int(input.Fd())) // after an error, the answer is empty
	fmt.Fprintln(p.process.Stderr)
	return ops.Secret(strings.TrimSpace(string(answer)))
}

// maxListedNames limits the printed list of names. People can still choose the others by a part of their names.
const maxListedNames = 40

// findNamesByNumberOrPart returns the indexes of the names that a word can mean. The word is a number in the list, a whole name, or a part of names.
func findNamesByNumberOrPart(names []string, lowerCaseWord string) (matches []int) {
	number, err := strconv.Atoi(lowerCaseWord)
	for i, name := range names {
		name = strings.ToLower(name)
		if name == lowerCaseWord || i+1 == number {
			return []int{i}
		}
		if err != nil && strings.Contains(name, lowerCaseWord) {
			matches = append(matches, i)
		}
	}
	return matches
}

// chooseFromList lets somebody choose from a list, and returns the indexes of the chosen names. An empty answer chooses nothing.
func (p prompter) chooseFromList(question string, names []string) []int {
	for i, name := range names[:min(len(names), maxListedNames)] {
		fmt.Fprintf(p.process.Stderr, "%4d  %s\n", i+1, ops.Printable(name, 80))
	}
	if more := len(names) - maxListedNames; more > 0 {
		fmt.Fprintf(p.process.Stderr, "      … and %d more. To choose one of them, type a part of its name\n", more)
	}
	for {
		answer, isAnswered := p.readLine(question)
		chosen, problem := parseChosenNames(names, answer)
		if problem != "" {
			fmt.Fprintln(p.process.Stderr, problem+". Type the number or more of the name.")
		}
		isValid := problem == "" && (len(chosen) > 0 || answer == "")
		if isValid || !isAnswered {
			return chosen
		}
	}
}

// parseChosenNames parses numbers and parts of names, separated by commas. If one does not mean exactly one name, it returns the problem.
func parseChosenNames(names []string, answer string) (chosen []int, problem string) {
	for word := range strings.SplitSeq(answer, ",") {
		word = strings.ToLower(strings.TrimSpace(word))
		if word == "" {
			continue
		}
		matches := findNamesByNumberOrPart(names, word)
		switch len(matches) {
		case 0:
			return nil, "No name matches “" + ops.Printable(word, 80) + "”"
		case 1:
			chosen = append(chosen, matches[0])
		default:
			return nil, "Several names match “" + ops.Printable(word, 80) + "”"
		}
	}
	return chosen, ""
}
