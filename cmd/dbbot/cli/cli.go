// Package cli parses the program's command line into structs. The tags of a field say whether it is a sub-command, a flag or
// an argument. Read cli.go first.
//
//	cmd:""            a sub-command; help is its summary, and its method Help returns more
//	arg:""            an argument; with optional:"", it may be missing
//	name, short       the names of a flag; default: derived from the field
//	help, placeholder for the output of --help
//	default, enum     the default value, and the allowed values
//
// A tag cannot span lines. So a struct may return long help texts from its method FieldHelp, by the names of the fields.
//
// We do not use a library that also calls the methods of the chosen command. Such libraries find methods by name, so that
// the linker keeps every method of the whole program, which was a quarter of the program's size.
//
// Its tests are in cmd/dbbot.
package cli

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops/lazyregexp"

	"github.com/spf13/pflag"
)

type UsageError struct {
	Message string
	Path    string // the last valid sub-command, whose --help shows more
}

func (u *UsageError) Error() string { return u.Message }

// commandNode is a command or a group of commands.
type commandNode struct {
	path, summary string
	value         reflect.Value
	flags         *pflag.FlagSet
	arguments     []argument
	enums         []enumRule
	children      []*commandNode
}

type enumRule struct {
	name    string
	allowed []string
	value   reflect.Value
}

type argument struct {
	name, help string
	optional   bool
	value      reflect.Value // a string, or a slice for all remaining arguments
}

// Parse parses the arguments into the struct to which root points. It returns a pointer to the struct of the chosen
// sub-command, or the help if that was requested.
func Parse(root any, name, about string, args []string) (command any, help string, err error) {
	n := newCommandNode(name, about, reflect.ValueOf(root).Elem())
	if len(args) > 1 && args[0] == "help" {
		args = append(args[1:], "--help")
	}
	for len(n.children) > 0 {
		wantsHelp := len(args) > 0 && slices.Contains([]string{"--help", "-h", "help"}, args[0])
		isProgramAlone := len(args) == 0 && n.path == name
		if wantsHelp || isProgramAlone {
			return nil, n.formatHelp(), nil
		}
		if len(args) == 0 {
			return nil, "", &UsageError{"expected one of " + quoteWords(n.childNames()), n.path}
		}
		next := slices.Index(n.childNames(), args[0])
		if next < 0 && strings.HasPrefix(args[0], "-") {
			return nil, "", &UsageError{"unexpected flag " + args[0] + ": put flags after the command", n.path}
		}
		if next < 0 {
			return nil, "", &UsageError{"unexpected argument " + args[0] + formatSuggestion(args[0], n.childNames(), ""), n.path}
		}
		n, args = n.children[next], args[1:]
	}
	wantsHelp := n.flags.BoolP("help", "h", false, "Show this help.")
	err = n.flags.Parse(args)
	if *wantsHelp || errors.Is(err, pflag.ErrHelp) {
		return nil, n.formatHelp(), nil
	}
	if err == nil {
		err = n.setArguments(n.flags.Args())
	}
	if err != nil {
		return nil, "", &UsageError{n.explainError(err), n.path}
	}
	return n.value.Addr().Interface(), "", nil
}

func (c *commandNode) childNames() (names []string) {
	for _, child := range c.children {
		names = append(names, child.path[strings.LastIndexByte(child.path, ' ')+1:])
	}
	return names
}

// formatSuggestion returns the end of an error message, with similar words that somebody may have meant.
func formatSuggestion(word string, known []string, dashes string) string {
	similar := answer.SimilarNames(word, known)
	if len(similar) == 0 {
		return ""
	}
	return `, did you mean "` + dashes + strings.Join(similar, `" or "`+dashes) + `"?`
}

func quoteWords(words []string) string { return `"` + strings.Join(words, `", "`) + `"` }

func (c *commandNode) setArguments(args []string) error {
	for _, a := range c.arguments {
		switch {
		case len(args) == 0 && !a.optional:
			return fmt.Errorf("expected %q", a.formatUsage())
		case len(args) == 0:
		case a.value.Kind() == reflect.Slice:
			a.value.Set(reflect.ValueOf(args))
			args = nil
		default:
			a.value.SetString(args[0])
			args = args[1:]
		}
	}
	if len(args) > 0 {
		return errors.New("unexpected argument " + args[0])
	}
	for _, rule := range c.enums {
		if value := rule.value.String(); !slices.Contains(rule.allowed, value) {
			return fmt.Errorf("%s must be one of %s, not %q", rule.name, quoteWords(rule.allowed), value)
		}
	}
	return nil
}

// explainError replaces pflag's messages with better ones.
func (c *commandNode) explainError(err error) string {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		name := unknown.GetSpecifiedName()
		if unknown.GetSpecifiedShortnames() != "" {
			return "unknown flag -" + name
		}
		var known []string
		c.flags.VisitAll(func(f *pflag.Flag) { known = append(known, f.Name) })
		return "unknown flag --" + name + formatSuggestion(name, known, "--")
	}
	if missing, ok := errors.AsType[*pflag.ValueRequiredError](err); ok {
		return "--" + missing.GetFlag().Name + " needs a value"
	}
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		name, value := invalid.GetFlag().Name, strconv.Quote(invalid.GetValue())
		if invalid.GetFlag().Value.Type() == "bool" {
			return "--" + name + " must be true or false, not " + value
		}
		if isOutOfRange(invalid.GetValue(), invalid.GetFlag().Value.Type()) {
			return "--" + name + ": " + value + " is too large or too small"
		}
		return "--" + name + " must be a whole number, not " + value
	}
	return err.Error()
}

// isOutOfRange parses a refused number again, because pflag's error does not contain the reason.
func isOutOfRange(number, flagType string) bool {
	_, err := strconv.ParseInt(number, 0, 64)
	if flagType == "uint16" {
		_, err = strconv.ParseUint(number, 0, 16)
	}
	return errors.Is(err, strconv.ErrRange)
}

// CompletionWords returns the sub-commands and flags that can follow each sub-command, such as "backup". The key of the
// program itself is "".
func CompletionWords(root any, name string) map[string][]string {
	words := map[string][]string{}
	newCommandNode(name, "", reflect.ValueOf(root).Elem()).addCompletionWords(name, words)
	return words
}

func (c *commandNode) addCompletionWords(root string, words map[string][]string) {
	names := c.childNames()
	c.flags.VisitAll(func(f *pflag.Flag) { names = append(names, "--"+f.Name) })
	words[strings.TrimSpace(strings.TrimPrefix(c.path, root))] = append(names, "--help")
	for _, child := range c.children {
		child.addCompletionWords(root, words)
	}
}

// newCommandNode reads the tags of a struct. It panics if a tag is invalid, which is a mistake in the program.
func newCommandNode(path, summary string, value reflect.Value) *commandNode {
	n := &commandNode{path: path, summary: summary, value: value, flags: pflag.NewFlagSet(path, pflag.ContinueOnError)}
	n.flags.SortFlags = false
	n.addFields(value)
	return n
}

// innerCapitalPattern matches the places for a dash: EncryptTo becomes encrypt-to.
var innerCapitalPattern = lazyregexp.New(`\B[A-Z]`)

// addFields adds the fields of a struct, and of structs that are embedded in it.
func (c *commandNode) addFields(value reflect.Value) {
	var longHelp map[string]string
	if explained, ok := reflect.Zero(value.Type()).Interface().(interface{ FieldHelp() map[string]string }); ok {
		longHelp = explained.FieldHelp()
	}

	for i := range value.NumField() {
		field, v := value.Type().Field(i), value.Field(i)
		tag := field.Tag
		help := cmp.Or(tag.Get("help"), longHelp[field.Name])
		name := cmp.Or(tag.Get("name"), strings.ToLower(innerCapitalPattern.ReplaceAllString(field.Name, "-$0")))
		_, isCommand := tag.Lookup("cmd")
		_, isArgument := tag.Lookup("arg")
		switch {
		case field.Anonymous:
			c.addFields(v)
		case isCommand:
			c.children = append(c.children, newCommandNode(c.path+" "+name, help, v))
		case isArgument:
			_, isOptional := tag.Lookup("optional")
			if defaultValue := tag.Get("default"); defaultValue != "" {
				v.SetString(defaultValue)
			}
			a := argument{name: name, help: help, optional: isOptional, value: v}
			c.arguments = append(c.arguments, a)
			c.addEnumRule(a.formatUsage(), tag, v)
		default:
			c.addFlag(name, help, tag, v)
		}
	}
}

func (c *commandNode) addFlag(name, help string, tag reflect.StructTag, v reflect.Value) {
	short := tag.Get("short")
	switch target := v.Addr().Interface().(type) {
	case *string:
		if c.addEnumRule("--"+name, tag, v) {
			help += " One of " + strings.ReplaceAll(tag.Get("enum"), ",", ", ") + "."
		}
		c.flags.StringVarP(target, name, short, "", help)
	case *[]string:
		c.flags.StringSliceVarP(target, name, short, nil, help)
	case *bool:
		c.flags.BoolVarP(target, name, short, false, help)
	case *int:
		c.flags.IntVarP(target, name, short, 0, help)
	case *int64:
		c.flags.Int64VarP(target, name, short, 0, help)
	case *uint16:
		c.flags.Uint16VarP(target, name, short, 0, help)
	default:
		panic(fmt.Sprintf("cli: --%s cannot be a %s", name, v.Type()))
	}
	f := c.flags.Lookup(name)
	f.Annotations = map[string][]string{"placeholder": {tag.Get("placeholder")}}
	if defaultValue := tag.Get("default"); defaultValue != "" {
		if err := f.Value.Set(defaultValue); err != nil {
			panic(fmt.Sprintf("cli: --%s cannot be %s: %v", name, defaultValue, err))
		}
		if tag.Get("placeholder") == "" {
			f.Annotations["placeholder"] = []string{defaultValue}
		}
	}
}

// addEnumRule adds a rule if the tag limits the values. It returns false if any value is allowed.
func (c *commandNode) addEnumRule(name string, tag reflect.StructTag, value reflect.Value) (hasEnum bool) {
	words, isLimited := tag.Lookup("enum")
	if isLimited {
		c.enums = append(c.enums, enumRule{name, strings.Split(words, ","), value})
	}
	return isLimited
}
