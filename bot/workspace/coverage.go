package workspace

import (
	"cmp"
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/mitchellh/go-wordwrap"

	"github.com/dbbot/dbbot/bot/workspace/validator"
)

// Coverage describes which parts of Slack the workspace implements: methods, events, blocks, behaviour and gaps. Most
// of the text is derived from the tables that the server uses. coverage_test.go checks that tests prove the rest.
func Coverage() string {
	var b strings.Builder
	b.WriteString("The features of Slack that the local workspace has, and those that are missing. GET /control/ explains how tests inject faults.\n")
	writeHeading(&b, "Web API methods",
		"token, scopes, tier; reading a conversation also needs channels:, groups: or im: with read or history")
	for _, name := range slices.Sorted(maps.Keys(apiMethods)) {
		m := apiMethods[name]
		needs := slices.Clone(m.scopes)
		if m.tier > 0 {
			needs = append(needs, fmt.Sprintf("tier %d", m.tier))
		}
		writeLine(&b, fmt.Sprintf("%-30s %-7s", name, cmp.Or(m.tokenKind, "none")), strings.Join(needs, ", "))
	}
	writeHeading(&b, "Events", "with the scope each needs")
	for _, name := range slices.Sorted(maps.Keys(eventScopes)) {
		writeLine(&b, name, eventScopes[name])
	}
	writeHeading(&b, "Blocks", "checked for structure and limits; where")
	for _, name := range validator.BlockTypes() {
		writeLine(&b, name, describeSurface(validator.OnlySurface(name)))
	}
	writeHeading(&b, "Elements", "")
	b.WriteString("  " + wrapWords(validator.ElementTypes()) + "\n")
	writeHeading(&b, "Rich text", "")
	b.WriteString("  " + wrapWords(validator.InlineTypes()) + "\n")
	c := readCoverageFile()
	for _, area := range c.Features {
		writeHeading(&b, area.Name, "")
		for _, f := range area.Does {
			b.WriteString("  " + f.What + "\n")
		}
	}
	writeHeading(&b, "Gaps", "features of Slack that are missing here")
	b.WriteString("  Methods: " + wrapWords(strings.Fields(c.Absent)) + "\n")
	for _, gap := range c.Gaps {
		b.WriteString("  " + gap + "\n")
	}
	return b.String()
}

// Methods returns all Web API methods with the scopes that every call needs. For conversations, Slack also requires a
// scope for the kind of channel.
func Methods() map[string][]string {
	out := make(map[string][]string, len(apiMethods))
	for name, m := range apiMethods {
		out[name] = slices.Clone(m.scopes)
	}
	return out
}

func writeHeading(b *strings.Builder, name, remark string) {
	if remark != "" {
		remark = " (" + remark + ")"
	}
	fmt.Fprintf(b, "\n%s%s\n", name, remark)
}

func writeLine(b *strings.Builder, name, description string) {
	b.WriteString(strings.TrimRight(fmt.Sprintf("  %-38s %s", name, description), " ") + "\n")
}

func describeSurface(onlySurface Surface) string {
	if onlySurface == "" {
		return "everywhere"
	}
	return string(onlySurface) + " only"
}

// wrapWords joins words to lines of at most 110 characters.
func wrapWords(words []string) string {
	return strings.ReplaceAll(wordwrap.WrapString(strings.Join(words, " "), 108), "\n", "\n  ")
}

//go:embed coverage.yml
var coverageYAML []byte

type coverageFile struct {
	Features []struct {
		Name string
		Does []struct {
			What   string
			Proofs []string // the tests that prove it
		}
	}
	Absent string // names of missing methods
	Gaps   []string
}

func readCoverageFile() (c coverageFile) {
	if err := yaml.Load(coverageYAML, &c, yaml.WithKnownFields()); err != nil {
		panic(err) // coverage.yml is embedded, so only a broken build fails here
	}
	return c
}
