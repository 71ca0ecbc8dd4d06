package main

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/cli"
)

type fileFlag struct {
	Config string `short:"c" placeholder:"FILE"`
}

func (fileFlag) FieldHelp() map[string]string { return map[string]string{"Config": "The file."} }

type copyCommand struct {
	fileFlag
	What  string   `arg:"" optional:"" default:"all" enum:"all,new" help:"What to copy."`
	Times int      `default:"2" help:"How often."`
	Port  uint16   `help:"Where."`
	To    []string `placeholder:"HOST" help:"Where to."`
	NoLog bool     `help:"Say nothing."`
	Way   string   `enum:"fast,safe" default:"safe" help:"How."`
}

func (copyCommand) Help() string { return "More of it:\n\n    program copy  -c x" }

type sayCommand struct {
	Words []string `arg:"" help:"What to say."`
	JSON  bool     `name:"json" help:"As JSON."`
}

type sampleCommandLine struct {
	Copy copyCommand `cmd:"" help:"Copy it."`
	Talk struct {
		Say sayCommand `cmd:"" help:"Say it."`
	} `cmd:"" help:"Talk."`
}

func TestCommandLineParserFillsFlagsArgumentsAndDefaults(t *testing.T) {
	var line sampleCommandLine
	arguments := strings.Fields("copy -c x.yml new --times=3 --to a,b --to c --no-log --port 80 --way fast")
	chosen, _, err := cli.Parse(&line, "program", "", arguments)
	c, ok := chosen.(*copyCommand)
	if err != nil || !ok || c.Config != "x.yml" || c.What != "new" || c.Times != 3 || !slices.Equal(c.To, []string{"a", "b", "c"}) || !c.NoLog || c.Port != 80 || c.Way != "fast" {
		t.Errorf("Parse = %+v, %v, want copy with all typed values", chosen, err)
	}
	line = sampleCommandLine{}
	chosen, _, err = cli.Parse(&line, "program", "", []string{"copy"})
	if c, ok := chosen.(*copyCommand); err != nil || !ok || c.What != "all" || c.Times != 2 || c.Way != "safe" {
		t.Errorf("Parse = %+v, %v, want copy with the defaults", chosen, err)
	}
	line = sampleCommandLine{}
	chosen, _, err = cli.Parse(&line, "program", "", strings.Fields("talk say one --json two -- --three"))
	if c, ok := chosen.(*sayCommand); err != nil || !ok || !c.JSON || !slices.Equal(c.Words, []string{"one", "two", "--three"}) {
		t.Errorf("Parse = %+v, %v, want say with JSON and three words", chosen, err)
	}
}

func TestCommandLineParserExplainsWrongUsage(t *testing.T) {
	for typed, want := range map[string]string{
		"cpy":                              `unexpected argument cpy, did you mean "copy"?`,
		"--json":                           "unexpected flag --json: put flags after the command",
		"talk":                             `expected one of "say"`,
		"talk say":                         `expected "<words> ..."`,
		"copy old":                         `[<what>] must be one of "all", "new", not "old"`,
		"copy all too":                     "unexpected argument too",
		"copy --tmies 3":                   `unknown flag --tmies, did you mean "--times"?`,
		"copy -z":                          "unknown flag -z",
		"copy --times":                     "--times needs a value",
		"copy --times two":                 `--times must be a whole number, not "two"`,
		"copy --port 1e9":                  `--port must be a whole number, not "1e9"`,
		"copy --port 70000":                `--port: "70000" is too large or too small`,
		"copy --times 9223372036854775808": `--times: "9223372036854775808" is too large or too small`,
		"copy --no-log=so":                 `--no-log must be true or false, not "so"`,
		"copy --way slow":                  `--way must be one of "fast", "safe", not "slow"`,
	} {
		_, _, err := cli.Parse(&sampleCommandLine{}, "program", "", strings.Fields(typed))
		if wrong, ok := errors.AsType[*cli.UsageError](err); !ok || wrong.Message != want {
			t.Errorf("%s: error = %v, want %s", typed, err, want)
		}
	}
}

const helpWidth = 80

func TestHelpListsUsageCommandsAndFlagsWithinWidth(t *testing.T) {
	for typed, want := range map[string][]string{
		"":              {"Usage: program <command>\n\nAbout it.", "  copy        Copy it.\n  talk say    Say it.\n"},
		"help":          {"Usage: program <command>"},
		"talk --help":   {"Usage: program talk <command>", "  talk say    Say it."},
		"talk say -h":   {"Usage: program talk say <words> ... [flags]", "      --json    As JSON."},
		"copy x --help": {"Usage: program copy [<what>] [flags]", "\n    program copy  -c x\n", "  -c, --config=FILE    The file.\n", "--times=2", "--to=HOST,..."},
	} {
		chosen, help, err := cli.Parse(&sampleCommandLine{}, "program", "About it.", strings.Fields(typed))
		if err != nil || chosen != nil {
			t.Errorf("%s: Parse = %v, %v, want only help", typed, chosen, err)
		}
		for _, part := range want {
			if !strings.Contains(help, part) {
				t.Errorf("%s: %q is not in:\n%s", typed, part, help)
			}
		}
		for line := range strings.Lines(help) {
			if len([]rune(line)) > helpWidth+1 {
				t.Errorf("help line is wider than %d: %s", helpWidth, line)
			}
		}
	}
}
