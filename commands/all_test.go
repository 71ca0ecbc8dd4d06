package commands_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
)

// The golden file lists all commands on one page, so that a review shows a new command or a changed risk.
func TestCommandCatalogMatchesGoldenFile(t *testing.T) {
	var page strings.Builder
	for _, about := range AllCommands(Tools{Targets: ShopTargets}).Commands() {
		fmt.Fprintf(&page, "%-52s %-8s %s\n", about.Usage(), about.Risk, about.Summary)
	}
	ExpectGolden(t, "catalog.golden", page.String())
}

func TestEveryCommandExampleParsesToItsCommand(t *testing.T) {
	catalogue := AllCommands(Tools{Targets: ShopTargets, Apps: []command.App{{Name: "web", Target: Orders}}})
	for _, about := range catalogue.Commands() {
		call, err := catalogue.ParseLine(AdaptExample(about))
		if err != nil || call.Path != about.Path {
			t.Errorf("example %q: want command %q, got %q, %v", about.Example, about.Path, call.Path, err)
		}
	}
}

func TestEveryDeclaredCommandIsListed(t *testing.T) {
	listed, declared := AllCommands(Tools{}).Commands(), command.Catalog()
	if !reflect.DeepEqual(listed, declared) {
		path := func(info command.CommandInfo) string { return info.Path }
		t.Errorf(
			"the subjects list %q, want the unchanged declarations of %q", ops.Map(listed, path),
			ops.Map(declared, path),
		)
	}
}
