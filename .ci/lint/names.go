package main

import (
	"go/ast"
	"strings"
	"unicode"
)

// vagueWords say how, where, when or in which state, and not what a function does or what a type is.
var vagueWords = wordSet(`
	aboard above abroad across afterwards again ahead alike alive all almost alone along already also always among anew another any anyway apart around as
	aside away back barely before behind below beneath beside besides between beyond both by certainly closely down during each either else elsewhere
	enough even ever every forth fully further hence here hereby how however if in indeed inside instead into just late lately later least less like
	likewise many maybe meanwhile merely more most much near nearby never next nobody none not nothing now of off often on once one only onto or other
	others otherwise out outside over own patiently perhaps plainly possibly quite rather really safely same several since so some somehow something soon
	sooner still such surely than that the then there therefore these this those though thoroughly thus till to together too toward towards twice under
	unless until up upon very what whatever when whence where whether which while who whole whom whose why with within without yet

	added agreed allowed answered applied asked begun bound broken built called caught changed checked chosen closed compared counted decided done drawn
	dropped ended expected failed fallen felt filled finished followed found gathered given gone granted grown had heard held hidden hung ignored judged
	kept known laid left listed lost made marked matched meant mended met missed missing moved named needed noted offered opened ordered owed passed past
	placed planned pressed put reached received refused remembered removed repeated reported said seen sent settled shared shown skipped sorted spoken
	started stood stopped stored taken told touched tried turned typed unasked understood unread unseen used waited wanted wished worn written
`)

// standardNames consist of a vague word, but the standard library uses them, and every Go developer knows what they do.
var standardNames = wordSet("all matched next now put since")

// findVagueNames reports functions and types whose name has neither a verb nor a noun, such as "within" or "kept".
func findVagueNames(file sourceFile) (problems []string) {
	const problem = "has neither a verb nor a noun: name a function after what it does, and a type after what it is"
	if ast.IsGenerated(file.syntax) {
		return nil
	}

	for node := range ast.Preorder(file.syntax) {
		var name *ast.Ident
		switch node := node.(type) {
		case *ast.FuncDecl:
			name = node.Name
		case *ast.TypeSpec:
			name = node.Name
		}

		if name != nil && isVague(name.Name) {
			problems = append(problems, file.describeProblem(name, problem))
		}
	}
	return problems
}

func isVague(name string) bool {
	if standardNames[strings.ToLower(name)] {
		return false
	}
	for _, word := range splitName(name) {
		if !vagueWords[word] {
			return false
		}
	}
	return true
}

// splitName gives the words of a name in lower case: "readURLOnce" has "read", "url" and "once".
func splitName(name string) []string {
	var words []string
	start := 0
	letters := []rune(name)
	for i := 1; i < len(letters); i++ {
		afterLowercase := !unicode.IsUpper(letters[i-1])
		beforeLowercase := i+1 < len(letters) && unicode.IsLower(letters[i+1])
		if unicode.IsUpper(letters[i]) && (afterLowercase || beforeLowercase) {
			words = append(words, strings.ToLower(string(letters[start:i])))
			start = i
		}
	}
	return append(words, strings.ToLower(string(letters[start:])))
}

func wordSet(text string) map[string]bool {
	set := map[string]bool{}
	for word := range strings.FieldsSeq(text) {
		set[word] = true
	}
	return set
}
