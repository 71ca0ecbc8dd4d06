package cli

import (
	"reflect"
	"strings"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"github.com/mitchellh/go-wordwrap"
)

// The width of a help text, and the maximum width of names in it. After a longer name, the explanation begins on a new line.
const (
	helpWidth    = 80
	maxNameWidth = 32
)

func (c *commandNode) formatHelp() string {
	var b strings.Builder
	b.WriteString("Usage: " + c.path + c.formatUsage() + "\n\n" + WrapText(c.summary, "") + "\n")
	if more, ok := c.value.Addr().Interface().(interface{ Help() string }); ok {
		b.WriteString("\n" + wrapParagraphs(more.Help()) + "\n")
	}
	var rows [][2]string
	for _, a := range c.arguments {
		rows = append(rows, [2]string{a.formatUsage(), a.help})
	}
	writeHelpSection(&b, "Arguments", rows)
	rows = nil
	c.flags.VisitAll(func(f *pflag.Flag) { rows = append(rows, [2]string{formatFlagUsage(f), f.Usage}) })
	if len(rows) == 0 {
		rows = [][2]string{{"-h, --help", "Show this help."}}
	}
	writeHelpSection(&b, "Flags", rows)
	rows = nil
	c.visitCommands(func(leaf *commandNode) {
		_, typed, _ := strings.Cut(leaf.path, " ")
		rows = append(rows, [2]string{typed, leaf.summary})
	})
	writeHelpSection(&b, "Commands", rows)
	if len(c.children) > 0 {
		b.WriteString("\nDetails: `" + c.path + " <command> --help`\n")
	}
	return b.String()
}

func (c *commandNode) formatUsage() string {
	if len(c.children) > 0 {
		return " <command>"
	}
	var b strings.Builder
	for _, a := range c.arguments {
		b.WriteString(" " + a.formatUsage())
	}
	return b.String() + " [flags]"
}

func (a argument) formatUsage() string {
	shown := "<" + a.name + ">"
	if a.value.Kind() == reflect.Slice {
		shown += " ..."
	}
	if a.optional {
		shown = "[" + shown + "]"
	}
	return shown
}

func formatFlagUsage(f *pflag.Flag) string {
	shown := "    --" + f.Name
	if f.Shorthand != "" {
		shown = "-" + f.Shorthand + ", --" + f.Name
	}
	if placeholder := f.Annotations["placeholder"]; len(placeholder) > 0 && placeholder[0] != "" {
		shown += "=" + placeholder[0]
	}
	if f.Value.Type() == "stringSlice" {
		shown += ",..."
	}
	return shown
}

// visitCommands calls visit for all commands of a group, including those of inner groups.
func (c *commandNode) visitCommands(visit func(*commandNode)) {
	for _, child := range c.children {
		if len(child.children) == 0 {
			visit(child)
		}
		child.visitCommands(visit)
	}
}

// writeHelpSection writes a table with two columns: names and their explanations.
func writeHelpSection(b *strings.Builder, title string, rows [][2]string) {
	if len(rows) == 0 {
		return
	}
	b.WriteString("\n" + title + ":\n")
	widest := 0
	for _, row := range rows {
		widest = max(widest, min(utf8.RuneCountInString(row[0]), maxNameWidth))
	}
	indent := strings.Repeat(" ", 2+widest+4)
	for _, row := range rows {
		text := WrapText(row[1], indent)
		long := utf8.RuneCountInString(row[0])
		if long > widest {
			b.WriteString("  " + row[0] + "\n" + indent + text + "\n")
			continue
		}
		b.WriteString("  " + row[0] + strings.Repeat(" ", widest-long+4) + text + "\n")
	}
}

// wrapParagraphs wraps all lines except indented ones, which people copy.
func wrapParagraphs(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if !strings.HasPrefix(line, " ") {
			lines[i] = WrapText(line, "")
		}
	}
	return strings.Join(lines, "\n")
}

// WrapText breaks a text into lines. All lines except the first begin with indent.
func WrapText(text, indent string) string {
	wrapped := wordwrap.WrapString(strings.Join(strings.Fields(text), " "), uint(helpWidth-len(indent)))
	return strings.ReplaceAll(wrapped, "\n", "\n"+indent)
}
